package flowfile

import (
	"strings"
	"testing"
)

func TestMistakesInAModeHaveTheirLines(t *testing.T) {
	t.Parallel()
	const start = "[flow.f]\nsql = \"SELECT * FROM 'a'\"\n"
	for _, c := range []struct{ keys, want string }{
		{
			"window = '1m'\nsilence = '1m'",
			"f:4: silence: expected one mode, not window and silence",
		},
		{"changes = true\nwindow = '1m'", "f:4: window: expected one mode"},
		{"window = '999ms'", "f:3: window: expected a period from 1 second"},
		{"throttle = '32d'", "f:3: throttle: expected a period"},
		{"silence = 60", "f:3: silence: expected a period"},
		{"window = ''", "f:3: window: expected a period"},
		{"silence = '1m'\nforget = 'never'", "f:4: forget: expected a period"},
		{"window = '1m'\nforget = '1d'", "f:4: forget: expected it only together with silence"},
		{"deadband = 1", "f:3: deadband: expected it only together with changes"},
		{"changes = true\ndeadband = -1", "f:4: deadband: expected a number from 0"},
		{"changes = true\ndeadband = nan", "f:4: deadband: expected a number from 0"},
		{"changes = true\nmax_keys = 0", "f:4: max_keys: expected a number from 1"},
		{"key = 'clientid'", "f:3: key: expected it only together with"},
		{"changes = true\nkey = 'payload.a +'", "f:4: key: column"},
		{"changes = 'yes'", "f:3: flow.f.changes:"},
		{"[[case]]\nwant = []\nuntil = '1m'", "until: expected it only for a flow with a mode"},
		{
			"[[case]]\nwant = []\nmessages = [{at = '2s'}, {at = '1s'}]",
			"f:5: at of message 2: expected",
		},
		{"[[case]]\nwant = []\nmessages = [{when = '2s'}]", "this is not known here"},
	} {
		_, err := Parse("f", []byte(start+c.keys), nil)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: got %v, want %s", c.keys, err, c.want)
		}
	}
}

func TestAWindowRefusesItsOwnFieldNames(t *testing.T) {
	t.Parallel()
	for field, isRefused := range map[string]bool{
		"count": true, "start": true, "count.inner": true, "key": false, "inner.count": false,
	} {
		text := "[flow.f]\nsql = \"SELECT payload.v AS " + field + " FROM 'a'\"\nwindow = '1m'"
		_, err := Parse("f", []byte(text), nil)
		got := err != nil && strings.Contains(err.Error(), "f:2: sql: a window has its own field")
		if got != isRefused {
			t.Errorf("%s: the error is %v", field, err)
		}
	}
}
