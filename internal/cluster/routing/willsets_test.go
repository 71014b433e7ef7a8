package routing

import (
	"testing"
	"time"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// withWillOfNode3 returns a node that has the will of the client "dev" of the node 3.
func withWillOfNode3(t *testing.T, members int) *Node {
	n := linkedNode(wire.Newest(), members, Options{Grace: time.Hour})
	data := encodeWill(&store.Will{Message: &store.Message{Topic: "t", ClientID: "dev"}})
	p := &part{
		origin: 3, position: 1, highest: 1, first: true, last: true,
		wills: []*will{{key: "dev", number: 1, claim: 5, data: data}},
	}
	receive(t, n, 3, p.frame())
	return n
}

// requestsAfter returns how many requests to publish wills a node sends the owner after some time.
func requestsAfter(n *Node, d time.Duration) int {
	n.wills.do(func() { n.wills.tick(time.Now().Add(d)) })
	return len(takeSent(n, 2, framePublish))
}

func TestTheWillsOfALostNodeAreRequestedAfterThreeTimesGrace(t *testing.T) {
	n := withWillOfNode3(t, 3)
	n.Down(3)
	if got := requestsAfter(n, 2*time.Hour); got != 0 {
		t.Errorf("%d requests are sent early", got)
	}
	if got := requestsAfter(n, 3*time.Hour); got != store.Shards {
		t.Errorf("%d shards get a request", got)
	}
}

func TestHalfOfTheNodesRequestNoWills(t *testing.T) {
	n := withWillOfNode3(t, 4)
	n.Down(3)
	n.Down(4)
	if got := requestsAfter(n, 4*time.Hour); got != 0 {
		t.Errorf("%d requests are sent", got)
	}
}

func TestOnlyALaterConnectionRemovesAWill(t *testing.T) {
	n := withWillOfNode3(t, 3)
	for claim, want := range []int{1, 0} {
		receive(t, n, 2, replacedFrame(uint64(5+claim), "dev"))
		if got := len(n.wills.earlier("dev", 2, 9)); got != want {
			t.Errorf("after the claim %d, %d wills are left", 5+claim, got)
		}
	}
}
