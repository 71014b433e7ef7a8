// Package escape keeps the values in a template from becoming syntax.
//
// A [Syntax] follows a text byte by byte while it is written, so it knows the place of each value:
// in the query of a URL, between the quotation marks of JSON, in a tag. It escapes the value for
// that place. Where the place has no way to do so, the value is an error. A value that needs no
// escaping stays the same bytes.
package escape

import (
	"fmt"
	"strings"
)

// Syntax is a kind of text.
type Syntax struct {
	// step returns the place after a byte. nil: there is only one place
	step func(at place, c byte) place
	put  func(dst []byte, v value) ([]byte, error) // nil: values stay as they are
	// always is for a syntax that also counts in a template with nothing but one placeholder
	always bool
	// isAddress is for a text that says where a message goes.
	isAddress bool
}

// IsAddress reports whether the text says where a message goes, as a topic or a path does. s may
// be nil.
func (s *Syntax) IsAddress() bool { return s != nil && s.isAddress }

// place is a state of a Syntax. A text begins at 0.
type place uint8

// escaped is added to the place after a backslash.
const escaped place = 0x80

// Slot describes a placeholder.
type Slot struct {
	// Outline is the template with Mark for each placeholder, and After its rest after this one.
	Outline, After string
	// Separators are those that are meant as such in the value, as the slashes of a topic are.
	Separators string
	// Whole says that the template has nothing else.
	Whole bool
}

// Mark stands for a placeholder in the outline of a template.
const Mark = "1"

// value is the text of a placeholder at its place.
type value struct {
	Slot
	text   string
	at     place
	before []byte // what is written so far
}

// Writer escapes the values of one text.
type Writer struct {
	syntax      *Syntax
	start, seen int
	at          place
}

// Writer returns a Writer for a text that begins at a position of a buffer. Without a syntax it
// changes nothing.
func (s *Syntax) Writer(start int) Writer { return Writer{syntax: s, start: start, seen: start} }

// Escape escapes the value that the buffer has from a position on.
func (w *Writer) Escape(buffer []byte, from int, slot Slot) ([]byte, error) {
	s := w.syntax
	if s == nil || s.put == nil || slot.Whole && !s.always {
		return buffer, nil
	}
	if s.step != nil {
		for _, c := range buffer[w.seen:from] {
			w.at = s.step(w.at, c)
		}
		w.seen = from
	}
	v := value{slot, string(buffer[from:]), w.at &^ escaped, buffer[w.start:from]}
	next, err := s.put(buffer[:from], v)
	if err == nil && w.at&escaped != 0 && string(next[from:]) != v.text {
		err = v.refuse("after a backslash")
	}
	if err != nil {
		return buffer, err
	}
	return next, nil
}

func (v value) refuse(where string) error {
	return fmt.Errorf("the value %.40q cannot stand %s; ${raw(...)} would insert it as it is",
		v.text, where)
}

// lead returns the outline before the value.
func (s Slot) lead() string { return s.Outline[:len(s.Outline)-len(s.After)-len(Mark)] }

// follows reports whether the value comes right after one of some bytes.
func (v value) follows(set string) bool {
	return len(v.before) > 0 && in(set, v.before[len(v.before)-1])
}

// next returns the first of some bytes in the rest of the template, or 0.
func (v value) next(set string) byte {
	if i := strings.IndexAny(v.After, set); i >= 0 {
		return v.After[i]
	}
	return 0
}

func in(set string, c byte) bool { return strings.IndexByte(set, c) >= 0 }

// For returns the syntax of a body with a media type, or nil if the type does not tell.
func For(mediaType string) *Syntax {
	kind, _, _ := strings.Cut(strings.ToLower(mediaType), ";")
	switch kind = strings.TrimSpace(kind); {
	case kind == "application/x-www-form-urlencoded":
		return form
	case kind == "text/csv":
		return CSV
	case kind == "text/tab-separated-values":
		return TSV
	case strings.HasSuffix(kind, "/xml"), strings.HasSuffix(kind, "+xml"):
		return xml
	}
	return nil
}

// ForFile returns the syntax of a file with a name, or nil if the name does not tell.
func ForFile(name string) *Syntax {
	switch name = strings.ToLower(name); {
	case strings.HasSuffix(name, ".csv"):
		return CSV
	case strings.HasSuffix(name, ".tsv"):
		return TSV
	case strings.HasSuffix(name, ".xml"):
		return xml
	}
	return nil
}
