package catenary

import "strings"

// isPlain has the bytes that a string of JSON contains without an escape.
var isPlain = func() (table [256]bool) {
	for letter := ' '; letter < 256; letter++ {
		table[letter] = letter != '"' && letter != '\\'
	}
	return table
}()

// isJSON reports whether ECMAScript's JSON.parse accepts a text, apart from its encoding. The standard library rejects
// deep nesting, so the line of such a record would differ from that of the other verifiers.
//
// The functions below take an offset, and return the offset after what they have skipped, or -1.
func isJSON(text []byte) bool {
	closers := make([]byte, 0, 32)
	at := 0
	for {
		at = skipSpace(text, at)
		if len(closers) > 0 && closers[len(closers)-1] == '}' {
			if at = skipName(text, at); at < 0 {
				return false
			}
		}
		if opener := byteAt(text, at); opener == '[' || opener == '{' {
			closer := opener + 2
			at = skipSpace(text, at+1)
			if byteAt(text, at) != closer {
				closers = append(closers, closer)
				continue
			}
			at++
		} else if at = skipScalar(text, at); at < 0 {
			return false
		}

		at = skipSpace(text, at)
		for len(closers) > 0 && byteAt(text, at) == closers[len(closers)-1] {
			closers, at = closers[:len(closers)-1], skipSpace(text, at+1)
		}
		if len(closers) == 0 {
			return at == len(text)
		}
		if byteAt(text, at) != ',' {
			return false
		}
		at++
	}
}

// byteAt returns 0 beyond the end, which no rule accepts.
func byteAt(text []byte, at int) byte {
	if at < len(text) {
		return text[at]
	}
	return 0
}

func skipSpace(text []byte, at int) int {
	for at < len(text) && text[at] <= ' ' && (text[at] == ' ' || text[at] == '\n' || text[at] == '\r' || text[at] == '\t') {
		at++
	}
	return at
}

func skipName(text []byte, at int) int {
	if at = skipString(text, at); at < 0 {
		return -1
	}
	if at = skipSpace(text, at); byteAt(text, at) != ':' {
		return -1
	}
	return skipSpace(text, at+1)
}

func skipScalar(text []byte, at int) int {
	switch byteAt(text, at) {
	case '"':
		return skipString(text, at)
	case 't':
		return skipWord(text, at, "true")
	case 'f':
		return skipWord(text, at, "false")
	case 'n':
		return skipWord(text, at, "null")
	default:
		return skipNumber(text, at)
	}
}

func skipWord(text []byte, at int, word string) int {
	if end := at + len(word); end <= len(text) && string(text[at:end]) == word {
		return end
	}
	return -1
}

func skipString(text []byte, at int) int {
	if byteAt(text, at) != '"' {
		return -1
	}
	for at++; at < len(text); at++ {
		if isPlain[text[at]] {
			continue
		}
		if text[at] == '"' {
			return at + 1
		}
		escaped := byteAt(text, at+1)
		if text[at] != '\\' || strings.IndexByte(`"\/bfnrtu`, escaped) < 0 {
			return -1
		}
		at++
		for digit := 0; escaped == 'u' && digit < 4; digit++ {
			at++
			if strings.IndexByte("0123456789abcdefABCDEF", byteAt(text, at)) < 0 {
				return -1
			}
		}
	}
	return -1
}

func skipNumber(text []byte, at int) int {
	if byteAt(text, at) == '-' {
		at++
	}
	if byteAt(text, at) == '0' {
		at++
	} else {
		at = skipDigits(text, at)
	}
	if at >= 0 && byteAt(text, at) == '.' {
		at = skipDigits(text, at+1)
	}
	if at >= 0 && byteAt(text, at)|0x20 == 'e' {
		if sign := byteAt(text, at+1); sign == '+' || sign == '-' {
			at++
		}
		at = skipDigits(text, at+1)
	}
	return at
}

func skipDigits(text []byte, at int) int {
	start := at
	for byteAt(text, at)-'0' < 10 {
		at++
	}
	if at == start {
		return -1
	}
	return at
}
