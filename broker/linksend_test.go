package broker_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// line is a Link with messages on the topic out, in virtual time.
type line struct {
	*otherBroker
	b        *broker.Broker
	link     *broker.Link
	peer     broker.Peer
	rejected atomic.Int64
	blocked  atomic.Value // the text of the cause
}

func newLine(t *testing.T, v mqtt.Version, o broker.Options) *line {
	t.Helper()
	l := &line{peer: asBridge}
	l.b, _ = serve(t, o)
	l.link = openLink(t, l.b, broker.MailboxOptions{Filters: toGet(2, "out")})
	l.peer.Connect.Version = v
	l.peer.Rejected = func(mqtt.ReasonCode) { l.rejected.Add(1) }
	l.peer.Blocked = func(cause error) { l.blocked.Store(fmt.Sprint(cause)) }
	return l
}

func (l *line) connect(t *testing.T) {
	t.Helper()
	l.otherBroker = accept(t, l.link, l.peer, mqtt.Connack{SessionPresent: true})
	if err := l.nc.SetDeadline(time.Now().Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
}

// put publishes the payloads from, from+1, and so on, without to.
func (l *line) put(qos byte, from, to int) {
	l.t.Helper()
	for i := from; i < to; i++ {
		inject(l.t, l.b, &store.Message{Topic: "out", QoS: qos, Payload: fmt.Append(nil, i)})
	}
}

// next returns the next packet but PINGREQ, which it answers.
func (l *line) next() mqtt.Packet {
	l.t.Helper()
	for {
		p := l.read()
		if _, ok := p.(*mqtt.Pingreq); !ok {
			return p
		}
		l.send(&mqtt.Pingresp{})
	}
}

// take expects the message with a payload.
func (l *line) take(n int) *mqtt.Publish {
	l.t.Helper()
	got := l.next()
	p, ok := got.(*mqtt.Publish)
	if !ok || string(p.Payload) != fmt.Sprint(n) {
		l.t.Fatalf("got %v; want message %d", got, n)
	}
	return p
}

// answer answers a message, to the end of its handshake.
func (l *line) answer(p *mqtt.Publish, code mqtt.ReasonCode) {
	l.t.Helper()
	if p.QoS == 1 {
		l.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: p.PacketID, Reason: code})
		return
	}
	l.send(&mqtt.Ack{Kind: mqtt.PUBREC, PacketID: p.PacketID, Reason: code})
	if !code.Failed() {
		l.acknowledged(mqtt.PUBREL, p.PacketID)
		l.send(&mqtt.Ack{Kind: mqtt.PUBCOMP, PacketID: p.PacketID})
	}
}

// expectState expects how many messages wait and were given up, and a part of why they stand still.
func (l *line) expectState(waiting, rejected int, blocked string) {
	l.t.Helper()
	synctest.Wait()
	cause := fmt.Sprint(l.blocked.Load())
	if l.link.Waiting() != waiting || l.rejected.Load() != int64(rejected) ||
		!strings.Contains(cause, blocked) {
		l.t.Errorf("%d wait, %d are rejected, blocked by %s; want %d, %d, %s", l.link.Waiting(),
			l.rejected.Load(), cause, waiting, rejected, blocked)
	}
}

func TestALinkSendsRefusedMessagesAgainInOrder(t *testing.T) {
	t.Parallel()
	for _, qos := range []byte{1, 2} {
		synctest.Test(t, func(t *testing.T) {
			l := newLine(t, mqtt.V5, broker.Options{})
			l.connect(t)
			l.put(qos, 0, 30)
			var window []*mqtt.Publish
			for n := range 20 {
				window = append(window, l.take(n))
			}
			for _, p := range window {
				l.answer(p, mqtt.QuotaExceeded)
			}
			for range 100 { // for minutes
				l.answer(l.take(0), mqtt.QuotaExceeded)
			}
			l.expectState(30, 0, `rejected the message on "out" with 1 bytes`)
			l.leave()
			l.connect(t)
			l.expectState(30, 0, "")
			for n := range 30 { // one at a time: the next packet is the same message
				l.answer(l.take(n), mqtt.QuotaExceeded)
				p := l.take(n)
				if p.Dup {
					t.Error("a refused message has DUP")
				}
				l.answer(p, mqtt.Success)
			}
			l.expectState(0, 0, "")
			l.leave()
		})
	}
}

func TestALinkGivesUpOnlyWhatCanNeverArrive(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLine(t, mqtt.V5, broker.Options{})
		l.connect(t)
		for n, code := range []mqtt.ReasonCode{
			mqtt.NotAuthorized, mqtt.TopicNameInvalid, mqtt.PayloadFormatInvalid,
			mqtt.PacketTooLarge, // as Mosquitto
		} {
			l.put(byte(1+n%2), n, n+1)
			l.answer(l.take(n), code)
			l.expectState(0, n+1, "")
		}
		l.put(1, 4, 5)
		for began := time.Now(); time.Since(began) < time.Minute; {
			l.expectState(1, 4, "")
			l.answer(l.take(4), mqtt.ImplementationSpecificError)
		}
		l.put(1, 5, 7)
		l.answer(l.take(5), mqtt.ImplementationSpecificError) // that may still be an outage
		l.answer(l.take(5), mqtt.Success)
		for began := time.Now(); time.Since(began) < 10*time.Second; {
			l.expectState(1, 5, "")
			l.answer(l.take(6), mqtt.ImplementationSpecificError)
		}
		l.expectState(0, 6, "")
		l.leave()
	})
}

func TestARefusedMessageExpires(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLine(t, mqtt.V5, broker.Options{})
		l.connect(t)
		err := l.b.Publish(&store.Message{
			Topic: "out", QoS: 2, Payload: []byte("0"), Expires: time.Now().UnixMilli() + 10,
		})
		if err != nil {
			t.Fatal(err)
		}
		l.answer(l.take(0), mqtt.QuotaExceeded)
		synctest.Wait()
		l.put(1, 1, 2)
		l.take(1)
		if n := l.b.Stats().Dropped[broker.DropExpired]; n != 1 {
			t.Errorf("%d messages have expired", n)
		}
		l.leave()
	})
}

func TestALinkDoesNotWaitForEverForAnAcknowledgement(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLine(t, mqtt.V311, broker.Options{})
		l.connect(t)
		l.put(1, 0, 25)
		for n := range 20 {
			l.take(n)
		}
		l.take(0)
		l.expectState(25, 0, "does not acknowledge")
		for n := range 25 {
			p := l.take(n)
			l.answer(p, mqtt.Success)
			if p.Dup != (n < 20) {
				t.Errorf("got %v", p)
			}
		}
		l.leave()
	})
	synctest.Test(t, func(t *testing.T) { // 5.0 allows it only on a new connection
		l := newLine(t, mqtt.V5, broker.Options{})
		l.connect(t)
		l.put(1, 0, 1)
		l.take(0)
		if p, ok := l.next().(*mqtt.Disconnect); !ok {
			t.Fatalf("got %v", p)
		}
		l.leave()
		l.connect(t)
		l.take(0)
		l.leave()
	})
}

func TestALinkShowsThatTheOtherBrokerIsFrozen(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLine(t, mqtt.V5, broker.Options{})
		l.connect(t)
		l.put(1, 0, 1)
		l.take(0)
		time.Sleep(12 * time.Second)
		l.put(1, 1, 2)
		l.expectState(2, 0, "does not acknowledge")
		_ = l.nc.Close()
		if err := <-l.ended; err == nil {
			t.Error("the connection has ended without a cause")
		}
		l.link.Close(false)
		l.link = openLink(t, l.b, broker.MailboxOptions{Filters: toGet(2, "out")})
		if age := l.link.Age(); age != 12*time.Second {
			t.Errorf("the oldest message has waited for %v", age)
		}
	})
}

func TestALinkNamesTheMessageThatEndsItsConnections(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLine(t, mqtt.V311, broker.Options{})
		for n := range 3 {
			l.connect(t)
			l.put(1, n, n+1)
			l.take(0)
			_ = l.nc.Close()
			if err := <-l.ended; strings.Contains(err.Error(), `on "out"`) != (n == 2) {
				t.Errorf("connection %d: %v", n, err)
			}
		}
		l.expectState(3, 0, "")
	})
}

func TestALinkKeepsItsRate(t *testing.T) {
	t.Parallel()
	for _, rate := range []int{1, 7, 100} {
		for qos := range byte(2) {
			synctest.Test(t, func(t *testing.T) {
				l := newLine(t, mqtt.V311, broker.Options{})
				l.peer.MaxRate = rate
				l.connect(t)
				l.put(qos, 0, 3*rate)
				var times []time.Time
				for n := range 3 * rate {
					p := l.take(n)
					if qos > 0 {
						l.answer(p, mqtt.Success)
					}
					times = append(times, time.Now())
					if n >= rate && time.Since(times[n-rate]) < time.Second-time.Microsecond {
						t.Fatalf("more than %d messages in a second", rate)
					}
				}
				if d := time.Since(times[0]); d > 3200*time.Millisecond {
					t.Errorf("three times %d messages take %v", rate, d)
				}
				l.leave()
			})
		}
	}
}

// The answers are behind other packets for minutes, and that to UNSUBSCRIBE never comes.
func TestASlowLineIsNotADeadOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLine(t, mqtt.V311, broker.Options{})
		var ready atomic.Bool
		l.peer.Connect.KeepAlive = 10
		l.peer.Subscribe, l.peer.Unsubscribe = []mqtt.Subscription{{Filter: "in"}}, []string{"x"}
		l.peer.Ready = func([]mqtt.ReasonCode) { ready.Store(true) }
		l.connect(t)
		l.put(1, 0, 1)
		l.read()
		id := l.read().(*mqtt.Subscribe).PacketID
		p := l.take(0)
		for range 30 {
			if got, ok := l.read().(*mqtt.Pingreq); !ok {
				t.Fatalf("got %v", got)
			}
			l.send(&mqtt.Publish{Topic: []byte("in")})
		}
		l.send(&mqtt.Suback{PacketID: id, Reasons: []mqtt.ReasonCode{0}})
		l.answer(p, mqtt.Success)
		for range 30 {
			l.send(&mqtt.Pingresp{})
			l.read()
		}
		l.expectState(0, 0, "<nil>")
		if !ready.Load() {
			t.Error("the Link is not ready")
		}
		l.leave()
	})
}

func TestALinkConnectsAgainIfSUBSCRIBEIsPassedOver(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLine(t, mqtt.V5, broker.Options{})
		l.peer.Subscribe = []mqtt.Subscription{{Filter: "in"}}
		l.connect(t)
		l.read()
		if p, ok := l.next().(*mqtt.Disconnect); !ok {
			t.Errorf("got %v", p)
		}
		l.leave()
	})
}

// What makes room here is a message in the other direction.
func TestMessagesOfTheOtherBrokerWaitForRoom(t *testing.T) {
	t.Parallel()
	for _, v := range []mqtt.Version{mqtt.V311, mqtt.V5} {
		synctest.Test(t, func(t *testing.T) {
			l := newLine(t, v, broker.Options{})
			c, err := l.b.Consume(t.Context(), broker.MailboxOptions{
				ID: "slow", Stored: true, Filters: toGet(2, "in"), MaxMessages: 1, Refuse: true,
			})
			if err != nil {
				t.Fatal(err)
			}
			l.connect(t)
			for n, qos := range []byte{1, 2, 1} {
				l.send(&mqtt.Publish{
					Topic: []byte("in"), QoS: qos, PacketID: uint16(n + 1),
					Payload: fmt.Append(nil, n),
				})
				synctest.Wait()
			}
			l.send(&mqtt.Publish{
				Topic: []byte("in"), QoS: 2, PacketID: 2, Payload: []byte("1"), Dup: true,
			})
			l.acknowledged(mqtt.PUBACK, 1)
			l.put(1, 0, 1)
			l.answer(l.take(0), mqtt.Success)
			l.send(&mqtt.Pingresp{})
			if _, ok := l.read().(*mqtt.Pingreq); !ok {
				t.Fatal("no PINGREQ")
			}
			l.expectState(0, 0, "no room")
			take := func() (got string) {
				ds := c.Next(make([]store.Delivery, 0, 5))
				for _, d := range ds {
					got += string(d.Message.Payload)
				}
				if err := c.Commit(broker.Unit{Settle: ds}, func(error) {}); err != nil {
					t.Fatal(err)
				}
				return got
			}
			first := take()
			l.send(&mqtt.Pingresp{})
			l.acknowledged(mqtt.PUBREC, 2)
			l.acknowledged(mqtt.PUBACK, 3)
			if rest := take(); first != "0" || rest != "12" {
				t.Errorf("got %q, and then %q", first, rest)
			}
			l.leave()
		})
	}
}

// Mosquitto 2.0.11 does so at QoS 2, and loses messages if its connection ends for that.
func TestTheOtherBrokerMayExceedTheReceiveMaximum(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLine(t, mqtt.V5, broker.Options{})
		l.peer.Connect.Properties.SetReceiveMaximum(1)
		l.connect(t)
		for id := range uint16(3) {
			l.send(&mqtt.Publish{Topic: []byte("in"), QoS: 2, PacketID: id + 1})
			l.acknowledged(mqtt.PUBREC, id+1)
		}
		l.leave()
	})
}

// The other broker would send them again on each connection.
func TestALinkPassesOverPacketsThatAreTooLarge(t *testing.T) {
	t.Parallel()
	for _, v := range []mqtt.Version{mqtt.V311, mqtt.V5} {
		synctest.Test(t, func(t *testing.T) {
			l := newLine(t, v, broker.Options{Limits: broker.Limits{MaxPacketSize: 1000}})
			l.connect(t)
			for _, size := range []int{1000, 300_000} {
				for qos, kind := range []mqtt.Type{0, mqtt.PUBACK, mqtt.PUBREC} {
					l.send(&mqtt.Publish{
						Topic: []byte("in"), QoS: byte(qos), PacketID: 9,
						Payload: make([]byte, size),
					})
					if qos > 0 {
						l.acknowledged(kind, 9)
					}
					l.sync()
				}
			}
			if n := l.b.Stats().Dropped[broker.DropOversize]; n != 6 {
				t.Errorf("%d messages are counted", n)
			}
			l.leave()
		})
	}
}

func TestALinkWaitsUntilAMessageAtQoS2IsComplete(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLine(t, mqtt.V311, broker.Options{})
		l.peer.MaxInflightQoS2 = 1
		l.connect(t)
		l.put(2, 0, 2)
		l.put(1, 2, 4)
		for n := range 2 {
			id := l.take(n).PacketID
			l.sync()
			l.send(&mqtt.Ack{Kind: mqtt.PUBREC, PacketID: id})
			l.acknowledged(mqtt.PUBREL, id)
			l.sync()
			l.send(&mqtt.Ack{Kind: mqtt.PUBCOMP, PacketID: id})
		}
		l.take(2)
		l.take(3)
	})
}
