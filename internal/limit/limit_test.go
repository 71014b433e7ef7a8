package limit

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/internal/testkit/brokertest"
	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
)

// site is a broker with limits, on a fake clock.
type site struct {
	*testing.T
	*Limiter
	door  *memnet.Listener
	began time.Time
}

func run(t *testing.T, lines string, test func(*site)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := broker.Make()
		s := &site{
			t, New(b, acl.New(acl.Options{}), nil, new(metering.Accounts)), memnet.Listen(),
			time.Now(),
		}
		s.register(fanout.New(nil, nil))
		o := broker.Options{Events: broker.Events{Limited: func(*broker.Client, string, error) {}}}
		s.AddHooks(&o)
		if err := errors.Join(b.Start(o), s.Start()); err != nil {
			t.Fatal(err)
		}
		s.reload(lines)
		brokertest.ServeListener(t, b, s.door, broker.ListenerOptions{MountPoint: "m/"})
		defer func() {
			if err := s.Close(t.Context()); err != nil {
				t.Error(err)
			}
		}()
		test(s)
	})
}

func (s *site) reload(lines string) {
	f, err := acl.ParseRules("rules", []byte(lines))
	if err != nil {
		s.Fatal(err)
	}
	s.rules.Set(acl.Options{Rules: []*acl.Rules{f.Compile()}})
	s.broker.RecheckLimits()
}

func (s *site) login(p mqtt.Connect) (*servertest.Client, mqtt.Connack) {
	s.Helper()
	conn, err := s.door.Dial()
	if err != nil {
		s.Fatal(err)
	}
	p.Version = cmp.Or(p.Version, mqtt.V5)
	c := servertest.NewClient(s.T, conn, p.Version)
	return c, c.Connect(p)
}

func (s *site) connect(id string, want mqtt.ReasonCode) *servertest.Client {
	s.Helper()
	p := mqtt.Connect{ClientID: id}
	if strings.HasPrefix(id, "stored") {
		p.Properties.SetSessionExpiry(3600)
	}
	c, ack := s.login(p)
	s.equal("CONNACK for "+id, ack.Reason, want)
	return c
}

func (s *site) equal(what string, got, want any) {
	s.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		s.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func (s *site) elapsed() time.Duration { return time.Since(s.began).Round(100 * time.Millisecond) }

func leave(c *servertest.Client) {
	_ = c.Close()
	synctest.Wait()
}

func flood(c *servertest.Client, topic string, n int, qos byte) {
	var all []mqtt.Packet
	for i := range n {
		all = append(all, &mqtt.Publish{
			Topic: []byte(topic), Payload: fmt.Append(nil, i), QoS: qos, PacketID: uint16(i + 1),
		})
	}
	c.Send(all...)
}

func TestAFastPublisherIsSlowedAndLosesNothing(t *testing.T) {
	t.Parallel()
	for qos := range byte(3) {
		run(t, "limit client=pub messages=20/s", func(s *site) {
			sub := s.connect("sub", 0)
			sub.Subscribe("a", 0)
			pub, _ := s.login(mqtt.Connect{ClientID: "pub", Version: mqtt.V311, KeepAlive: 1})
			flood(pub, "a", 200, qos)
			for i := range 200 {
				s.equal("message", string(sub.Message().Payload), i)
			}
			s.equal("time", s.elapsed(), 9*time.Second)
		})
	}
}

func TestClientsOfABucketTakeTurns(t *testing.T) {
	t.Parallel()
	run(t, "limit per=user messages=10/s burst=1", func(s *site) {
		sub, got := s.connect("sub", 0), map[string]int{}
		sub.Subscribe("+", 0)
		for _, id := range []string{"a", "b", "c"} {
			flood(s.connect(id, 0), id, 100, 0)
			synctest.Wait()
		}
		for range 31 {
			got[string(sub.Message().Topic)]++
		}
		s.equal("messages", got, map[string]int{"a": 11, "b": 10, "c": 10})
		s.reload("")
		for range 300 - 31 {
			sub.Message()
		}
		s.equal("time, with the limit lifted", s.elapsed(), 3300*time.Millisecond)
	})
}

func TestAPublisherIsRefusedOrDisconnected(t *testing.T) {
	t.Parallel()
	run(t, "", func(s *site) {
		c := s.connect("c", 0)
		s.reload("limit client=out messages=1/s over=disconnect\n" +
			"limit messages=2/s bytes=100/s over=refuse")
		s.equal("larger than the bucket", c.Publish("a", strings.Repeat("x", 150), 2), mqtt.Success)
		for range 5 {
			s.equal("in debt", c.Publish("a", "", 1), mqtt.QuotaExceeded)
		}
		leave(c)
		c = s.connect("c", 0)
		s.equal("after a reconnect", c.Publish("a", "", 2), mqtt.QuotaExceeded)
		s.equal("drops", s.broker.Stats().Dropped[broker.DropRefused], 6)
		c.Subscribe("b", 0)
		old, _ := s.login(mqtt.Connect{ClientID: "old", Version: mqtt.V311})
		for range 4 {
			old.Publish("b", "", 1)
			c.Message()
		}
		s.equal("time of a client that cannot be refused", s.elapsed(), time.Second)
		out := s.connect("out", 0)
		flood(out, "a", 2, 0)
		s.equal("end", servertest.Expect[*mqtt.Disconnect](out).Reason, mqtt.MessageRateTooHigh)
	})
}

func TestDeliveriesWaitOrAreDropped(t *testing.T) {
	t.Parallel()
	for _, id := range []string{"clean", "stored"} {
		run(t, "limit deliveries=10/s delivered_bytes=1k/s", func(s *site) {
			sub, pub := s.connect(id, 0), s.connect("pub", 0)
			sub.Subscribe("a", 1)
			flood(pub, "a", 30, 0)
			flood(pub, "a", 30, 1)
			for i := range 40 {
				p := sub.Message()
				sub.Acknowledge(p)
				s.equal("message", string(p.Payload), i-10*min(i/10, 1))
			}
			s.equal("time", s.elapsed(), 3*time.Second)
			s.equal("drops", s.broker.Stats().Dropped[broker.DropRefused], 20)
			for i := range 10 {
				pub.Send(&mqtt.Publish{
					Topic: fmt.Append(nil, "r/", i), Payload: []byte{1}, Retain: true,
				})
			}
			synctest.Wait()
			sub.Subscribe("r/#", 0)
			for range 10 {
				sub.Message()
			}
			s.equal("time with retained messages", s.elapsed(), 4*time.Second)
		})
	}
}

func TestConnectionsAndSessionsAreCounted(t *testing.T) {
	t.Parallel()
	const lines = "limit per=address connections=1 sessions=2\nlimit connects=2/m session_expiry=1m"
	run(t, lines, func(s *site) {
		s.connect("stored1", 0)
		s.connect("other", mqtt.QuotaExceeded)
		c := s.connect("stored1", 0)
		s.connect("stored1", mqtt.ConnectionRateExceeded)
		c.Ping()
		leave(c)
		leave(s.connect("stored2", 0))
		s.reload(lines)
		s.connect("other", mqtt.QuotaExceeded)
		leave(s.connect("stored2", 0))
		<-time.After(61 * time.Second)
		leave(s.connect("other", 0))
		<-time.After(time.Minute)
		synctest.Wait()
		s.equal("buckets", len(s.buckets), 0)
	})
}

func TestOptionsAreLoweredForAClient(t *testing.T) {
	t.Parallel()
	run(t, "limit packet_size=100 keepalive=1m message_expiry=1h queue=2", func(s *site) {
		sub := s.connect("stored", 0)
		sub.Subscribe("a", 1)
		leave(sub)
		pub, ack := s.login(mqtt.Connect{ClientID: "pub"})
		s.equal("size", ack.Properties.MaximumPacketSize, 100)
		s.equal("keep alive", ack.Properties.ServerKeepAlive, 60)
		for range 3 {
			pub.Publish("a", "", 1)
		}
		s.equal("drops", s.broker.Stats().Dropped[broker.DropQueueFull], 1)
		s.equal("expiry", s.connect("stored", 0).Message().Properties.MessageExpiry, 3600)
		pub.Publish("a", strings.Repeat("x", 100), 0)
		s.equal("end", servertest.Expect[*mqtt.Disconnect](pub).Reason, mqtt.PacketTooLarge)
	})
}

func TestSubscriptionsAreLimited(t *testing.T) {
	t.Parallel()
	run(t, "limit subscriptions=2 subscribes=3/m subscription_time=20s", func(s *site) {
		c := s.connect("c", 0)
		for i, filter := range []string{"a", "$share/g/b", "c", "a", "a"} {
			code, _ := c.TrySubscribe(filter, 0)
			s.equal(filter+" is refused", code == mqtt.QuotaExceeded, i == 2 || i == 4)
		}
		<-time.After(19 * time.Second)
		s.equal("subscriptions", s.broker.Stats().Subscriptions, 2)
		<-time.After(3 * time.Second)
		s.equal("subscriptions", s.broker.Stats().Subscriptions, 0)
	})
}

func TestNodesSplitARateByDemand(t *testing.T) {
	t.Parallel()
	for _, demands := range [][]int{{1000, 1000, 1000}, {1000, 20, 0}, {50, 50, 10}, {0, 0, 500}} {
		now, sent := time.Now(), 0
		var nodes []*bucket
		for range demands {
			nodes = append(nodes,
				&bucket{capacity: 100, tokens: 100, rate: 100, nodeShare: 1, lastRefill: now})
		}
		uses := make([]float64, len(nodes))
		for ms := range 100_000 {
			now = now.Add(time.Millisecond)
			for i, b := range nodes {
				if ms%1000 == 0 {
					others := slices.Delete(slices.Clone(uses), i, i+1)
					uses[i] = b.endPeriod(now, time.Second, slices.Sorted(slices.Values(others)))
				}
				if ms*demands[i]%1000 >= demands[i] {
					continue
				}
				if _, ok := b.take(1, now, false); ok && ms >= 50_000 {
					sent++
				}
			}
		}
		if rate := sent / 50; rate < 95 || rate > 105 {
			t.Errorf("%v: %d a second, want 100", demands, rate)
		}
	}
}

func TestAWrongLimitLineSaysWhatIsExpected(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"": "something to limit", "messages=10": "a rate", "messages=0/s": "a rate",
		"bytes=99999999999999999999/s": "a rate", "queue=-1": "a number", "queue=3G": "a number",
		"connections=5": "per=user", "per=user queue=5": "queue in a line",
		"keepalive=1d": "a time", "session_expiry=5": "a time", "per=x queue=1": "per=client",
		"qos=1 queue=1": "a condition", "queue=1 queue=2": "queue=VALUE", "queue!=1": "queue=VALUE",
		"retained=5": "per=user, address or tenant", "per=user stored=1M": "per=tenant",
		"user=a per=tenant stored=1M": "no condition but tenant", "per=tenant stored=0": "a number",
		"queue=1 over=wait": "over only", "messages=1/s bytes=1/s burst=5": "burst in a line",
	} {
		_, err := acl.ParseRules("rules", []byte("\nlimit "+line))
		if text := fmt.Sprint(err); !strings.HasPrefix(text, "rules:2: ") ||
			!strings.Contains(text, "expected "+want) {
			t.Errorf("%s: got %v, want %s", line, err, want)
		}
	}
}

func TestWaitingMessagesArriveOrAreCounted(t *testing.T) {
	t.Parallel()
	run(t, "limit messages=1/s", func(s *site) {
		flood(s.connect("pub", 0), "b", 10, 0)
		synctest.Wait()
		pub, sub := s.connect("pub", 0), s.connect("sub", 0)
		s.equal("drops at a takeover", s.broker.Stats().Dropped[broker.DropRefused], 9)
		sub.Subscribe("a", 0)
		pub.Subscribe("a", 0) // so that a write fails
		flood(pub, "a", 5, 0)
		leave(pub)
		for i := range 5 {
			s.equal("message", string(sub.Message().Payload), i)
		}
	})
}
