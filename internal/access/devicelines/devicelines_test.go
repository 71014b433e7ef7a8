package devicelines_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/uniomq/unio/internal/access/devicelines"
)

func TestRemovingADeviceRestoresTheConsolesRules(t *testing.T) {
	t.Parallel()
	for _, rules := range []string{"", "default allow\n", "default allow  # my device a\r\n"} {
		with := devicelines.Confine(rules, "a", []string{"a/#", `x  # device b"`})
		with = devicelines.Confine(with, "ab", []string{"ab/#"})
		names := slices.Sorted(maps.Keys(devicelines.Names(with)))
		if !slices.Equal(names, []string{"a", "ab"}) {
			t.Errorf("%q has %q", with, names)
		}
		if got := devicelines.Remove(devicelines.Remove(with, "a"), "ab"); got != rules {
			t.Errorf("got %q, want %q", got, rules)
		}
	}
}

func TestRemovingADeviceFromAnACLFileGivesNobodyItsLines(t *testing.T) {
	t.Parallel()
	lines := devicelines.AllowingInACL("a", []string{"a/#"}, nil)
	for _, c := range []struct{ before, addedLater, want string }{
		{"", "", ""},
		{"user joe\r\ntopic x", "", "user joe\r\ntopic x\r\n"},
		{"user a\ntopic own\n", "", "user a\ntopic own\n"},
		{
			"user joe\n", "# more\ntopic #\npattern %u/#\nuser ann\ntopic y\n",
			"user joe\n# more\npattern %u/#\nuser ann\ntopic y\n",
		},
	} {
		with := devicelines.Append(c.before, lines) + c.addedLater
		if got := devicelines.RemoveFromACL(with, "a"); got != c.want {
			t.Errorf("%q: got %q", with, got)
		}
	}
}
