package flow

import (
	"regexp"
	"strings"

	"github.com/uniomq/unio/internal/flow/syntax"
	"github.com/uniomq/unio/internal/flow/value"
)

// Template is a text with placeholders, which stand for values of a result: ${payload.temp}.
//
// In the profile emqx the names in a placeholder are those of the result. ${.} is all of it, and
// ${$} a dollar sign. In aws they are fields of the payload, also where the statement has given
// them other names.
type Template struct {
	profile Profile
	parts   []part
	needs   needs
}

// part is some text, or what a placeholder stands for.
type part struct {
	text string
	read expression // nil: the text
}

// ParseTemplate reads a template.
func ParseTemplate(text string, profile Profile) (*Template, error) {
	return parseTemplate(text, profile, nil)
}

// ParseTemplate reads a template for the results of this statement. Its placeholders may name the
// variables of SET.
func (s *Statement) ParseTemplate(text string) (*Template, error) {
	return parseTemplate(text, s.profile, s.variables)
}

func parseTemplate(
	text string, profile Profile, variables map[string]variable,
) (*Template, error) {
	c := compiler{text: text, profile: profile, variables: map[string]variable{}}
	for name, v := range variables {
		// the value is that which the statement works with
		c.variables[name] = variable{read: func(e *env) value.Value { return v.read(&e.m.env) }}
	}
	if profile == syntax.EMQX {
		c.element = func(e *env) value.Value { return e.output }
	}
	t := &Template{profile: profile}
	for at := 0; ; {
		before, _, found := strings.Cut(text[at:], "${")
		if before != "" {
			t.parts = append(t.parts, part{text: before})
		}
		if !found {
			break
		}
		p, end, err := c.placeholder(at + len(before) + len("${"))
		if err != nil {
			return nil, err
		}
		t.parts, at = append(t.parts, p), end
	}
	t.needs = c.needs
	return t, nil
}

// plainName finds placeholders that are names with dots, which may be keywords and numbers, too.
var plainName = regexp.MustCompile(`^\.?([A-Za-z0-9_.]*)\}`)

// placeholder compiles the placeholder that begins at a position, and returns where the text after
// it begins.
func (c *compiler) placeholder(at int) (p part, end int, err error) {
	if strings.HasPrefix(c.text[at:], "$}") {
		return part{text: "$"}, at + len("$}"), nil
	}
	match := plainName.FindStringSubmatch(c.text[at:])
	if match != nil && c.profile == syntax.EMQX {
		p.read = c.element
		if match[1] != "" {
			p.read = members(c.element, strings.Split(match[1], "."))
		}
		return p, at + len(match[0]), nil
	}
	tree, end, err := syntax.ParsePlaceholder(c.text, at, c.profile)
	if err != nil {
		return p, 0, err
	}
	p.read = c.expression(tree)
	if c.err != nil {
		return p, 0, c.err
	}
	return p, end, nil
}

// Append appends the text for a result.
func (t *Template) Append(dst []byte, o Output) ([]byte, error) {
	e := t.begin(o)
	start := len(dst)
	var err error
	for _, p := range t.parts {
		if p.read == nil {
			dst = append(dst, p.text...)
			continue
		}
		v := p.read(e)
		if err = e.err(); err == nil {
			dst, err = e.AppendText(dst, v)
		}
		if err == nil && len(dst)-start > value.MaxOutput {
			err = value.ErrOutput
		}
		if err != nil {
			return dst[:start], err
		}
	}
	o.m.written += len(dst) - start
	return dst, nil
}

// Texts returns the text before each placeholder, and the one after the last.
func (t *Template) Texts() []string {
	texts := []string{""}
	for _, p := range t.parts {
		if p.read == nil {
			texts[len(texts)-1] += p.text
		} else {
			texts = append(texts, "")
		}
	}
	return texts
}

// Values calls fn with the value of each placeholder for a result. A value is valid until fn
// returns. Values stops at the first error.
func (t *Template) Values(o Output, fn func(value.Value) error) error {
	e := t.begin(o)
	for _, p := range t.parts {
		if p.read == nil {
			continue
		}
		v := p.read(e)
		if err := e.err(); err != nil {
			return err
		}
		e.hand(v)
		if err := fn(v); err != nil {
			return err
		}
	}
	return nil
}
