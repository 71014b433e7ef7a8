package emqx

import (
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"
)

// maxAlternatives limits the patterns that a regular expression becomes, and the lines that a
// combination of conditions becomes.
const maxAlternatives = 256

// An expansion is a literal text with these marks. They are control characters, which an expansion
// does not contain otherwise.
const (
	anyText     = "\x00"
	beginOfText = "\x01"
	endOfText   = "\x02"
)

// patternsOf returns values for a condition of a rules file that together match everything that a
// regular expression finds a match in. isExact says that they match nothing else.
func patternsOf(expression string) (patterns []string, isExact bool) {
	parsed, err := syntax.Parse(expression, syntax.Perl)
	// EMQX applies the expression to bytes, so it repeats or lists the bytes of a character.
	if err != nil || !isASCII(expression) && strings.ContainsAny(expression, `?{[\`) {
		return []string{"*"}, false
	}
	e := expander{isExact: true}
	for _, text := range e.expand(parsed.Simplify()) {
		patterns = append(patterns, e.pattern(text))
	}
	slices.Sort(patterns)
	return slices.Compact(patterns), e.isExact
}

// An expander lists the texts that a regular expression matches.
type expander struct{ isExact bool }

// widen returns the expansion of a part that cannot be listed.
func (e *expander) widen() []string {
	e.isExact = false
	return []string{anyText}
}

func (e *expander) expand(re *syntax.Regexp) []string {
	texts := []string{""}
	switch re.Op {
	case syntax.OpEmptyMatch:
	case syntax.OpBeginText:
		return []string{beginOfText}
	case syntax.OpEndText:
		return []string{endOfText}
	case syntax.OpCapture, syntax.OpConcat:
		for _, sub := range re.Sub {
			texts = e.concat(texts, e.expand(sub))
		}
	case syntax.OpLiteral:
		for _, r := range re.Rune {
			texts = e.concat(texts, e.literal(r, re.Flags&syntax.FoldCase != 0))
		}
	case syntax.OpCharClass:
		return e.class(re.Rune)
	case syntax.OpQuest:
		texts = append(texts, e.expand(re.Sub[0])...)
	case syntax.OpAlternate:
		texts = nil
		for _, sub := range re.Sub {
			texts = append(texts, e.expand(sub)...)
		}
	case syntax.OpStar:
		if op := re.Sub[0].Op; op == syntax.OpAnyChar || op == syntax.OpAnyCharNotNL {
			return []string{anyText}
		}
		return e.widen()
	default:
		return e.widen()
	}
	return texts
}

func (e *expander) literal(r rune, ignoresCase bool) []string {
	switch {
	case unicode.IsControl(r):
		return e.widen()
	case ignoresCase && unicode.IsLetter(r):
		return []string{string(unicode.ToLower(r)), string(unicode.ToUpper(r))}
	}
	return []string{string(r)}
}

// class expands a character class, given as pairs of a first and a last character.
func (e *expander) class(ranges []rune) (texts []string) {
	for bounds := range slices.Chunk(ranges, 2) {
		if bounds[0] < ' ' || bounds[1] > '~' {
			return e.widen()
		}
		for r := bounds[0]; r <= bounds[1]; r++ {
			texts = append(texts, string(r))
		}
	}
	if len(texts) == 0 {
		return e.widen()
	}
	return texts
}

// concat returns each head followed by each tail.
func (e *expander) concat(heads, tails []string) (texts []string) {
	if len(tails) > 1 && len(heads)*len(tails) > maxAlternatives {
		tails = e.widen()
	}
	for _, head := range heads {
		for _, tail := range tails {
			texts = append(texts, head+tail)
		}
	}
	return texts
}

// pattern writes an expansion as the value of a condition.
func (e *expander) pattern(text string) string {
	text, isAtBegin := strings.CutPrefix(text, beginOfText)
	if !isAtBegin {
		text = anyText + text
	}
	text, isAtEnd := strings.CutSuffix(text, endOfText)
	if !isAtEnd {
		text += anyText
	}
	if strings.ContainsAny(text, beginOfText+endOfText) {
		text = e.widen()[0]
	}
	if text == "" {
		return quote("")
	}
	pattern := ""
	for i, piece := range strings.Split(text, anyText) {
		if i > 0 && !strings.HasSuffix(pattern, "*") {
			pattern += "*"
		}
		if piece != "" {
			pattern += quote(piece)
		}
	}
	return pattern
}
