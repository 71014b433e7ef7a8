package iot

import (
	"math"
	"strings"
	"unicode/utf8"
)

// A Glob is text with wildcards. They are bytes that UTF-8 does not have, so any text can be
// appended as a literal.
type Glob string

const (
	anyText = "\xff"
	anyRune = "\xfe"
)

var wildcards = strings.NewReplacer("*", anyText, "?", anyRune)

// NewGlob returns a pattern in which * is any text, and ? one character.
func NewGlob(pattern string) Glob { return Glob(wildcards.Replace(pattern)) }

// Matches reports whether a pattern matches the whole text.
func Matches[S string | []byte](g Glob, text S) bool {
	steps := math.MaxInt
	return MatchesWithin(g, text, &steps)
}

// MatchesWithin is Matches that subtracts its work from steps. If they become negative, it stops,
// and its result has no meaning.
func MatchesWithin[S string | []byte](g Glob, text S, steps *int) bool {
	p, t, star, resume := 0, 0, -1, 0
	next := func(i int) int {
		for i++; i < len(text) && !utf8.RuneStart(text[i]); {
			i++
		}
		return i
	}
	for t < len(text) {
		switch {
		case p < len(g) && g[p] == anyText[0]:
			if p++; p == len(g) {
				return true
			}
			star, resume = p, t
		case p < len(g) && g[p] == anyRune[0]:
			p, t = p+1, next(t)
		case p < len(g) && g[p] == text[t]:
			p, t = p+1, t+1
		case star < 0:
			return false
		default: // the last * takes one more character
			*steps -= 1 + p - star
			if *steps < 0 {
				return false
			}
			resume = next(resume)
			p, t = star, resume
		}
	}
	return strings.Count(string(g[p:]), anyText) == len(g)-p
}
