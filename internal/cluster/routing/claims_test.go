package routing

import (
	"testing"
	"time"

	"github.com/uniomq/unio/store"
)

// ownerOfClient returns a node that owns the shard of the client "dev", and has links to two more.
func ownerOfClient() *Node {
	n := linkedNode(3, Options{})
	n.Gained(store.ShardOf("dev"), 1)
	return n
}

func TestALaterClaimEvictsTheEarlierConnection(t *testing.T) {
	n := ownerOfClient()
	receive(t, n, 2, claimFrame(frameClaim, "dev", 5, true))
	if len(takeSent(n, 2, frameGrant)) != 1 {
		t.Error("the first claim is not granted")
	}
	receive(t, n, 3, claimFrame(frameClaim, "dev", 6, true))
	if len(takeSent(n, 3, frameGrant)) != 1 || len(takeSent(n, 2, frameEvict)) != 1 {
		t.Error("the second claim has not replaced the first")
	}
	receive(t, n, 2, claimFrame(frameRelease, "dev", 5, false))
	if h := n.claims.holders.get("dev"); h.node != 3 {
		t.Errorf("after a late release, the holder is %+v", h)
	}
}

func TestAClaimThatWasDelayedEvictsNoLaterConnection(t *testing.T) {
	n := ownerOfClient()
	receive(t, n, 2, claimFrame(frameConnected, "dev", 10*clockError, false))
	receive(t, n, 3, claimFrame(frameClaim, "dev", 5, false))
	if len(takeSent(n, 2, frameEvict)) != 0 || len(takeSent(n, 3, frameEvict)) != 1 {
		t.Error("the earlier connection has won")
	}
}

func TestANewOwnerLearnsTheClientsOfThisNode(t *testing.T) {
	n := linkedNode(3, Options{})
	var c *localClaim
	n.claims.locked(func() { c, _ = n.claims.begin("dev", 5, false) })
	receive(t, n, 2, claimFrame(frameGrant, "dev", c.number, false))
	receive(t, n, 3, feedFrame(store.ShardOf("dev"), 1))
	if len(takeSent(n, 3, frameConnected)) != 1 || !n.Holds("dev", c.number) {
		t.Error("the claim is not repeated")
	}
}

func TestTheGrantOfAnEarlierOwnerDoesNotCount(t *testing.T) {
	n := linkedNode(3, Options{})
	var c *localClaim
	n.claims.locked(func() { c, _ = n.claims.begin("dev", 5, false) })
	receive(t, n, 3, feedFrame(store.ShardOf("dev"), 1))
	receive(t, n, 2, claimFrame(frameGrant, "dev", c.number, false))
	if c.isGranted {
		t.Error("the earlier owner has granted the claim")
	}
	receive(t, n, 3, claimFrame(frameGrant, "dev", c.number, false))
	if !c.isGranted {
		t.Error("the owner has not granted the claim")
	}
}

func TestANodeThatKnowsOfALaterOwnerGrantsNoClaim(t *testing.T) {
	n := ownerOfClient()
	h := holder{node: 2, number: 5, pending: true}
	n.claims.locked(func() { n.claims.setHolder("dev", h) })
	receive(t, n, 3, feedFrame(store.ShardOf("dev"), 2))
	n.claims.locked(func() { n.claims.grant("dev", h) })
	if len(takeSent(n, 2, frameGrant)) != 0 {
		t.Error("the claim is granted")
	}
}

func TestAClaimIsPatientOnlyWhileTheNodeServes(t *testing.T) {
	for _, c := range []struct {
		name            string
		members         int
		serves, quorate bool
		want            time.Duration
	}{
		{"serving", 2, true, true, 8 * time.Second},
		{"stalled", 2, false, true, 3 * time.Second},
		{"without quorum", 2, true, false, 3 * time.Second},
		{"stalled and alone", 1, false, true, 0},
	} {
		n := linkedNode(c.members, Options{})
		if !c.quorate {
			n.Down(2)
		}
		n.coordinator.locked(func() { n.coordinator.tick(time.Now(), c.serves) })
		if got := n.view.claimTimeout(); got != c.want {
			t.Errorf("%s: a claim waits for %v", c.name, got)
		}
	}
}
