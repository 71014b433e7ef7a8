package value

import (
	"regexp/syntax"
	"strings"
	"unicode/utf8"
)

// PatternSize returns about how many instructions a regular expression has, without compiling it.
// A search may run all of them for each character. The size is 0 if the text is no expression.
func PatternSize(s string) int {
	re, err := syntax.Parse(s, syntax.Perl)
	if err != nil {
		return 0
	}
	// each instruction that runs carries the places of all groups
	return int(min(instructions(re)*int64(1+re.MaxCap()/32), MaxSteps))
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

// Search counts that an expression of a size searches so many characters.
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
