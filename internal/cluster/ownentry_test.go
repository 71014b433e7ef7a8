package cluster

import (
	"testing"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/clusterlevel"
)

func TestAnEntryKeepsItsDrainAndHasOnlyWhatTheLevelKnows(t *testing.T) {
	t.Parallel()
	own := &ownEntry{address: "new:1"}
	own.replicas.Store(5)
	own.zone.Store("z")
	listed := replica.Member{ID: 1, Address: "old:1", Leaving: true, Over: time.Minute}
	for _, c := range []struct {
		level, replicas int
		zone            string
	}{{1, 0, ""}, {clusterlevel.Reports, 5, ""}, {clusterlevel.Zones, 5, "z"}} {
		m := own.updated(listed, c.level)
		if m.Address != "new:1" || !m.Leaving || m.Over != time.Minute ||
			m.Replicas != c.replicas || m.Zone != c.zone {
			t.Errorf("level %d: %+v", c.level, m)
		}
	}
}
