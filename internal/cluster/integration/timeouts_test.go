package integration_test

import (
	"time"

	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// The tests shorten the times that machines wait in any case, and lengthen those after which a
// machine gives up, so that an overloaded computer changes no result. Raft keeps its tick: with a
// shorter one, leaders would be replaced whenever the process has to wait for a processor.
func init() {
	t := &cluster.DefaultTimeouts
	t.Hold = 10 * time.Millisecond
	if testenv.Full {
		return // it tries the times that users have
	}
	t.Silence = time.Minute // here a link ends only when its machine closes it
	t.Grace, t.Leave = 300*time.Millisecond, 500*time.Millisecond
	t.JoinRetry, t.CareEvery = 100*time.Millisecond, 2
	t.Found, t.Watch = 0, 100*time.Millisecond
	t.Agree, t.Ask = time.Minute, 10*time.Second
}
