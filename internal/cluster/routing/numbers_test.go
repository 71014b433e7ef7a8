package routing

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

func TestAMovingConnectionDisplacesNoLaterOne(t *testing.T) {
	n := ownerOfClient()
	begin := func(number uint64) (c *localClaim) {
		n.takeover.locked(func() { c = n.takeover.beginClaim("dev", number, true) })
		return c
	}
	if begin(6) == nil || begin(5) != nil || !n.Holds("dev", 6) {
		t.Error("the earlier connection has got the client id")
	}
}

func TestAClaimIsRefusedAfterALaterConnectionHasEnded(t *testing.T) {
	n := ownerOfClient()
	receive(t, n, 2, claimFrame(frameClaim, "dev", 6, true))
	receive(t, n, 2, claimFrame(frameRelease, "dev", 6, false))
	receive(t, n, 3, claimFrame(frameClaim, "dev", 5, false))
	if len(takeSent(n, 3, frameEvict)) != 1 {
		t.Error("the earlier claim is not refused")
	}
}

func TestAConnectThatHasWaitedIsOlderThanOneMeanwhile(t *testing.T) {
	n := ownerOfClient()
	meanwhile := n.NumberConnection(0, true)
	if n.NumberConnection(time.Second, true) >= meanwhile {
		t.Error("it has the higher number")
	}
}

func TestNoNodeDeliversAWillAfterALaterConnection(t *testing.T) {
	n := linkedNode(3, Options{})
	receive(t, n, 3, replacedFrame(6, "dev"))
	for connection, want := range map[uint64]bool{5: true, 6: false} {
		will := &broker.Parcel{
			Message: &store.Message{Origin: store.OriginWill},
			Birth:   n.BirthOf(store.OriginWill, "dev", connection),
		}
		if got := n.wills.isOutdatedWill(will); got != want {
			t.Errorf("the will of connection %d is dropped: %t", connection, got)
		}
	}
}

func TestAWillIsStillOutdatedAfterItHasWaitedLong(t *testing.T) {
	n := linkedNode(3, Options{})
	receive(t, n, 3, replacedFrame(6, "dev"))
	n.wills.locked(func() {
		n.view.withFeed = store.AllShards
		for hours := range time.Duration(4) {
			n.wills.recent.expire(n.view, time.Now().Add(hours*time.Hour))
		}
	})
	if n.wills.recent.claimOf(digest("dev")) != 0 {
		t.Fatal("the client is still recent")
	}
	will := &broker.Parcel{
		Message: &store.Message{Origin: store.OriginWill},
		Birth:   n.BirthOf(store.OriginWill, "dev", 5),
	}
	if !n.wills.isOutdatedWill(will) {
		t.Error("the will is delivered after a later connection")
	}
}

func TestTheLaterMessagesOfAPublisherFailWithTheFirst(t *testing.T) {
	n, failed := linkedNode(2, Options{Timeout: time.Hour}), ""
	send := func(client string) {
		m := &store.Message{Topic: "t", ClientID: client, QoS: 1}
		n.Send(&broker.Parcel{Message: m, Shards: store.ShardSet{1}}, func(err error) {
			if errors.Is(err, errTimeout) {
				failed += client
			}
		})
	}
	send("a")
	n.view.timeouts.ack = 3 * time.Hour
	send("a")
	send("b")
	n.outbound.locked(func() { n.outbound.expire(time.Now().Add(2 * time.Hour)) })
	if failed != "aa" {
		t.Errorf("the messages of %q have failed", failed)
	}
}

func TestARoundTripCountsOnlyIfItLasts(t *testing.T) {
	l := &pulseLink{trips: []time.Duration{time.Second, time.Millisecond, time.Second}}
	if got := l.roundTrip(); got != time.Millisecond {
		t.Errorf("after a hiccup: %v", got)
	}
	long := time.Now().Add(-time.Minute)
	l.unanswered = []time.Time{long, long, long}
	if got := l.roundTrip(); got < time.Minute {
		t.Errorf("without answers: %v", got)
	}
}

func TestWithAllLinksOnlySomeNumbersAreStored(t *testing.T) {
	for _, c := range []struct {
		isStored, keepsWills bool
		want                 uint64
	}{{true, true, 6}, {false, true, 0}, {false, false, 6}} {
		n, shard := ownerOfClient(), store.ShardOf("dev")
		if err := n.view.broker.Start(broker.Options{}); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = n.view.broker.Shutdown(context.Background()) })
		for origin := range n.wills.replicas {
			if c.keepsWills {
				empty := &shardPart{origin: origin, shard: shard, last: true}
				receive(t, n, origin, empty.frame())
			}
		}
		clients := newRegister(shard, ofClients)
		n.claims.clients[shard] = clients
		n.takeover.locked(func() {
			if n.wills.mayLackWills(shard) == c.keepsWills {
				t.Errorf("%+v: it may lack wills: %v", c, c.keepsWills)
			}
			n.takeover.remember("dev", holder{node: 2, number: 6, stored: c.isStored})
		})
		if got := clients.stampOf(digest("dev")); got != c.want {
			t.Errorf("%+v: the register has %d", c, got)
		}
	}
}
