package search

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/uniomq/unio/internal/things/iot"
)

// maxQuery is the length of the longest query in bytes. It also bounds the parser's recursion.
const maxQuery = 1000

// token is a word or a symbol of a query that searches things.
type token struct {
	// text is the token without quotes and escapes. It is empty for the end of the query.
	text string
	// glob is a word as a pattern in lower case.
	glob iot.Glob
	// isSymbol is true for an operator, a bracket and the end of the query.
	isSymbol bool
}

var keywords = map[string]string{"&&": "AND", "||": "OR", "AND": "AND", "OR": "OR", "NOT": "NOT"}

// tokenize splits a query into tokens. The last token marks the end.
func tokenize(query string) (tokens []token, _ error) {
	for rest := []rune(query); len(rest) > 0; {
		inValue := len(tokens) > 0 && tokens[len(tokens)-1].isSymbol &&
			strings.ContainsAny(tokens[len(tokens)-1].text, ":<>[{")
		c := rest[0]
		switch {
		case unicode.IsSpace(c):
			rest = rest[1:]
		case c == '!' ||
			c == '-' && !inValue && (len(tokens) == 0 || tokens[len(tokens)-1].text != "TO"):
			tokens = append(tokens, token{text: "NOT", isSymbol: true})
			rest = rest[1:]
		case strings.ContainsRune("()[]{}:<>", c):
			n := 1
			if (c == '<' || c == '>') && len(rest) > 1 && rest[1] == '=' {
				n++
			}
			tokens = append(tokens, token{text: string(rest[:n]), isSymbol: true})
			rest = rest[n:]
		default:
			t, after, err := readWord(rest, inValue)
			if err != nil {
				return nil, err
			}
			tokens = append(tokens, t)
			rest = after
		}
	}
	return append(tokens, token{isSymbol: true}), nil
}

// readWord reads a field or a value. Quotes and \ take the special meaning from characters.
func readWord(text []rune, inValue bool) (t token, rest []rune, _ error) {
	quoted := false
	plain := true
	for ; len(text) > 0; text = text[1:] {
		c := text[0]
		literal := quoted
		if !quoted && (unicode.IsSpace(c) || strings.ContainsRune("()[]{}<>", c) ||
			c == ':' && !inValue) {
			break
		}
		if c == '"' {
			quoted = !quoted
			plain = false
			continue
		}
		if c == '\\' && len(text) > 1 {
			text = text[1:]
			c = text[0]
			literal = true
		}
		t.text += string(c)
		if literal {
			t.glob += iot.Glob(strings.ToLower(string(c)))
		} else {
			t.glob += iot.NewGlob(strings.ToLower(string(c)))
		}
	}
	if quoted {
		return t, nil, errors.New(`expected a closing "`)
	}
	if !plain || inValue {
		return t, text, nil
	}
	if keyword := keywords[t.text]; keyword != "" {
		return token{text: keyword, isSymbol: true}, text, nil
	}
	keyword := keywords[strings.ToUpper(t.text)]
	if keyword != "" && len(text) > 1 && unicode.IsSpace(text[0]) {
		return t, nil, fmt.Errorf("expected %s in capitals, or %q in quotes", keyword, t.text)
	}
	return t, text, nil
}

// parser is a recursive descent parser that builds a Query.
type parser struct {
	Query
	// tokens are the tokens that are not read yet. The last one, for the end, is never removed.
	tokens []token
	// err is the first syntax error, or nil.
	err error
}

// Parse reads a query. A word without a field finds the things that have it in their names.
func Parse(query string) (*Query, error) {
	if len(query) > maxQuery {
		return nil, iot.InvalidQuery.Errorf("expected a query of at most %d bytes", maxQuery)
	}
	p := new(parser)
	p.tokens, p.err = tokenize(query)
	if p.err == nil {
		p.Matches = p.parseOr(nil)
		p.expect("")
	}
	if p.err != nil {
		return nil, iot.InvalidQuery.Errorf("the query: %v", p.err)
	}
	return &p.Query, nil
}

// at reports whether the next token is one of the symbols. After an error, the next token is the
// end.
func (p *parser) at(symbols ...string) bool {
	if p.err != nil {
		p.tokens = []token{{isSymbol: true}}
	}
	return p.tokens[0].isSymbol && slices.Contains(symbols, p.tokens[0].text)
}

// next returns the next token, and moves past it.
func (p *parser) next() token {
	t := p.tokens[0]
	if len(p.tokens) > 1 {
		p.tokens = p.tokens[1:]
	}
	return t
}

// fail records that something else was expected than the next token, unless there is an error
// already.
func (p *parser) fail(expected string) {
	if found := p.tokens[0].text; p.err == nil && found == "" {
		p.err = fmt.Errorf("expected %s at its end", expected)
	} else if p.err == nil {
		p.err = fmt.Errorf("expected %s, not %.40q", expected, found)
	}
}

// expect reads one of the symbols, and returns it.
func (p *parser) expect(symbols ...string) string {
	if !p.at(symbols...) {
		p.fail(strings.TrimPrefix(strings.Join(symbols, " or ")+" or an operator", " or "))
	}
	return p.next().text
}

// parseValue reads a word.
func (p *parser) parseValue() token {
	if p.tokens[0].isSymbol {
		p.fail("a value")
	}
	return p.next()
}

// parseOr reads terms that are joined by OR. path is the field for values that name none, and may
// be nil.
func (p *parser) parseOr(path []string) matcher {
	left := p.parseAnd(path)
	if !p.at("OR") {
		return left
	}
	p.next()
	right := p.parseOr(path)
	return func(d Document) bool { return left(d) || right(d) }
}

// parseAnd reads terms that are joined by AND, or by nothing.
func (p *parser) parseAnd(path []string) matcher {
	left := p.parseTerm(path)
	if p.at("OR", ")", "") {
		return left
	}
	if p.at("AND") {
		p.next()
	}
	right := p.parseAnd(path)
	return func(d Document) bool { return left(d) && right(d) }
}

// parseTerm reads a negation, a group in parentheses, or a test of one field.
func (p *parser) parseTerm(path []string) matcher {
	switch {
	case p.at("NOT"):
		p.next()
		inner := p.parseTerm(path)
		return func(d Document) bool { return !inner(d) }
	case p.at("("):
		p.next()
		defer p.expect(")")
		return p.parseOr(path)
	}
	first := p.parseValue()
	var test func(string) bool
	switch {
	case p.at(":", "<", "<=", ">", ">="):
		path, p.err = p.pathOf(first.text)
		if p.at(":") {
			p.next()
		}
		if p.at("(") {
			return p.parseTerm(path)
		}
		test = p.parseTest(path)
	case path == nil:
		first.glob = iot.NewGlob("*") + first.glob + iot.NewGlob("*")
		path = []string{"thingName"}
		fallthrough
	default:
		test = equalityTest(first, path[0] == "shadow")
	}
	return func(d Document) bool { return anyValueAt(d, path, test) }
}

// parseTest reads the comparison, range or value that follows a field.
func (p *parser) parseTest(path []string) func(string) bool {
	switch {
	case p.at("<", "<=", ">", ">="):
		return comparisonTest(p.next().text, p.parseValue().text)
	case p.at("[", "{"):
		operators := map[string]string{"[": ">=", "{": ">", "]": "<=", "}": "<"}
		above := comparisonTest(operators[p.next().text], p.parseValue().text)
		if p.tokens[0].text != "TO" {
			p.fail("TO")
		}
		p.next()
		bound := p.parseValue().text
		below := comparisonTest(operators[p.expect("]", "}")], bound)
		return func(value string) bool { return above(value) && below(value) }
	}
	return equalityTest(p.parseValue(), slices.Index(path, "shadow") == 0)
}
