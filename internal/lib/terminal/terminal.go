// Package terminal says whether a file is a terminal and what it can show. It shows there how far
// some work is, or gives a program the whole screen. It keeps the text of others from controlling
// the terminal.
package terminal

import (
	"io"
	"os"

	"golang.org/x/term"
)

// Is reports whether w is a terminal.
func Is(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// HasColours reports whether w is a terminal that shows colours, and the user wants them. The user
// refuses them by the environment variable NO_COLOR (https://no-color.org).
func HasColours(w io.Writer) bool { return Obeys(w) && os.Getenv("NO_COLOR") == "" }

// Obeys reports whether w is a terminal that understands escape sequences.
func Obeys(w io.Writer) bool {
	kind := os.Getenv("TERM")
	return Is(w) && kind != "" && kind != "dumb"
}

// Size returns how many columns and lines a terminal shows. Both are 0 if w is no terminal.
func Size(w io.Writer) (width, height int) {
	if f, ok := w.(*os.File); ok {
		if width, height, err := term.GetSize(int(f.Fd())); err == nil {
			return width, height
		}
	}
	return 0, 0
}

// Progress is a line on a terminal that says how far some work is. Its zero value shows nothing.
type Progress struct {
	f *os.File
}

// NewProgress returns a Progress on w. If w is no terminal, it shows nothing.
func NewProgress(w io.Writer) *Progress {
	p := &Progress{}
	if Obeys(w) {
		p.f = w.(*os.File)
	}
	return p
}

// Show replaces the line.
func (p *Progress) Show(text string) {
	if p.f == nil {
		return
	}
	if width, _ := Size(p.f); width > 0 {
		text = text[:min(len(text), width-1)] // a line that wraps could not be replaced
	}
	p.Clear()
	_, _ = io.WriteString(p.f, text) // the work does not depend on it
}

// Clear removes the line, so that other output can take its place.
func (p *Progress) Clear() {
	if p.f != nil {
		_, _ = io.WriteString(p.f, "\r\x1b[K")
	}
}
