//go:build e2e

package compat

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// facts describe a part of a version's surface, by subject. A subject that belongs to another one
// extends its name after a dot or a space: "broker.Options.Store", "listener default".
type facts map[string]fact

// fact is what holds for one subject. Its rule says how a later version may differ.
type fact struct {
	Rule    rule
	Value   string   `json:",omitempty"`
	Members []string `json:",omitempty"`
}

type rule int

const (
	fixed     rule = iota // Value stays
	mayRise               // Value is a number, or else it stays
	mayFall               // the same in the other direction
	mayGrow               // no member is lost; without members, everything is a member
	mayShrink             // no member is added
)

// has records that a subject exists.
func (f facts) has(subject string) { f[subject] = fact{} }

// is records a value.
func (f facts) is(subject string, r rule, value any) {
	f[subject] = fact{Rule: r, Value: fmt.Sprint(value)}
}

// set records the members of a set.
func (f facts) set(subject string, r rule, members []string) {
	f[subject] = fact{Rule: r, Members: slices.Sorted(slices.Values(members))}
}

// isGone is the change of a subject that a later version lacks.
const isGone = "is gone"

// differences returns a sorted line for each fact that does not hold in a later version. What
// belongs to a subject that is gone gets no line.
func (f facts) differences(later facts) (lines []string) {
	var gone []string
	for _, subject := range slices.Sorted(maps.Keys(f)) {
		if now, ok := later[subject]; ok {
			for _, change := range f[subject].changes(now) {
				lines = append(lines, subject+": "+change)
			}
		} else if !slices.ContainsFunc(gone, func(owner string) bool {
			return strings.HasPrefix(subject, owner+".") || strings.HasPrefix(subject, owner+" ")
		}) {
			gone = append(gone, subject)
			lines = append(lines, subject+": "+isGone)
		}
	}
	return lines
}

// changes returns how a later fact breaks the rule of f.
func (f fact) changes(now fact) []string {
	switch f.Rule {
	case mayShrink:
		return missing("has gained ", now.Members, f.Members)
	case mayGrow:
		if len(now.Members) == 0 {
			return nil
		} else if len(f.Members) == 0 {
			return []string{"is limited to " + strings.Join(now.Members, ", ")}
		}
		return missing("has lost ", f.Members, now.Members)
	case mayRise, mayFall:
		a, errA := strconv.ParseFloat(f.Value, 64)
		b, errB := strconv.ParseFloat(now.Value, 64)
		wider := f.Rule == mayRise && b > a || f.Rule == mayFall && b < a
		if errA == nil && errB == nil && wider {
			return nil
		}
	case fixed:
	}
	if f.Value == now.Value {
		return nil
	}
	return []string{fmt.Sprintf("was %q, is %q", f.Value, now.Value)}
}

// missing returns the members that a set lacks, each after a prefix.
func missing(prefix string, members, set []string) (lines []string) {
	for _, m := range members {
		if !slices.Contains(set, m) {
			lines = append(lines, prefix+m)
		}
	}
	return lines
}

func TestOnlyWhatBreaksAProgramIsADifference(t *testing.T) {
	t.Parallel()
	was, now := facts{}, facts{}
	for _, subject := range []string{"a", "a.b", "a c", "ab"} {
		was.has(subject)
	}
	now.has("added")
	for name, r := range map[string]rule{"fixed": fixed, "max": mayRise, "min": mayFall} {
		for change, value := range map[string]any{
			"down": 9, "kept": 10, "text": "x", "up": "+Inf",
		} {
			was.is(name+"-"+change, r, 10)
			now.is(name+"-"+change, r, value)
		}
	}
	for name, r := range map[string]rule{"takes": mayGrow, "needs": mayShrink} {
		for change, sets := range map[string][2][]string{
			"emptied": {{"x"}, nil}, "filled": {nil, {"x"}}, "moved": {{"x", "y"}, {"z", "y"}},
		} {
			was.set(name+"-"+change, r, sets[0])
			now.set(name+"-"+change, r, sets[1])
		}
	}
	equal(t, "differences", was.differences(now), []string{
		"a: is gone",
		"ab: is gone",
		`fixed-down: was "10", is "9"`,
		`fixed-text: was "10", is "x"`,
		`fixed-up: was "10", is "+Inf"`,
		`max-down: was "10", is "9"`,
		`max-text: was "10", is "x"`,
		`min-text: was "10", is "x"`,
		`min-up: was "10", is "+Inf"`,
		"needs-filled: has gained x",
		"needs-moved: has gained z",
		"takes-filled: is limited to x",
		"takes-moved: has lost x",
	})
}
