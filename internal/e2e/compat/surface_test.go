//go:build e2e

package compat

import (
	"encoding/json"
	"regexp"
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
	// userName finds the name in a subject by which the upgrade guide can announce a change of it.
	// It is nil if the subjects are no names.
	userName *regexp.Regexp
	// newestOnly is set if only the newest release is compared.
	newestOnly bool
}

var surfaces = []surface{
	{name: "script", describe: describeScripts},
	{name: "example", describe: describeExamples, newestOnly: true},
	{
		name: "go", describe: describeAPI, newestOnly: true,
		userName: regexp.MustCompile(`\w+\.\w+$`),
	},
	{name: "command", describe: describeCommands, userName: regexp.MustCompile(`.+`)},
	{name: "option", describe: describeOptions, userName: regexp.MustCompile(`\S+`)},
	{
		// The names are those of metrics, routes with and without a method, and topics.
		name: "served", describe: describeServed,
		userName: regexp.MustCompile(`unio_\w+|^[A-Z]+ /\S+|^\$SYS/.+|/[^ .]+|list[A-Z]\w+`),
	},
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

func TestProgramsForAReleaseKeepWorking(t *testing.T) {
	forEachOf(t, selectedSince(firstRolling), func(t *testing.T, old *version) {
		announced := announcedTo(t, old)
		for _, s := range surfaces {
			if s.newestOnly && old.name != releases[len(releases)-1] {
				continue
			}
			t.Run(s.name, func(t *testing.T) {
				t.Parallel()
				found := s.facts(t, old, old).differences(s.facts(t, current(), old))
				found = slices.DeleteFunc(found, func(difference string) bool {
					return announced.excuses(s, difference)
				})
				if len(found) > 0 {
					t.Errorf("this checkout breaks programs for %s:\n%s\nA name may go, and a "+
						"default may change, if users gain by it and the first \"From\" section "+
						"of %s names it as code.",
						old.name, strings.Join(found, "\n"), upgradeGuide)
				}
			})
		}
	})
}
