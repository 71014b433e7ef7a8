//go:build e2e

package compat

import (
	_ "embed"
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

// A surface is one way in which programs use Unio.
type surface struct {
	name string
	// describe returns the facts of v, as a user of the release base sees them. known are those of
	// base itself, or nil if v is base.
	describe func(t *testing.T, v, base *version, known facts) facts
}

var surfaces = []surface{
	{"script", describeScripts},
	{"example", describeExamples},
	{"go", describeAPI},
	{"command", describeCommands},
	{"option", describeOptions},
	{"served", describeServed},
}

func (s surface) facts(t *testing.T, v, base *version) facts {
	t.Helper()
	var known facts
	if v != base {
		known = s.facts(t, base, base)
	}
	return decode[facts](t, v.derive(t, s.name+"-for-"+base.name, func() string {
		f := s.describe(t, v, base, known)
		if len(f) == 0 {
			t.Fatalf("%s has no facts of the kind %q", v.name, s.name)
		}
		text, err := json.Marshal(f)
		must(t, err)
		return string(text)
	}))[0]
}

// differences returns what a user of the release old cannot rely on in a later version, as lines of
// accepted.txt.
func (s surface) differences(t *testing.T, old, later *version) []string {
	t.Helper()
	lines := s.facts(t, old, old).differences(s.facts(t, later, old))
	for i := range lines {
		lines[i] = s.name + " " + lines[i]
	}
	return lines
}

//go:embed accepted.txt
var acceptedFile string

// accepted returns the lines of accepted.txt for this surface.
func (s surface) accepted() []string {
	return slices.DeleteFunc(entries(acceptedFile), func(line string) bool {
		return !strings.HasPrefix(line, s.name+" ")
	})
}

func TestProgramsForAReleaseKeepWorking(t *testing.T) {
	forEachRelease(t, func(t *testing.T, old *version) {
		for _, s := range surfaces {
			t.Run(s.name, func(t *testing.T) {
				t.Parallel()
				var accepted []string
				if old.name == first {
					accepted = s.accepted()
				}
				found := s.differences(t, old, current())
				report(t, "this checkout breaks programs for "+old.name,
					missing("", found, accepted))
				report(t, "these lines of accepted.txt do not occur", missing("", accepted, found))
			})
		}
	})
}

// A difference is accepted only if undoing it would break the second release. So the list cannot
// grow.
func TestAcceptedDifferencesCameWithTheSecondRelease(t *testing.T) {
	skipIfNewestOnly(t)
	t.Parallel()
	var released []string
	for _, s := range surfaces {
		if len(s.accepted()) > 0 {
			released = append(released, s.differences(t, release(t, first), release(t, second))...)
		}
	}
	// What the second release lacks may have come back in another form.
	added := missing("", entries(acceptedFile), released)
	added = slices.DeleteFunc(added, func(line string) bool {
		subject, _, _ := strings.Cut(line, ": ")
		return slices.Contains(released, subject+": is gone")
	})
	report(t, "accepted.txt must not grow, and "+second+" does not have these differences",
		added)
}

// report fails the test if there are lines.
func report(t *testing.T, heading string, lines []string) {
	t.Helper()
	if len(lines) > 0 {
		t.Errorf("%s:\n%s", heading, strings.Join(lines, "\n"))
	}
}
