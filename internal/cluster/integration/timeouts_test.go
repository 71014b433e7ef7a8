package integration_test

import (
	"time"

	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// The tests shorten the times that nodes wait in any case, and lengthen those after which a
// node gives up, so that an overloaded computer changes no result. Raft keeps its tick: with a
// shorter one, leaders would be replaced whenever the process has to wait for a processor.
func init() {
	t := &cluster.DefaultTimeouts
	t.StartWait = 10 * time.Millisecond
	// With a minute, a link ends only when its node closes it. The race detector slows several
	// nodes in one process so much that they miss the product's second, and lose messages of QoS 0.
	t.Silence = testenv.Sample(time.Minute, t.Silence)
	if testenv.Full {
		return // it tries the times that users have
	}
	t.LeaseTicks = 600
	t.Grace, t.Leave = 300*time.Millisecond, 500*time.Millisecond
	t.JoinRetry, t.CareEvery = 100*time.Millisecond, 2
	t.Founding, t.Watch = 0, 100*time.Millisecond
	t.Agree, t.Request = time.Minute, 10*time.Second
}
