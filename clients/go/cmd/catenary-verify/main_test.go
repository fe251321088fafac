package main

import (
	"io"
	"strings"
	"testing"
)

func TestExitCodes(t *testing.T) {
	id := "b" + strings.Repeat("a", 52)
	for arguments, expected := range map[string]int{
		"--help":                      0,
		"proof ID":                    exitInvalid,
		"audit ID --has ID":           exitInvalid,
		"audit ID":                    exitUsage,
		"audit ID --has 7":            exitUsage,
		"proof orders":                exitUsage,
		"proof ID --recovery-key ada": exitUsage,
		"verify ID":                   exitUsage,
	} {
		words := strings.Fields(strings.ReplaceAll(arguments, "ID", id))
		if code := run(words, strings.NewReader("{}"), io.Discard, io.Discard); code != expected {
			t.Errorf("%s: got %d, expected %d", arguments, code, expected)
		}
	}
}

func TestDecodesWhatShellsSave(t *testing.T) {
	for _, file := range []string{"{}", "\xef\xbb\xbf{}", "\xff\xfe{\x00}\x00", "\xfe\xff\x00{\x00}"} {
		if text, err := io.ReadAll(decoded(strings.NewReader(file))); string(text) != "{}" || err != nil {
			t.Errorf("%q: got %q, %v", file, text, err)
		}
	}
}
