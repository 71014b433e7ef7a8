package routing

import (
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestANodeIsBusyBeforeItsBatchOfFramesEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := sender()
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
	synctest.Test(t, func(t *testing.T) {
		// Each is the node 2 for the other one.
		slow, other := sender(), sender()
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
			if got := other.pulse.RoundTrips()[2].IsBusy; got != isBusy {
				t.Errorf("busy is %t, want %t", got, isBusy)
			}
			if len(takeSent(other, 2, framePong)) != 1 {
				t.Error("the ping has no answer")
			}
		}
	})
}

func TestTheFramesOfAReplacedLinkDoNotDelayTheNextOne(t *testing.T) {
	n := linkedNode(2, Options{IsReplaced: func(uint64) bool { return true }})
	err := n.Receive(2, []byte{frameOwned, 7}, numberFrame(frameBarrier, 1))
	if !errors.Is(err, net.ErrClosed) {
		t.Errorf("got %v, want the end of the link", err)
	}
	if len(takeSent(n, 2, frameBarrierAck)) > 0 {
		t.Error("a barrier is acknowledged without the frame before it")
	}
}
