package bridge

import (
	"testing"
	"time"
)

func TestABridgeThatIsBehindHasItsRateAndTheTimeLeft(t *testing.T) {
	t.Parallel()
	var w backlogWatch
	now, s := time.Now(), Status{Queue: 200_000}
	for _, phase := range []struct {
		state         State
		age           time.Duration
		seconds       int
		sent, arrived int // in each second
		want          string
	}{
		{Connected, 5 * time.Minute, 10, 10, 10, ""},
		{Waiting, 48 * time.Hour, 61, 0, 0, ""},
		{Connected, 48 * time.Hour, 3, 96, 0, "it is 2 days behind"},
		{
			Connected, 48 * time.Hour, 3, 96, 0,
			"it is 2 days behind: it sends 96 messages a second, and catches up in about 35 minutes",
		},
		{
			Connected, time.Hour, 61, 100, 90,
			"it is 60 minutes behind: it sends 100 messages a second, and catches up in about " +
				"6 hours",
		},
		{ // A short outage lowers the rate.
			Waiting, time.Hour, 30, 0, 90,
			"it is 60 minutes behind: it sends 50 messages a second, which is too few to catch up",
		},
		{Blocked, time.Hour, 61, 0, 0, "it is 60 minutes behind, and sends nothing at present"},
		{Connected, time.Second, 1, 100, 0, ""},
		{Idle, time.Hour, 61, 0, 0, ""},
	} {
		var found *Backlog
		s.State, s.Age = phase.state, phase.age.Seconds()
		for range phase.seconds {
			now = now.Add(time.Second)
			s.MessagesOut += int64(phase.sent)
			s.Queue += phase.arrived - phase.sent
			found = w.note(now, &s)
		}
		got := ""
		if found != nil {
			got = found.Text
		}
		if got != phase.want {
			t.Errorf("got %q, want %q", got, phase.want)
		}
	}
}
