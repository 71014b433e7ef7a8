package replica_test

import (
	"testing"
	"testing/synctest"
	"time"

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
