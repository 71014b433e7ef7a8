package value

import (
	"regexp/syntax"
	"strings"
	"unicode/utf8"
)

// PatternSize returns about how many instructions a regular expression has, without compiling it.
// The size is 0 if the text is no expression.
func PatternSize(s string) int { return measure(s, instructions) }

// PatternWidth is like PatternSize, but counts only as many as a search may run for one character.
func PatternWidth(s string) int { return measure(s, width) }

func measure(s string, count func(*syntax.Regexp) int64) int {
	re, err := syntax.Parse(s, syntax.Perl)
	if err != nil {
		return 0
	}
	// each instruction that runs carries the places of all groups
	return int(min(count(re)*int64(1+re.MaxCap()/32), MaxSteps))
}

func instructions(re *syntax.Regexp) int64 {
	n := int64(1)
	if re.Op == syntax.OpLiteral {
		n = int64(len(re.Rune))
	}
	for _, sub := range re.Sub {
		n += instructions(sub)
	}
	if re.Op == syntax.OpRepeat {
		n *= int64(max(re.Min, re.Max, 1))
	}
	return n
}

// width counts fewer instructions for an expression that begins with ^. A search is then in only
// one copy of a repeated character for each place at which the repetition may have begun.
func width(re *syntax.Regexp) (n int64) {
	if re.Op != syntax.OpConcat || re.Sub[0].Op != syntax.OpBeginText {
		return instructions(re)
	}
	places := int64(1)
	for _, sub := range re.Sub {
		for ; sub.Op == syntax.OpCapture; sub = sub.Sub[0] {
			n++
		}
		switch {
		case sub.Op == syntax.OpRepeat && sub.Max >= 0 && isCharacter(sub.Sub[0]):
			n += min(2*places, instructions(sub))
			places += int64(sub.Max - sub.Min)
		case len(sub.Sub) == 0: // it has a fixed length
			n += instructions(sub)
		default:
			n, places = n+instructions(sub), MaxSteps
		}
	}
	return n
}

func isCharacter(re *syntax.Regexp) bool {
	return re.Op == syntax.OpCharClass || re.Op == syntax.OpAnyChar ||
		re.Op == syntax.OpAnyCharNotNL || re.Op == syntax.OpLiteral && len(re.Rune) == 1
}

// Search counts that an expression of a width searches so many characters.
func (b *Budget) Search(characters, size int) { b.SpendProduct(characters+1, size+4, 4) }

// ParsePattern counts that a regular expression is read. Classes beyond ASCII have long tables.
func (b *Budget) ParsePattern(s string) {
	perByte := 20
	if strings.Contains(s, `\p`) || strings.Contains(s, `\P`) || strings.Contains(s, `\x{`) ||
		utf8.RuneCountInString(s) < len(s) && strings.Contains(s, "(?") {
		perByte = 20_000
	}
	b.SpendProduct(len(s), perByte, 1)
}
