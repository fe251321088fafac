package catenary

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// AppendJSON appends the line that `catenary read --json` prints for the record, without the line feed.
func (r *Record) AppendJSON(line []byte) []byte {
	line = append(line, '{')
	if r.Partitions > 1 {
		line = append(strconv.AppendInt(append(line, `"partition":`...), int64(r.Partition), 10), ',')
	}
	line = strconv.AppendUint(append(line, `"height":`...), r.Height, 10)
	line = append(append(line, `,"token":"`...), r.Token...)
	line = append(appendTime(append(line, `","time":"`...), r.Time), '"')
	if !r.RecordTime.IsZero() {
		line = strconv.AppendInt(append(line, `,"recordTime":`...), r.RecordTime.UnixMilli(), 10)
	}
	if r.Author != "" {
		line = appendString(append(line, `,"author":`...), r.Author)
	}
	line = append(appendBytes(append(line, `,"key":`...), r.Key), `,"headers":[`...)
	for i, header := range r.Headers {
		if i > 0 {
			line = append(line, ',')
		}
		line = appendString(append(line, '['), header.Name)
		line = append(appendBytes(append(line, ','), header.Value), ']')
	}

	switch {
	case r.Erased:
		line = append(line, `],"erased":true`...)
	case r.Value == nil:
		line = append(line, `],"tombstone":true`...)
	case isJSON(r.Value) && utf8.Valid(r.Value):
		line = append(append(line, `],"json":`...), r.Value...)
		replaceLineBreaks(line[len(line)-len(r.Value):])
	default:
		line = appendBytes(append(line, `],"value":`...), r.Value)
	}
	return append(line, '}')
}

// MarshalJSON returns the same as AppendJSON. An encoder may change its white space and escapes.
func (r Record) MarshalJSON() ([]byte, error) { return r.AppendJSON(nil), nil }

func replaceLineBreaks(text []byte) {
	if bytes.IndexByte(text, '\n') < 0 && bytes.IndexByte(text, '\r') < 0 {
		return
	}
	for i, letter := range text {
		if letter == '\n' || letter == '\r' {
			text[i] = ' '
		}
	}
}

// appendTime always writes three digits for the milliseconds. RFC3339 is the only layout that Go formats quickly.
func appendTime(line []byte, t time.Time) []byte {
	line = t.UTC().AppendFormat(line, time.RFC3339)
	ms := t.Nanosecond() / 1e6
	return append(line[:len(line)-1], '.', byte('0'+ms/100), byte('0'+ms/10%10), byte('0'+ms%10), 'Z')
}

func appendBytes(line, data []byte) []byte {
	switch {
	case data == nil:
		return append(line, "null"...)
	case utf8.Valid(data):
		return appendString(line, data)
	default:
		return append(base64.StdEncoding.AppendEncode(append(line, `{"base64":"`...), data), `"}`...)
	}
}

// appendString escapes what ECMAScript's JSON.stringify escapes.
func appendString[Text string | []byte](line []byte, text Text) []byte {
	line = append(line, '"')
	start := 0
	for i := range len(text) {
		if isPlain[text[i]] {
			continue
		}
		line = append(line, text[start:i]...)
		start = i + 1
		if short := strings.IndexByte("\"\\\b\f\n\r\t", text[i]); short >= 0 {
			line = append(line, '\\', `"\bfnrt`[short])
		} else {
			line = fmt.Appendf(line, `\u%04x`, text[i])
		}
	}
	return append(append(line, text[start:]...), '"')
}
