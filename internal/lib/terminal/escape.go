package terminal

import (
	"fmt"
	"io"
	"unicode"
	"unicode/utf8"
)

// Escaping returns w itself unless it is a terminal, so that files and pipes get the exact bytes.
// For a terminal it returns a writer that shows each character which could control it as \u001b and
// the like. JSON keeps its meaning that way. Line feeds and tabs pass.
func Escaping(w io.Writer) io.Writer {
	if !Is(w) {
		return w
	}
	return &escaper{out: w}
}

type escaper struct {
	out io.Writer
	// incomplete has the first bytes of a character whose others come with the next write.
	incomplete []byte
}

// Write implements io.Writer.
func (e *escaper) Write(p []byte) (int, error) {
	e.incomplete = append(e.incomplete, p...)
	rest := e.incomplete
	shown := make([]byte, 0, len(rest))
	for utf8.FullRune(rest) {
		r, size := utf8.DecodeRune(rest)
		switch {
		case r == utf8.RuneError && size == 1:
			shown = fmt.Appendf(shown, `\x%02x`, rest[0])
		case controlsTerminal(r):
			shown = fmt.Appendf(shown, `\u%04x`, r)
		default:
			shown = append(shown, rest[:size]...)
		}
		rest = rest[size:]
	}
	e.incomplete = append(e.incomplete[:0], rest...)
	if _, err := e.out.Write(shown); err != nil {
		return 0, err
	}
	return len(p), nil
}

// controlsTerminal reports whether a character may begin an escape sequence, move the cursor back,
// or change the direction of the text.
func controlsTerminal(r rune) bool {
	return r != '\n' && r != '\t' && unicode.In(r, unicode.Cc, unicode.Bidi_Control)
}
