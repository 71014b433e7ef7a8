package auth

import (
	"fmt"
	"strings"

	"github.com/uniomq/unio/broker"
)

// A Template is a text with placeholders for the data of a client: %u is the user name, %c the
// client identifier, %t the tenant, %a the IP address, %p the password, and %% a percent sign. The
// caller chooses which placeholders are allowed.
type Template struct {
	parts []templatePart
}

// templatePart is a text if letter is 0, otherwise a placeholder.
type templatePart struct {
	text   string
	letter byte
}

// ParseTemplate parses a template. letters are the allowed placeholders.
func ParseTemplate(text, letters string) (*Template, error) {
	t := &Template{}
	for {
		before, after, found := strings.Cut(text, "%")
		if before != "" {
			t.parts = append(t.parts, templatePart{text: before})
		}
		if !found {
			return t, nil
		}
		switch {
		case strings.HasPrefix(after, "%"):
			t.parts = append(t.parts, templatePart{text: "%"})
		case after != "" && strings.IndexByte(letters, after[0]) >= 0:
			t.parts = append(t.parts, templatePart{letter: after[0]})
		default:
			return nil, fmt.Errorf("expected one of %s after %%, or %%%% for a percent sign, in %q",
				strings.Join(strings.Split(letters, ""), " "), text)
		}
		text = after[1:]
	}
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

// ValueOf returns the client's value for a placeholder.
func ValueOf(letter byte, c *broker.Client, password []byte) string {
	switch letter {
	case 'u':
		return c.Username
	case 'c':
		return c.ID
	case 't':
		return c.TenantName()
	case 'a':
		if a := c.IP(); a.IsValid() {
			return a.String()
		}
	case 'p':
		return string(password)
	}
	return ""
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
