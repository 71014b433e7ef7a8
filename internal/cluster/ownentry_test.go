package cluster

import (
	"testing"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
)

func TestAnEntryKeepsItsDrainAndIfAskedItsPlacement(t *testing.T) {
	t.Parallel()
	own := &ownEntry{address: "new:1"}
	own.replicas.Store(5)
	own.zone.Store("z")
	listed := replica.Member{ID: 1, Address: "old:1", Leaving: true, Over: time.Minute}
	for _, c := range []struct {
		keepsPlacement bool
		replicas       int
		zone           string
	}{{true, 0, ""}, {false, 5, "z"}} {
		m := own.updated(listed, c.keepsPlacement)
		if m.Address != "new:1" || !m.Leaving || m.Over != time.Minute ||
			m.Replicas != c.replicas || m.Zone != c.zone {
			t.Errorf("%+v: %+v", c, m)
		}
	}
}
