package routing

import (
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/store/wire"
)

func TestANodeIsBusyBeforeItsBatchOfFramesEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := sender(wire.Newest())
		r := receiver{parts: &n.parts, coordinator: n.coordinator, from: 2}
		// This makes the next change of the view take long.
		n.coordinator.afterUnlock(func() { <-time.After(pingEvery) })
		if err := r.receive([]byte{frameOwned, 7}); err != nil {
			t.Fatal(err)
		}
		n.pulse.locked(func() { n.pulse.tick(time.Now()) })
		if !n.pulse.RoundTrips()[2].IsBusy {
			t.Error("the node is not busy")
		}
	})
}

func TestPingsSayThatTheirSenderIsBusy(t *testing.T) {
	for _, level := range []int{clusterlevel.Numbers, wire.Newest()} {
		synctest.Test(t, func(t *testing.T) {
			// Each is the node 2 for the other one.
			slow, other := sender(level), sender(level)
			sent := slow.view.mesh.(*recorder).sent
			for _, isBusy := range []bool{true, false} {
				clear(sent)
				began := time.Now()
				<-time.After(pingEvery)
				if isBusy {
					slow.pulse.noteHandling(began)
				}
				slow.pulse.locked(func() { slow.pulse.tick(time.Now()) })
				receive(t, other, 2, sent[2][0])
				want := isBusy && level > clusterlevel.Numbers
				if got := other.pulse.RoundTrips()[2].IsBusy; got != want {
					t.Errorf("level %d: busy is %t, want %t", level, got, want)
				}
				if len(takeSent(other, 2, framePong)) != 1 {
					t.Errorf("level %d: the ping has no answer", level)
				}
			}
		})
	}
}

func TestTheFramesOfAReplacedLinkDoNotDelayTheNextOne(t *testing.T) {
	n := linkedNode(wire.Newest(), 2, Options{IsReplaced: func(uint64) bool { return true }})
	err := n.Receive(2, []byte{frameOwned, 7}, numberFrame(frameBarrier, 1))
	if !errors.Is(err, net.ErrClosed) {
		t.Errorf("got %v, want the end of the link", err)
	}
	if len(takeSent(n, 2, frameBarrierAck)) > 0 {
		t.Error("a barrier is acknowledged without the frame before it")
	}
}
