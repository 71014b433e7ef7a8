package broker_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/mqtt"
)

// twoWayLink is a Link whose topics below z go both ways, and which has had its first connect.
type twoWayLink struct {
	*otherBroker
	b         *broker.Broker
	clients   *memnet.Listener
	options   broker.MailboxOptions
	link      *broker.Link
	conflicts atomic.Int64
}

// eachTwoWayLink runs a test for each kind of mailbox and each QoS, with and without a new Link
// before each connection. The topic z/a has the value "agreed" on both brokers.
func eachTwoWayLink(t *testing.T, test func(l *twoWayLink, qos byte, reconnect func())) {
	t.Helper()
	for variant := range 8 {
		isStored, restarts, qos := variant&1 != 0, variant&2 != 0, byte(variant>>2)
		synctest.Test(t, func(t *testing.T) {
			t.Logf("stored: %t, restarts: %t, QoS %d", isStored, restarts, qos)
			l := &twoWayLink{options: broker.MailboxOptions{
				ID: "local", Stored: isStored, TwoWay: func(string) bool { return true },
				Filters: toGet(byte(mqtt.SubscribeOptions(1).Bridged()), "z/#"),
			}}
			l.b, l.clients = serve(t, broker.Options{})
			injectRetained(t, l.b, "z/a", "agreed", qos)
			l.connect(t, false)
			l.complete("z/a", "agreed")
			l.becomeCalm()
			l.leave()
			test(l, qos, func() {
				synctest.Wait()
				if restarts {
					l.link.Close(false)
					l.link = nil
				}
				l.connect(t, true)
			})
			l.becomeCalm()
			l.leave()
		})
	}
}

func (l *twoWayLink) connect(t *testing.T, hasSession bool) {
	t.Helper()
	if l.link == nil {
		var err error
		l.link, err = l.b.OpenLink(t.Context(), l.options)
		if err != nil {
			t.Fatal(err)
		}
	}
	peer := asBridge
	peer.Conflict = func(string) { l.conflicts.Add(1) }
	l.otherBroker = accept(t, l.link, peer, mqtt.Connack{SessionPresent: hasSession})
	l.endReadsAfter(time.Minute)
}

func (l *twoWayLink) endReadsAfter(d time.Duration) {
	l.t.Helper()
	if err := l.nc.SetDeadline(time.Now().Add(d)); err != nil {
		l.t.Fatal(err)
	}
}

// becomeCalm answers PINGREQs for a while, in which the Link must send nothing else.
func (l *twoWayLink) becomeCalm() {
	l.t.Helper()
	l.endReadsAfter(10 * time.Second)
	defer l.endReadsAfter(time.Minute)
	for p := l.read(); p != nil; p = l.read() {
		if _, isPing := p.(*mqtt.Pingreq); !isPing {
			l.t.Fatalf("got %v", p)
		}
		l.send(&mqtt.Pingresp{})
	}
	synctest.Wait()
}

// arrive has the other broker send a retained message of z/a.
func (l *twoWayLink) arrive(payload string) {
	l.send(&mqtt.Publish{Topic: []byte("z/a"), Payload: []byte(payload), Retain: true})
	synctest.Wait()
}

func (l *twoWayLink) expect(value string, conflicts int64) {
	l.t.Helper()
	has := ""
	if m := l.b.Retained().Get("z/a"); m != nil {
		has = string(m.Payload)
	}
	if has != value || l.conflicts.Load() != conflicts {
		l.t.Errorf("it has %q after %d conflicts; want %q after %d", has, l.conflicts.Load(), value,
			conflicts)
	}
}

func TestAChangeOfTheOtherBrokerIsNotUndone(t *testing.T) {
	eachTwoWayLink(t, func(l *twoWayLink, _ byte, reconnect func()) {
		reconnect()
		l.arrive("theirs")
		l.expect("theirs", 0)
	})
}

func TestAChangeInAnOutageOutlivesTheReplayOfTheOldValue(t *testing.T) {
	for _, value := range []string{"ours", ""} {
		eachTwoWayLink(t, func(l *twoWayLink, qos byte, reconnect func()) {
			injectRetained(l.t, l.b, "z/a", value, qos)
			reconnect()
			if !l.complete("z/a", value).Retain {
				l.t.Error("the change is not retained")
			}
			l.arrive("agreed")
			l.expect(value, 0)
		})
	}
}

func TestTheBridgesSideWinsAConflict(t *testing.T) {
	eachTwoWayLink(t, func(l *twoWayLink, qos byte, reconnect func()) {
		injectRetained(l.t, l.b, "z/a", "ours", qos)
		reconnect()
		l.complete("z/a", "ours")
		l.arrive("theirs")
		l.arrive("theirs") // This is the answer to SUBSCRIBE.
		// Nothing tells which of the two the other broker has got last.
		l.complete("z/a", "ours")
		l.expect("ours", 1)
		l.becomeCalm()
		l.arrive("later")
		l.expect("later", 1)
	})
}

func TestClientsSeeTheWinnerOfAConflictLast(t *testing.T) {
	eachTwoWayLink(t, func(l *twoWayLink, qos byte, reconnect func()) {
		injectRetained(l.t, l.b, "z/a", "ours", qos)
		c, _ := connect(l.t, l.clients, clean("display"))
		c.subscribe("z/a")
		c.message()
		reconnect()
		l.complete("z/a", "ours")
		l.arrive("theirs")
		l.complete("z/a", "ours")
		for _, want := range []string{"theirs", "ours"} {
			if got := c.message(); string(got.Payload) != want {
				l.t.Errorf("got %v; want %s", got, want)
			}
		}
		c.quiet()
	})
}

func TestAnAnswerOnTheSameTopicIsNoConflict(t *testing.T) {
	eachTwoWayLink(t, func(l *twoWayLink, qos byte, reconnect func()) {
		reconnect()
		synctest.Wait()
		injectRetained(l.t, l.b, "z/a", "job", qos)
		l.complete("z/a", "job")
		l.arrive("")
		l.expect("", 0)
	})
}

func TestAValueAtQoS0ThatADeadConnectionHasSwallowedIsSentAgain(t *testing.T) {
	eachTwoWayLink(t, func(l *twoWayLink, _ byte, reconnect func()) {
		reconnect()
		synctest.Wait()
		injectRetained(l.t, l.b, "z/a", "swallowed", 0)
		l.receive("z/a", "swallowed")
		l.leave()
		reconnect()
		l.complete("z/a", "swallowed")
	})
}

// skipPing reads a PINGREQ, and does not answer it.
func (l *twoWayLink) skipPing() {
	l.t.Helper()
	p := l.read()
	if _, isPing := p.(*mqtt.Pingreq); !isPing {
		l.t.Fatalf("got %v; want a PINGREQ", p)
	}
}

func TestChangesAtQoS0ThatCrossOnAStalledLinkAreAConflict(t *testing.T) {
	eachTwoWayLink(t, func(l *twoWayLink, _ byte, reconnect func()) {
		reconnect()
		l.becomeCalm()
		injectRetained(l.t, l.b, "z/a", "ours", 0)
		l.receive("z/a", "ours")
		l.skipPing()
		<-time.After(time.Second)
		l.arrive("theirs")
		l.expect("ours", 1)
		l.send(&mqtt.Pingresp{})
		l.complete("z/a", "ours")
	})
}

func TestAValueAtQoS0ThatTheOtherBrokerMayNotHaveSyncedIsSentAgain(t *testing.T) {
	eachTwoWayLink(t, func(l *twoWayLink, _ byte, reconnect func()) {
		reconnect()
		l.becomeCalm()
		injectRetained(l.t, l.b, "z/a", "unsynced", 0)
		l.receive("z/a", "unsynced")
		l.skipPing()
		l.send(&mqtt.Pingresp{})
		synctest.Wait()
		l.leave()
		reconnect()
		l.complete("z/a", "unsynced")
	})
}

func TestOtherTrafficDoesNotMakeALaterChangeAConflict(t *testing.T) {
	eachTwoWayLink(t, func(l *twoWayLink, qos byte, reconnect func()) {
		injectRetained(l.t, l.b, "z/a", "ours", qos)
		reconnect()
		l.complete("z/a", "ours")
		for began := time.Now(); time.Since(began) < 2500*time.Millisecond; {
			l.read()
			l.send(&mqtt.Publish{Topic: []byte("z/other")})
			l.send(&mqtt.Pingresp{})
		}
		l.arrive("later")
		l.expect("later", 0)
	})
}
