package api

import (
	"slices"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/observe/timeline"
)

func TestTwoDevicesNeedEvidence(t *testing.T) {
	for _, c := range []struct {
		hosts string
		apart time.Duration
		want  bool
	}{
		{"aaaa", time.Minute, false},
		{"abcd", time.Minute, false},
		{"ab", time.Second, false},
		{"aba", time.Minute, true},
		{"aaa", time.Second, true},
	} {
		var all []timeline.Event
		for i, host := range c.hosts {
			at := time.Now().Add(-time.Duration(i) * c.apart)
			all = append(all, timeline.Event{Address: string(host) + ":1", Time: at})
		}
		if sharesID(all) != c.want {
			t.Errorf("%+v", c)
		}
	}
}

func TestRestartsOfTheBrokerMakeNoClientFlap(t *testing.T) {
	t.Parallel()
	connects := slices.Repeat([]timeline.Event{{Client: "sensor"}}, flapping)
	for cause, want := range map[string]bool{
		"shutdown": false, "crash": false, "disconnect": false, "closed": true,
	} {
		disconnects := eventGroups{{client: "sensor", cause: cause}: connects[1:]}
		got := keepsReconnecting(eventGroup{client: "sensor"}, len(connects), disconnects)
		if got != want {
			t.Errorf("after disconnects with the cause %s, it is %t, want %t", cause, got, want)
		}
	}
}

func TestWhatIsAboutATenantIsNoError(t *testing.T) {
	t.Parallel()
	all := []Finding{
		{Kind: "dropped", Severity: SeverityError, Tenant: "acme"},
		{Kind: "dropped", Severity: SeverityError},
	}
	rank(all)
	if all[0].Severity != SeverityError || all[1].Severity != SeverityWarning {
		t.Errorf("the findings are %+v", all)
	}
}
