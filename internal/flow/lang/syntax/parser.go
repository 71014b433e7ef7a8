package syntax

import (
	"slices"
	"strings"

	"github.com/uniomq/unio/topic"
)

const (
	// MaxText is the length of the longest statement, in bytes.
	MaxText = 64 << 10
	// maxDepth is how deeply expressions may be nested.
	maxDepth = 100
	// maxNodes is how many values, names and operators a statement may have. It bounds how deeply
	// evaluation calls itself, because a + b + c is (a + b) + c.
	maxNodes = 10_000
)

// keywords cannot be names without quotation marks.
var keywords = []string{
	"select",
	"foreach",
	"do",
	"incase",
	"from",
	"where",
	"as",
	"case",
	"when",
	"then",
	"else",
	"end",
	"and",
	"or",
	"not",
	"in",
}

func (t token) isKeyword() bool {
	return t.kind == name && slices.Contains(keywords, strings.ToLower(t.text))
}

// parser reads one statement. After the first mistake it sees only the end of the text, so that all
// of its functions return soon.
type parser struct {
	lexer
	tok   token
	err   *Error
	depth int
	nodes int

	hasAggregate bool
}

// Parse reads a statement.
func Parse(text string, profile Profile) (*Statement, error) {
	p, err := newParser(text, profile)
	if err != nil {
		return nil, err
	}
	s := p.statement()
	p.expectEnd()
	if p.err != nil {
		return nil, p.err
	}
	return s, nil
}

// IsStatement reports whether a text is empty, or begins as a statement does.
func IsStatement(text string) bool {
	t, problem := (&lexer{text: text}).next()
	return t.kind == end && problem == "" || t.is("select") || t.is("foreach") || t.is("set")
}

// ParseExpression reads an expression.
func ParseExpression(text string, profile Profile) (Expr, error) {
	p, err := newParser(text, profile)
	if err != nil {
		return nil, err
	}
	x := p.expression(0)
	p.expectEnd()
	if p.err != nil {
		return nil, p.err
	}
	return x, nil
}

// ParsePlaceholder reads the expression that begins at a position of a template, and returns the
// position after the } that must follow it.
func ParsePlaceholder(text string, at int, profile Profile) (Expr, int, error) {
	p := &parser{lexer: lexer{text: text, at: at, profile: profile}}
	p.advance()
	x := p.expression(0)
	if !p.tok.is("}") {
		p.fail(p.tok.at, "expected }, not %s", p.tok)
	}
	if p.err != nil {
		return nil, 0, p.err
	}
	return x, p.tok.at + 1, nil
}

func newParser(text string, profile Profile) (*parser, error) {
	if len(text) > MaxText {
		return nil, ErrorAt(text, 0, "expected at most %d bytes, not %d", MaxText, len(text))
	}
	p := &parser{lexer: lexer{text: text, profile: profile}}
	p.advance()
	return p, nil
}

func (p *parser) fail(at int, format string, args ...any) {
	if p.err == nil {
		p.err = ErrorAt(p.text, at, format, args...)
	}
	p.at = len(p.text)
	p.tok = token{at: len(p.text)}
}

func (p *parser) advance() {
	t, problem := p.next()
	if problem != "" {
		p.fail(t.at, "%s", problem)
		return
	}
	p.tok = t
}

// accept reads the next token if it is this operator or keyword.
func (p *parser) accept(word string) bool {
	if !p.tok.is(word) {
		return false
	}
	p.advance()
	return true
}

func (p *parser) expect(word string) {
	if !p.accept(word) {
		p.fail(p.tok.at, "expected %s, not %s", word, p.tok)
	}
}

func (p *parser) expectEnd() {
	if p.tok.kind != end {
		p.fail(p.tok.at, "expected the end, not %s", p.tok)
	}
}

func (p *parser) statement() *Statement {
	var s Statement
	if p.accept("set") {
		s.Set = p.assignments()
	}
	switch {
	case p.accept("select"):
		s.Value, s.Items = p.items()
	case p.accept("foreach"):
		s.Foreach = p.list()
		if p.accept("do") {
			s.Items = p.list()
		}
		if p.accept("incase") {
			s.Incase = p.expression(0)
		}
	default:
		p.fail(p.tok.at, "expected SELECT, FOREACH or SET, not %s", p.tok)
	}
	if p.accept("from") {
		s.From = p.topics()
	} else if p.profile != AWS || p.tok.kind != end && !p.tok.is("where") && !p.atGroupBy() {
		p.fail(p.tok.at, "expected a comma or FROM, not %s", p.tok)
	}
	if p.accept("where") {
		s.Where = p.expression(0)
	}
	p.groupBy(&s)
	return &s
}

func (p *parser) assignments() (all []Assignment) {
	for {
		a := Assignment{At: At(p.tok.at), Name: p.tok.text}
		switch {
		case p.tok.kind != variable:
			p.fail(p.tok.at, "expected a variable such as @x, not %s", p.tok)
		case slices.ContainsFunc(all, func(b Assignment) bool { return b.Name == a.Name }):
			p.fail(p.tok.at, "@%s has a value already: a variable never changes", a.Name)
		}
		p.advance()
		p.expect("=")
		a.Expr = p.expression(0)
		all = append(all, a)
		if !p.accept(",") {
			return all
		}
	}
}

func (p *parser) topics() (all []Topic) {
	for {
		t := Topic{At: At(p.tok.at), Filter: p.tok.text}
		switch {
		case p.tok.kind != text && p.tok.kind != quoted && p.tok.kind != name || p.tok.isKeyword():
			p.fail(p.tok.at, "expected a topic filter in quotation marks, not %s", p.tok)
		case strings.HasPrefix(t.Filter, "$share/"):
			p.fail(p.tok.at, "a flow gets each message once: leave out $share/ and the group")
		case topic.ValidFilter(t.Filter) != nil:
			p.fail(p.tok.at, "'%s' is no topic filter: %v", t.Filter, topic.ValidFilter(t.Filter))
		}
		p.advance()
		all = append(all, t)
		if !p.accept(",") {
			return all
		}
	}
}

// items reads what stands after SELECT. single tells whether that begins with the keyword VALUE.
func (p *parser) items() (single bool, items []Item) {
	if p.tok.is("value") && p.valueIsKeyword() {
		p.advance()
		return true, []Item{p.item()}
	}
	return false, p.list()
}

// valueIsKeyword tells the keyword of SELECT VALUE x from a field with the name value.
func (p *parser) valueIsKeyword() bool {
	ahead := p.lexer
	t, problem := ahead.next()
	if problem != "" || beginsGroupBy(t, ahead) {
		return false
	}
	switch {
	case t.is("*"):
		t, _ = ahead.next()
		return t.kind == end || t.is("from")
	case t.is("["):
		return p.profile == AWS
	case t.kind == operator:
		return t.is("(") || t.is("{")
	case t.is("case"), t.is("not"):
		return true
	default:
		return t.kind != end && !t.isKeyword() && !t.is("div") && !t.is("mod")
	}
}

// list reads items with their aliases.
func (p *parser) list() (items []Item) {
	for {
		item := p.item()
		if p.accept("as") {
			item.Alias = p.alias()
		} else if p.atAlias() {
			item.Alias = p.alias()
		}
		items = append(items, item)
		if !p.accept(",") {
			return items
		}
	}
}

// atAlias reports whether the current token begins an alias without AS.
func (p *parser) atAlias() bool {
	return p.tok.kind == quoted || p.tok.kind == name && !p.tok.isKeyword() && !p.atGroupBy()
}

func (p *parser) alias() []string {
	if p.tok.kind != name && p.tok.kind != quoted && p.tok.kind != text || p.tok.isKeyword() {
		p.fail(p.tok.at, "expected a name, not %s", p.tok)
	}
	path := []string{p.tok.text}
	p.advance()
	for p.tok.is(".") {
		path = append(path, p.key())
	}
	return path
}

// key reads the name after the dot that is the current token.
func (p *parser) key() string {
	t, problem := p.lexer.key()
	if problem != "" {
		p.fail(t.at, "%s", problem)
		return ""
	}
	p.advance()
	return t.text
}
