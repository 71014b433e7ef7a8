package syntax

import (
	"slices"
	"strings"
)

// IsAggregate reports whether a function summarizes many messages.
func IsAggregate(function string) bool {
	aggregates := []string{"count", "min", "max", "avg", "sum"}
	return slices.Contains(aggregates, strings.ToLower(function))
}

// groupBy reads GROUP BY. Its words are no keywords, so they remain possible as names.
func (p *parser) groupBy(s *Statement) {
	if p.accept("group") {
		p.expect("by")
		s.GroupBy = append(s.GroupBy, p.item())
		for p.accept(",") {
			s.GroupBy = append(s.GroupBy, p.item())
		}
	}
	s.Aggregates = p.hasAggregate || s.GroupBy != nil
	if s.Aggregates && (p.tok.is("having") || p.tok.is("order") || p.tok.is("limit")) {
		p.fail(p.tok.at, "expected the end: there is no HAVING, ORDER BY or LIMIT, and the rows "+
			"are sorted by GROUP BY")
	}
}

func (p *parser) atGroupBy() bool { return beginsGroupBy(p.tok, p.lexer) }

// beginsGroupBy tells GROUP BY from the name group. rest has the text after the token.
func beginsGroupBy(t token, rest lexer) bool {
	if !t.is("group") {
		return false
	}
	next, _ := rest.next()
	return next.is("by")
}

// item reads an expression, and keeps its text.
func (p *parser) item() Item {
	first := p.tok.at
	x := p.expression(0)
	return Item{Expr: x, Text: p.text[first:max(first, p.tok.at)]}
}

// SameText reports whether two expressions are written alike, apart from white space, comments and
// the case of the names of functions.
func SameText(a, b string, profile Profile) bool {
	return slices.Equal(tokensOf(a, profile), tokensOf(b, profile))
}

// tokensOf returns the tokens of a text without their positions.
func tokensOf(text string, profile Profile) (all []token) {
	l := lexer{text: text, profile: profile}
	for {
		t, problem := l.next()
		if t.kind == end || problem != "" {
			return all
		}
		if last := len(all) - 1; last >= 0 && all[last].kind == name && t.is("(") {
			all[last].text = strings.ToLower(all[last].text)
		}
		t.at = 0
		all = append(all, t)
	}
}
