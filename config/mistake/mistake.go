// Package mistake holds the messages about files that an operator writes. A mistake stops the
// broker from using the file, a warning does not. Each message names its file and line, and says
// what was expected or what happens instead.
//
// The package imports nothing of this module. So every package that reads a file can report
// mistakes
// without importing the configuration. Package config has the same types under its own names.
package mistake

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Error is one mistake in a file.
type Error struct {
	// File is the file's name as it was given, or as found in include_dir.
	File string
	// Line counts from 1; 0 if the mistake concerns the file as a whole.
	Line int
	// Option is the option's name as the file spells it; empty if there is none.
	Option string
	// Msg says what was expected.
	Msg string
	// TLS says that the mistake is in the settings of TLS. Mosquitto finds such a mistake late,
	// when it
	// begins to listen, and ends with another exit status.
	TLS bool
}

// Error returns "FILE:LINE: OPTION: what was expected".
func (e *Error) Error() string { return position(e.File, e.Line, e.Option) + e.Msg }

// Errors are all mistakes in a configuration or in a file that it names, in the order in which they
// were found. It is never returned empty.
type Errors []*Error

// Error returns one line per mistake.
func (e Errors) Error() string {
	lines := make([]string, len(e))
	for i, err := range e {
		lines[i] = err.Error()
	}
	return strings.Join(lines, "\n")
}

// Unwrap returns the mistakes, for errors.As.
func (e Errors) Unwrap() []error {
	errs := make([]error, len(e))
	for i, err := range e {
		errs[i] = err
	}
	return errs
}

// Add returns e with the mistakes of another file, without repeating any. If err is not an Errors,
// or
// if a mistake concerns the other file as a whole, then the mistake gets the position given by
// file,
// line and option, unless file is empty. That is the line of the configuration that names the other
// file.
func (e Errors) Add(err error, file string, line int, option string) Errors {
	if err == nil {
		return e
	}
	var mistakes Errors
	if !errors.As(err, &mistakes) {
		mistakes = Errors{{Msg: err.Error()}}
	}
	for _, m := range mistakes {
		if m.Line == 0 && file != "" {
			m = &Error{File: file, Line: line, Option: option, Msg: m.Msg}
		}
		if !slices.ContainsFunc(e, func(old *Error) bool { return *old == *m }) {
			e = append(e, m)
		}
	}
	return e
}

// Full reports whether there are so many mistakes that the rest of a file is not worth reading.
// It then adds a last mistake that says so, for the line at which reading stops.
func (e *Errors) Full(file string, line int) bool {
	const most, stop = 100, "too many errors; the rest is not checked"
	if len(*e) < most {
		return false
	}
	if (*e)[len(*e)-1].Msg != stop {
		*e = append(*e, &Error{File: file, Line: line, Msg: stop})
	}
	return true
}

// Sort sorts the mistakes of each file by line. The order of the files does not change.
func (e Errors) Sort() {
	first := map[string]int{}
	for i, err := range e {
		if _, ok := first[err.File]; !ok {
			first[err.File] = i
		}
	}
	slices.SortStableFunc(e, func(a, b *Error) int {
		return cmp.Or(cmp.Compare(first[a.File], first[b.File]), cmp.Compare(a.Line, b.Line))
	})
}

// Warning is something that a file asks for and that Unio does not do, or does in a way that may
// surprise the operator. Its fields are those of [Error].
type Warning struct {
	File   string
	Line   int
	Option string
	Msg    string
}

// String returns "FILE:LINE: OPTION: what happens instead".
func (w Warning) String() string { return position(w.File, w.Line, w.Option) + w.Msg }

// position returns the part of a message before its text, with the space at its end.
func position(file string, line int, option string) string {
	var s string
	if line > 0 {
		s = fmt.Sprintf("%s:%d: ", file, line)
	} else if file != "" {
		s = file + ": "
	}
	if option != "" {
		s += option + ": "
	}
	return s
}
