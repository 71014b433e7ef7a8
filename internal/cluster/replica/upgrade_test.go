package replica_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/clusterlevel"
)

func TestBelowTheOldestLevelOnlyTheMembersChange(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ms := &machines{member: replica.Member{Level: clusterlevel.Oldest - 1}}
		ms.start(t, 1)
		ms.start(t, 2)
		<-time.After(5 * time.Second)
		first, second := ms.all[0], ms.all[1]
		// A vote in the meta group alone counts as one copy.
		if len(second.Members()) != 2 || first.Leads() != 0 || second.Copies() != 1 {
			t.Fatalf("the second node knows %d members, the first owns %d groups, and the second "+
				"has %d", len(second.Members()), first.Leads(), second.Copies())
		}
		ms.set(t, replica.Member{ID: 1, Level: clusterlevel.Oldest})
		ms.set(t, replica.Member{ID: 2, Level: clusterlevel.Oldest})
		ms.await(t, replica.Groups, 1, 2)
		ms.put(t, "k", []byte("v"))
	})
}

// Node 2 has tried a newer release, and has gone back. Then node 1 is upgraded, and restarts.
func TestARestartRepeatsNoUpgradeThatWasTakenBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const old, next = clusterlevel.Oldest, clusterlevel.Oldest + 1
		ms := &machines{disk: vfs.NewMem()}
		ms.start(t, 1)
		ms.set(t, replica.Member{ID: 2, Front: true, Level: old})
		<-time.After(time.Second) // A start replays only what follows the last change of a group.
		ms.set(t, replica.Member{ID: 2, Front: true, Level: next})
		ms.set(t, replica.Member{ID: 2, Front: true, Level: old})
		ms.set(t, replica.Member{ID: 1, Level: next})
		ms.stop(1)
		ms.boot(t, 1)
		ms.put(t, "k", []byte("v"))
		if all := ms.all[0].Members(); replica.Level(all) != old {
			t.Errorf("the level has risen: %+v", all)
		}
	})
}
