package search

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/uniomq/unio/internal/things/iot"
)

const maxQuery = 1000 // bytes; it also bounds the recursion

type token struct {
	text   string
	glob   iot.Glob // in lower case
	symbol bool     // an operator, a bracket, or the end
}

var keywords = map[string]string{"&&": "AND", "||": "OR", "AND": "AND", "OR": "OR", "NOT": "NOT"}

func split(query string) (all []token, _ error) {
	for rest := []rune(query); len(rest) > 0; {
		inValue := len(all) > 0 && all[len(all)-1].symbol &&
			strings.ContainsAny(all[len(all)-1].text, ":<>[{")
		switch c, n := rest[0], 1; {
		case unicode.IsSpace(c):
			rest = rest[1:]
		case c == '!' || c == '-' && !inValue && (len(all) == 0 || all[len(all)-1].text != "TO"):
			all, rest = append(all, token{text: "NOT", symbol: true}), rest[1:]
		case strings.ContainsRune("()[]{}:<>", c):
			if (c == '<' || c == '>') && len(rest) > 1 && rest[1] == '=' {
				n++
			}
			all, rest = append(all, token{text: string(rest[:n]), symbol: true}), rest[n:]
		default:
			t, after, err := word(rest, inValue)
			if err != nil {
				return nil, err
			}
			all, rest = append(all, t), after
		}
	}
	return append(all, token{symbol: true}), nil
}

// word reads a field or a value. Quotes and \ make special characters plain.
func word(text []rune, inValue bool) (t token, rest []rune, _ error) {
	quoted, plain := false, true
	for ; len(text) > 0; text = text[1:] {
		c, literal := text[0], quoted
		if !quoted && (unicode.IsSpace(c) || strings.ContainsRune("()[]{}<>", c) ||
			c == ':' && !inValue) {
			break
		}
		if c == '"' {
			quoted, plain = !quoted, false
			continue
		}
		if c == '\\' && len(text) > 1 {
			text = text[1:]
			c, literal = text[0], true
		}
		if t.text += string(c); literal {
			t.glob += iot.Glob(strings.ToLower(string(c)))
		} else {
			t.glob += iot.NewGlob(strings.ToLower(string(c)))
		}
	}
	if quoted {
		return t, nil, errors.New(`expected a closing "`)
	}
	if keyword := keywords[t.text]; keyword != "" && plain && !inValue {
		t = token{text: keyword, symbol: true}
	} else if keyword = keywords[strings.ToUpper(t.text)]; keyword != "" && plain && !inValue &&
		len(text) > 1 && unicode.IsSpace(text[0]) {
		return t, nil, fmt.Errorf("expected %s in capitals, or %q in quotes", keyword, t.text)
	}
	return t, text, nil
}

type parser struct {
	Query
	tokens []token
	err    error
}

// Parse reads a query. A word without a field finds the things that have it in their names.
func Parse(query string) (*Query, error) {
	if len(query) > maxQuery {
		return nil, iot.InvalidQuery.Errorf("expected a query of at most %d bytes", maxQuery)
	}
	p := new(parser)
	if p.tokens, p.err = split(query); p.err == nil {
		p.Matches = p.or(nil)
		p.expect("")
	}
	if p.err != nil {
		return nil, iot.InvalidQuery.Errorf("the query: %v", p.err)
	}
	return &p.Query, nil
}

// at reports whether one of some symbols is next. After an error, only the end is.
func (p *parser) at(symbols ...string) bool {
	if p.err != nil {
		p.tokens = []token{{symbol: true}}
	}
	return p.tokens[0].symbol && slices.Contains(symbols, p.tokens[0].text)
}

func (p *parser) next() token {
	t := p.tokens[0]
	if len(p.tokens) > 1 {
		p.tokens = p.tokens[1:]
	}
	return t
}

func (p *parser) fail(expected string) {
	if found := p.tokens[0].text; p.err == nil && found == "" {
		p.err = fmt.Errorf("expected %s at its end", expected)
	} else if p.err == nil {
		p.err = fmt.Errorf("expected %s, not %.40q", expected, found)
	}
}

func (p *parser) expect(symbols ...string) string {
	if !p.at(symbols...) {
		p.fail(strings.TrimPrefix(strings.Join(symbols, " or ")+" or an operator", " or "))
	}
	return p.next().text
}

func (p *parser) value() token {
	if p.tokens[0].symbol {
		p.fail("a value")
	}
	return p.next()
}

// or reads alternatives. path is the field for values that have none, and may be nil.
func (p *parser) or(path []string) matcher {
	left := p.and(path)
	if !p.at("OR") {
		return left
	}
	p.next()
	right := p.or(path)
	return func(d Document) bool { return left(d) || right(d) }
}

func (p *parser) and(path []string) matcher {
	left := p.term(path)
	if p.at("OR", ")", "") {
		return left
	}
	if p.at("AND") {
		p.next()
	}
	right := p.and(path)
	return func(d Document) bool { return left(d) && right(d) }
}

func (p *parser) term(path []string) matcher {
	switch {
	case p.at("NOT"):
		p.next()
		inner := p.term(path)
		return func(d Document) bool { return !inner(d) }
	case p.at("("):
		p.next()
		defer p.expect(")")
		return p.or(path)
	}
	first := p.value()
	var test func(string) bool
	switch {
	case p.at(":", "<", "<=", ">", ">="):
		if path, p.err = p.pathOf(first.text); p.at(":") {
			p.next()
		}
		if p.at("(") {
			return p.term(path)
		}
		test = p.test(path)
	case path == nil:
		first.glob = iot.NewGlob("*") + first.glob + iot.NewGlob("*")
		path = []string{"thingName"}
		fallthrough
	default:
		test = like(first, path[0] == "shadow")
	}
	return func(d Document) bool { return anyAt(d, path, test) }
}

// test reads what follows a field.
func (p *parser) test(path []string) func(string) bool {
	switch {
	case p.at("<", "<=", ">", ">="):
		return inOrder(p.next().text, p.value().text)
	case p.at("[", "{"):
		operators := map[string]string{"[": ">=", "{": ">", "]": "<=", "}": "<"}
		above := inOrder(operators[p.next().text], p.value().text)
		if p.tokens[0].text != "TO" {
			p.fail("TO")
		}
		p.next()
		bound := p.value().text
		below := inOrder(operators[p.expect("]", "}")], bound)
		return func(value string) bool { return above(value) && below(value) }
	}
	return like(p.value(), slices.Index(path, "shadow") == 0)
}
