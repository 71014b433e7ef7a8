// Package syntax reads the statements of flows: SQL over messages, as AWS IoT and EMQX know it. It
// turns a text into a tree, and says where a text is wrong and what was expected there.
//
// Both dialects share one grammar. They differ in what double quotes are, and in whether an array
// has an index in brackets. What names mean is not decided here.
package syntax

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// Profile says whose rules a statement follows.
type Profile uint8

// The profiles.
const (
	// Unio is the default. It has the dialect of EMQX, and differs from it in the results for
	// numbers in texts, in templates and in the reasons of events.
	Unio Profile = iota
	EMQX
	AWS
)

// String returns the name of the profile. That of the default is empty.
func (p Profile) String() string { return [...]string{"", "emqx", "aws"}[p] }

// Dialect returns the profile whose syntax, names and functions p has: EMQX or AWS.
func (p Profile) Dialect() Profile { return max(p, EMQX) }

// ParseProfile returns the profile with a name. The empty name is that of the default.
func ParseProfile(name string) (Profile, error) {
	switch name {
	case "":
		return Unio, nil
	case "emqx":
		return EMQX, nil
	case "aws":
		return AWS, nil
	default:
		return 0, fmt.Errorf("expected the profile emqx or aws, not %q", name)
	}
}

// Error is a mistake in a statement.
type Error struct {
	Line, Column int // from 1; the column counts characters
	Msg          string
}

// Error returns "line 1, column 8: what was expected".
func (e *Error) Error() string {
	return fmt.Sprintf("line %d, column %d: %s", e.Line, e.Column, e.Msg)
}

// ErrorAt returns a mistake at a position in text, which is counted in bytes.
func ErrorAt(text string, at int, format string, args ...any) *Error {
	before := text[:min(at, len(text))]
	line := strings.LastIndexByte(before, '\n') + 1
	return &Error{
		Line:   strings.Count(before, "\n") + 1,
		Column: utf8.RuneCountInString(before[line:]) + 1,
		Msg:    fmt.Sprintf(format, args...),
	}
}
