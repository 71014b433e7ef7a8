package lang

import (
	"maps"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/flow/lang/syntax"
)

// separators has, for the names of a statement, which of / and . are meant as separators in their
// values. It has only names whose values are made of the topic and of texts that the author has
// written, such as a format for dates: any other part could bring separators of its own. Variables
// have their @.
type separators map[string]string

const allSeparators = "/."

// separatorsOf returns the separators for the templates of a statement, whose text may be empty.
func separatorsOf(text string, profile Profile) separators {
	all := separators{}
	if profile.Dialect() == EMQX { // otherwise it is a field of the payload
		all["topic"] = allSeparators
	}
	s, err := syntax.Parse(text, profile)
	if err != nil {
		return all
	}
	for _, v := range s.Set {
		all.set("@"+v.Name, v.Expr)
	}
	for _, item := range append(s.Foreach, s.Items...) {
		if _, spread := item.Expr.(*syntax.Spread); spread && profile.Dialect() == EMQX {
			// its members replace those before it
			maps.DeleteFunc(all, func(name, _ string) bool { return !strings.HasPrefix(name, "@") })
		}
		if len(item.Alias) == 1 && profile.Dialect() == EMQX {
			all.set(item.Alias[0], item.Expr)
		}
	}
	return all
}

func (s separators) set(name string, x syntax.Expr) {
	if found, known := s.in(x); known {
		s[name] = found
	} else {
		delete(s, name)
	}
}

// in returns the separators of some expressions together. There are none unless all their parts are
// known.
func (s separators) in(all ...syntax.Expr) (found string, known bool) {
	for _, x := range all {
		more, known := "", x == nil
		switch x := x.(type) {
		case *syntax.Literal:
			more, known = x.Value.Text(), true
		case *syntax.Name:
			more, known = s[x.Name]
		case *syntax.Variable:
			more, known = s["@"+x.Name]
		case *syntax.Binary:
			more, known = s.in(x.Left, x.Right)
		case *syntax.Case:
			more, known = s.in(append([]syntax.Expr{x.Else}, x.Then...)...)
		case *syntax.Call:
			more, known = s.inCall(strings.ToLower(x.Name), x.Args)
		}
		if !known {
			return "", false
		}
		for _, c := range allSeparators {
			if strings.ContainsRune(more, c) && !strings.ContainsRune(found, c) {
				found += string(c)
			}
		}
	}
	return found, true
}

func (s separators) inCall(name string, args []syntax.Expr) (found string, known bool) {
	computed := func(x syntax.Expr) bool {
		_, literal := x.(*syntax.Literal)
		return !literal
	}
	switch {
	case name == "topic" && len(args) == 0:
		return allSeparators, true
	case name == "topic":
		return "", true
	case name == "format_date" && len(args) > 2:
		return s.in(args[2])
	case name == "parse_time" && len(args) > 0:
		return s.in(args[0])
	case name == "concat", slices.ContainsFunc(args, computed):
		return s.in(args...)
	}
	return "", false // it may read the message, as clientid() does
}
