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
	// anyText stands for * in a Glob.
	anyText = "\xff"
	// anyRune stands for ? in a Glob.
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

// MatchesWithin is like Matches, and subtracts its work from steps. If steps becomes negative, it
// stops, and its result has no meaning.
func MatchesWithin[S string | []byte](g Glob, text S, steps *int) bool {
	patternPos := 0
	textPos := 0
	// After a mismatch, the search goes back to these positions.
	// afterStar is -1 until the pattern has had a *.
	afterStar := -1
	retryPos := 0
	nextRune := func(i int) int {
		for i++; i < len(text) && !utf8.RuneStart(text[i]); {
			i++
		}
		return i
	}
	for textPos < len(text) {
		switch {
		case patternPos < len(g) && g[patternPos] == anyText[0]:
			patternPos++
			if patternPos == len(g) {
				return true
			}
			afterStar = patternPos
			retryPos = textPos
		case patternPos < len(g) && g[patternPos] == anyRune[0]:
			patternPos++
			textPos = nextRune(textPos)
		case patternPos < len(g) && g[patternPos] == text[textPos]:
			patternPos++
			textPos++
		case afterStar < 0:
			return false
		default:
			// The last * takes one more character.
			*steps -= 1 + patternPos - afterStar
			if *steps < 0 {
				return false
			}
			retryPos = nextRune(retryPos)
			patternPos = afterStar
			textPos = retryPos
		}
	}
	return strings.Count(string(g[patternPos:]), anyText) == len(g)-patternPos
}
