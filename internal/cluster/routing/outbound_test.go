package routing

import (
	"errors"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

func TestANewOwnerGetsWhatTheOldOneHasNotAcknowledged(t *testing.T) {
	n, done := linkedNode(3, Options{}), 0
	for _, p := range parcels(3) {
		n.Send(p, func(error) { done++ })
	}
	receive(t, n, 2, replyFrame(1, new(store.ShardSet), true))
	receive(t, n, 3, feedFrame(0, 1, "#"))
	if again := len(takeSent(n, 3, frameBacklog)); done != 1 || again != 2 {
		t.Fatalf("%d messages are acknowledged, and %d sent again", done, again)
	}
	// The replies of both owners count, but each message only once.
	receive(t, n, 2, replyFrame(2, new(store.ShardSet), true))
	receive(t, n, 3, replyFrame(4, new(store.ShardSet), true))
	if done != 2 {
		t.Errorf("%d messages are acknowledged", done)
	}
}

func TestARefusedMessageIsSentAgainBeforeLaterOnes(t *testing.T) {
	n, all := sender(), parcels(2)
	n.Send(all[0], nil)
	takeSent(n, 2, frameParcel)
	receive(t, n, 2, replyFrame(1, &all[0].Shards, true))
	n.Send(all[1], nil)
	if len(takeSent(n, 2, frameParcel)) != 0 {
		t.Fatal("a message follows one that was refused")
	}
	n.outbound.locked(n.outbound.retry)
	first, second := n.outbound.inflight[2], n.outbound.inflight[3]
	if first.transfer.parcel != all[0] || !first.restarted.Has(0) ||
		second.transfer.parcel != all[1] {
		t.Errorf("the retry has sent %+v and %+v", first, second)
	}
}

func TestAPublisherGetsAnErrorAtItsDeadline(t *testing.T) {
	n := linkedNode(2, Options{Timeout: time.Hour})
	var got error
	n.Send(parcels(1)[0], func(err error) { got = err })
	for wait, want := range []error{nil, errTimeout} {
		n.outbound.locked(func() {
			n.outbound.expire(time.Now().Add(time.Duration(wait) * time.Hour))
		})
		if !errors.Is(got, want) {
			t.Errorf("after %d hours: got %v, want %v", wait, got, want)
		}
	}
	if left := n.outbound.shardStreams[0].transfers; len(left) != 0 {
		t.Errorf("%d transfers are left", len(left))
	}
}

func TestAQuestionWaitsOnlyForEarlierRetainedMessages(t *testing.T) {
	n := linkedNode(2, Options{Timeout: time.Hour})
	end := n.Retaining()
	receive(t, n, 2, numberFrame(frameSubscribeBarrier, 1))
	defer n.Retaining()()
	if len(takeSent(n, 2, frameBarrierAck)) != 0 {
		t.Error("the question is answered before the message is retained")
	}
	end()
	if len(takeSent(n, 2, frameBarrierAck)) != 1 {
		t.Error("the question waits for a later message")
	}
}

func TestAShardAcceptsNothingUntilASeriesBegins(t *testing.T) {
	n, shard := sender(), store.ShardSet{1}
	for i, c := range []struct {
		fresh    store.ShardSet
		refuses  bool
		accepted bool
	}{
		{},
		{fresh: shard, accepted: true},
		{accepted: true, refuses: true},
		{},
		{fresh: shard, accepted: true},
	} {
		a := &arrival{in: n.inbound, from: 2, delivery: broker.Arrival{Shards: shard}}
		n.inbound.locked(func() { a.dropRefusedAndRepeated(&c.fresh) })
		if a.delivery.Shards.Has(0) != c.accepted || a.missing.Has(0) == c.accepted {
			t.Errorf("message %d: accepted by %v, missing %v", i, a.delivery.Shards, a.missing)
		}
		if c.refuses {
			a.refuse(&shard)
		}
	}
}

func TestANodeThatStopsFailsWhatHasNotArrived(t *testing.T) {
	n, all := sender(), parcels(2)
	var got []error
	done := func(err error) { got = append(got, err) }
	n.Send(all[0], done)
	n.Close()
	n.Send(all[1], done)
	if len(got) != 2 || !errors.Is(got[0], errClosed) || !errors.Is(got[1], errClosed) {
		t.Errorf("got %v", got)
	}
}
