package main

import (
	"bufio"
	"bytes"
	"io"
)

// decoded returns a file without its byte order mark. Windows PowerShell saves a program's output as UTF-16.
func decoded(input io.Reader) io.Reader {
	buffered := bufio.NewReader(input)
	start, _ := buffered.Peek(3) // The next read reports the error again.
	switch {
	case bytes.HasPrefix(start, []byte{0xef, 0xbb, 0xbf}):
		buffered.Discard(3)
	case bytes.HasPrefix(start, []byte{0xff, 0xfe}):
		buffered.Discard(2)
		return asciiOfUTF16{buffered, 0}
	case bytes.HasPrefix(start, []byte{0xfe, 0xff}):
		buffered.Discard(2)
		return asciiOfUTF16{buffered, 1}
	}
	return buffered
}

// asciiOfUTF16 suffices because a proof is ASCII. Any other character becomes a byte that no proof contains.
type asciiOfUTF16 struct {
	units io.Reader
	low   int // the index of the low byte in a unit
}

func (a asciiOfUTF16) Read(text []byte) (int, error) {
	var unit [2]byte
	for i := range text {
		if _, err := io.ReadFull(a.units, unit[:]); err != nil {
			return i, err
		}
		text[i] = unit[a.low]
		if unit[1-a.low] != 0 {
			text[i] = 0xff
		}
	}
	return len(text), nil
}
