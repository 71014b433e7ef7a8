package lang

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/flow/lang/escape"
	"github.com/uniomq/unio/internal/flow/lang/syntax"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/lib/value"
)

// Template is a text with placeholders, which stand for values of a result: ${payload.temp}.
//
// In the profile emqx the names in a placeholder are those of the result. ${.} is all of it, and
// ${$} a dollar sign. In aws they are fields of the payload, also where the statement has given
// them other names.
//
// Values are escaped for the syntax of the text, except in ${raw(x)}. A template that looks like
// JSON has that syntax by itself. [Template.As] names another one.
//
// In the default profile a missing value is null in JSON, and an error in a topic or another
// address.
type Template struct {
	profile Profile
	parts   []part
	needs   needs
	births  bool
	shadows bool
	lone    bool
	names   []string       // of the fields of the result that it reads
	syntax  *escape.Syntax // nil: values are inserted as they are
}

// part is some text, or what a placeholder stands for.
type part struct {
	text   string
	read   expression // nil: the text
	raw    bool
	source string // This is the placeholder as it is written.
	slot   escape.Slot
}

// ParseTemplate reads a template.
func ParseTemplate(text string, profile Profile) (*Template, error) {
	return parseTemplate(nil, text, profile, nil, separatorsOf("", profile))
}

// ParseTemplate reads a template for the results of this statement. Its placeholders may name the
// variables of SET.
func (s *Statement) ParseTemplate(text string) (*Template, error) {
	return (*Quota)(nil).ParseTemplate(s, text)
}

// ParseTemplate reads a template for the results of a statement.
func (q *Quota) ParseTemplate(s *Statement, text string) (*Template, error) {
	return parseTemplate(q, text, s.profile, s.variables, separatorsOf(s.text, s.profile))
}

func parseTemplate(
	q *Quota, text string, profile Profile, variables map[string]variable, meant separators,
) (*Template, error) {
	c := compiler{text: text, profile: profile, variables: map[string]variable{}, quota: q}
	for name, v := range variables {
		// the value is that which the statement works with
		c.variables[name] = variable{read: func(e *env) value.Value { return v.read(&e.m.env) }}
	}
	if profile.Dialect() == syntax.EMQX {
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
		p, end, err := c.placeholder(at+len(before)+len("${"), meant)
		if err != nil {
			return nil, err
		}
		p.source = text[at+len(before) : end]
		t.parts, at = append(t.parts, p), end
	}
	t.needs, t.births, t.shadows = c.needs, c.sparkplug, c.shadows
	t.names = c.resultNames
	t.outline()
	return t, nil
}

// outline tells each placeholder what surrounds it, and guesses the syntax.
func (t *Template) outline() {
	texts := t.Texts()
	all := strings.Join(texts, escape.Mark)
	t.syntax = escape.Guess(all)
	t.lone = len(texts) == 2 && strings.TrimSpace(all) == escape.Mark
	rest := all
	for i := range t.parts {
		p := &t.parts[i]
		if rest = rest[len(p.text):]; p.read != nil {
			rest = rest[len(escape.Mark):]
			p.slot.Outline, p.slot.After, p.slot.Whole = all, rest, t.lone
		}
	}
}

// As gives the template a syntax, and returns it. If one of the two is nil, nothing changes.
func (t *Template) As(s *escape.Syntax) *Template {
	if t != nil && s != nil {
		t.syntax = s
	}
	return t
}

// NeedsBirths is like [Statement.NeedsBirths].
func (t *Template) NeedsBirths() bool { return t.births }

// NeedsShadows is like [Statement.NeedsShadows].
func (t *Template) NeedsShadows() bool { return t.shadows }

// ResultNames returns the fields of the result that the placeholders name, in the profile emqx.
func (t *Template) ResultNames() []string { return t.names }

// Lone reports whether the template is one placeholder and nothing else. t may be nil.
func (t *Template) Lone() bool { return t != nil && t.lone }

// HasRaw reports whether a placeholder is ${raw(x)}.
func (t *Template) HasRaw() bool {
	return slices.ContainsFunc(t.parts, func(p part) bool { return p.raw })
}

// plainName finds placeholders that are names with dots, which may be keywords and numbers, too.
var plainName = lazyregexp.New(`^(?:\.?([\w.]*)|(?i:raw)\(\.?([\w.]*)\))\}`)

// placeholder compiles the placeholder that begins at a position, and returns where the text after
// it begins.
func (c *compiler) placeholder(at int, meant separators) (p part, end int, err error) {
	if strings.HasPrefix(c.text[at:], "$}") {
		return part{text: "$"}, at + len("$}"), nil
	}
	match := plainName.FindStringSubmatch(c.text[at:])
	if match != nil && c.profile.Dialect() == syntax.EMQX {
		name := match[1] + match[2]
		p.read, p.raw, p.slot.Separators = c.element, strings.Contains(match[0], "("), meant[name]
		if name != "" {
			path := strings.Split(name, ".")
			p.read, c.resultNames = members(c.element, path), append(c.resultNames, path[0])
		}
		return p, at + len(match[0]), nil
	}
	tree, end, err := syntax.ParsePlaceholder(c.text, at, c.profile)
	if err != nil {
		return p, 0, err
	}
	if call, ok := tree.(*syntax.Call); ok && strings.EqualFold(call.Name, "raw") &&
		len(call.Args) == 1 {
		tree, p.raw = call.Args[0], true
	}
	p.read = c.expression(tree)
	p.slot.Separators, _ = meant.in(tree)
	if c.err != nil {
		return p, 0, c.err
	}
	return p, end, nil
}

// Append appends the text for a result.
func (t *Template) Append(dst []byte, o Output) ([]byte, error) {
	e := t.begin(o)
	start := len(dst)
	w := t.syntax.Writer(start)
	skipsQuote := false
	for _, p := range t.parts {
		if p.read == nil {
			if skipsQuote {
				p.text, skipsQuote = p.text[len(`"`):], false
			}
			dst = append(dst, p.text...)
			continue
		}
		v := p.read(e)
		err := e.err()
		if err == nil && t.profile == Unio && !v.Defined() {
			switch {
			case t.isInJSON(e, p.slot):
				skipsQuote = v.Kind() == value.Undefined && p.slot.IsWholeString() &&
					bytes.HasSuffix(dst, []byte(`"`))
				v = value.OfNull()
			case t.syntax.IsAddress():
				err = fmt.Errorf("%w: %.100s", ErrMissing, p.source)
			}
		}
		if skipsQuote {
			dst = dst[:len(dst)-len(`"`)]
		}
		from := len(dst)
		if err == nil {
			dst, err = e.AppendText(dst, v)
		}
		if err == nil && !p.raw {
			dst, err = w.Escape(dst, from, p.slot)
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

// ErrMissing says that a placeholder in a topic or another address has no value.
var ErrMissing = errors.New("a placeholder in the address has no value for this message")

// isInJSON reports whether a placeholder stands in JSON, which may be a part of the template.
func (t *Template) isInJSON(e *env, slot escape.Slot) bool {
	if t.syntax == escape.JSON {
		return true
	}
	e.Spend(len(slot.Outline) / 8)
	return t.syntax != nil && slot.IsInJSON()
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
