package terminal

import (
	"slices"
	"strings"
	"testing"
)

func TestControlCharactersAreShownHoweverTheTextIsSplit(t *testing.T) {
	t.Parallel()
	const text = "ü😀\t\x1b[2J\r\x7f\u009b\x9b\u202e\xe2\n"
	const want = "ü😀\t" + `\u001b[2J\u000d\u007f\u009b\x9b\u202e\xe2` + "\n"
	for size := 1; size <= len(text); size++ {
		var shown strings.Builder
		e := &escaper{out: &shown}
		for part := range slices.Chunk([]byte(text), size) {
			if n, err := e.Write(part); n != len(part) || err != nil {
				t.Fatalf("it has written %d of %d bytes: %v", n, len(part), err)
			}
		}
		if shown.String() != want {
			t.Errorf("in parts of %d bytes: got %q, want %q", size, shown.String(), want)
		}
	}
}
