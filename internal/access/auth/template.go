package auth

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// A Template is a text with placeholders for the data of a client: %u is the user name, %c the
// client identifier, %t the tenant, %a the IP address, %p the password, and %% a percent sign.
// EMQX's placeholders, such as ${username}, have a letter, too. The caller chooses by their letters
// which placeholders are allowed.
type Template struct {
	parts []templatePart
}

// templatePart is a text if letter is 0, otherwise a placeholder.
type templatePart struct {
	text      string
	letter    byte
	attribute string // the name in ${client_attrs.NAME}
}

var (
	allMarks   = lazyregexp.New(`\$\{[^}]*\}?|%.?`)
	namedMarks = lazyregexp.New(`\$\{[^}]*\}?`)
)

// ParseTemplate parses a template. letters are the allowed placeholders.
func ParseTemplate(text, letters string) (*Template, error) {
	return parseTemplate(text, letters, allMarks)
}

// ParseNamed is like ParseTemplate, for a text in which a percent sign has no special meaning.
func ParseNamed(text, letters string) (*Template, error) {
	return parseTemplate(text, letters, namedMarks)
}

func parseTemplate(text, letters string, marks *lazyregexp.Regexp) (*Template, error) {
	t, end := &Template{}, 0
	for _, at := range marks.FindAllStringIndex(text, -1) {
		part, err := parseMark(text[at[0]:at[1]], letters)
		if err != nil {
			return nil, err
		}
		t.parts = append(t.parts, templatePart{text: text[end:at[0]]}, part)
		end = at[1]
	}
	t.parts = append(t.parts, templatePart{text: text[end:]})
	return t, nil
}

// parseMark parses one placeholder or escape.
func parseMark(mark, letters string) (templatePart, error) {
	if rest, isNamed := strings.CutPrefix(mark, "${"); isNamed {
		name, isClosed := strings.CutSuffix(rest, "}")
		if !isClosed {
			return templatePart{}, errors.New("expected } after ${, or ${$} for a dollar sign")
		}
		return parseNamed(name, letters)
	}
	short := strings.Split(letters, "")
	short = slices.DeleteFunc(short, func(letter string) bool { return letter < "a" })
	switch {
	case mark == "%%":
		return templatePart{text: "%"}, nil
	case slices.Contains(short, mark[1:]):
		return templatePart{letter: mark[1]}, nil
	}
	return templatePart{}, fmt.Errorf(
		"expected one of %s after %%, or %%%% for a percent sign, not %q",
		strings.Join(short, " "), mark)
}

// Has reports whether the template has a placeholder with this letter.
func (t *Template) Has(letter byte) bool {
	for _, p := range t.parts {
		if p.letter == letter {
			return true
		}
	}
	return false
}

// Letters returns the letters of the placeholders, in their order.
func (t *Template) Letters() string {
	var b strings.Builder
	for _, p := range t.parts {
		if p.letter != 0 {
			b.WriteByte(p.letter)
		}
	}
	return b.String()
}

// Expand returns the text. It calls value for each placeholder.
func (t *Template) Expand(value func(letter byte) string) string {
	var b strings.Builder
	for _, p := range t.parts {
		if p.letter == 0 {
			b.WriteString(p.text)
		} else {
			b.WriteString(value(p.letter))
		}
	}
	return b.String()
}

// Text returns the text without the placeholders.
func (t *Template) Text() string { return t.Expand(func(byte) string { return "" }) }

// Fill returns the text with the values of the placeholders.
func (t *Template) Fill(v Values) string {
	return t.FillEscaped(v, func(value string) string { return value })
}

// FillEscaped is like Fill, and passes each value through escape.
func (t *Template) FillEscaped(v Values, escape func(value string) string) string {
	var b strings.Builder
	for _, p := range t.parts {
		if p.letter == 0 {
			b.WriteString(p.text)
		} else {
			b.WriteString(escape(v.of(p)))
		}
	}
	return b.String()
}

// SplitList splits a text at its commas. It removes spaces around the parts, and empty parts.
func SplitList(text string) []string {
	var list []string
	for part := range strings.SplitSeq(text, ",") {
		if part = strings.TrimSpace(part); part != "" {
			list = append(list, part)
		}
	}
	return list
}
