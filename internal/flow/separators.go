package flow

import (
	"strings"

	"github.com/uniomq/unio/internal/flow/syntax"
)

// separators has, for the names of a statement, which of / and . are meant as separators in their
// values: those of the topic, and those that the author has written, as in a format for dates.
// Variables have their @.
type separators map[string]string

const allSeparators = "/."

// separatorsOf returns the separators for the templates of a statement, whose text may be empty.
func separatorsOf(text string, profile Profile) separators {
	all := separators{"topic": allSeparators}
	s, err := syntax.Parse(text, profile)
	if err != nil {
		return all
	}
	for _, v := range s.Set {
		all["@"+v.Name] = all.in(v.Expr)
	}
	for _, item := range append(s.Foreach, s.Items...) {
		if len(item.Alias) == 1 && profile == EMQX {
			all[item.Alias[0]] = all.in(item.Expr)
		}
	}
	return all
}

// in returns the separators of some expressions together.
func (s separators) in(all ...syntax.Expr) (found string) {
	for _, x := range all {
		more := ""
		switch x := x.(type) {
		case *syntax.Literal:
			more = x.Value.Text()
		case *syntax.Name:
			more = s[x.Name]
		case *syntax.Variable:
			more = s["@"+x.Name]
		case *syntax.Binary:
			more = s.in(x.Left, x.Right)
		case *syntax.Case:
			more = s.in(x.Then...) + s.in(x.Else)
		case *syntax.Call:
			if more = s.in(x.Args...); strings.EqualFold(x.Name, "topic") && len(x.Args) == 0 {
				more = allSeparators
			}
		}
		for _, c := range allSeparators {
			if strings.ContainsRune(more, c) && !strings.ContainsRune(found, c) {
				found += string(c)
			}
		}
	}
	return found
}
