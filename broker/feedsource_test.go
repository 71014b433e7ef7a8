package broker_test

import (
	"context"
	"fmt"
	"maps"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// counting is a FeedSource. $count/N has the numbers from 1 to N, on the topics n/0 and n/1, and
// $work/N has the same as an acknowledged feed.
type counting struct {
	pulled  atomic.Int64
	readers atomic.Int64
	failure atomic.Pointer[error] // The next call of Next returns it.

	mu       sync.Mutex
	outcomes map[int]error
}

func (*counting) Reserves(_, name string) bool {
	return strings.HasPrefix(name, "$count/") || strings.HasPrefix(name, "$work/")
}

func (s *counting) Find(r broker.FeedRequest) (*broker.Feed, error) {
	if !s.Reserves("", r.Filter) {
		return nil, nil
	}
	prefix, count, _ := strings.Cut(r.Filter, "/")
	last, err := strconv.Atoi(count)
	if err != nil {
		return nil, fmt.Errorf("expected a number: %w", mqtt.TopicFilterInvalid)
	}
	return &broker.Feed{
		Filter: r.Filter, Filters: []string{r.MountPoint + "n/#"},
		Restart: len(r.Properties) > 0, Acknowledged: prefix == "$work",
		Open: func(_ context.Context, cursor []byte) (broker.FeedReader, error) {
			s.readers.Add(1)
			at, _ := strconv.Atoi(string(cursor))
			return &countingReader{s, r.MountPoint, at, last, prefix == "$work"}, nil
		},
	}, nil
}

type countingReader struct {
	source       *counting
	mount        string
	at, last     int
	acknowledged bool
}

func (r *countingReader) Next(ctx context.Context, limit int) (page broker.FeedPage, _ error) {
	if err := r.source.failure.Swap(nil); err != nil {
		return page, *err
	}
	if r.at == r.last {
		<-ctx.Done()
		return page, ctx.Err()
	}
	first := r.at + 1
	for r.at < r.last && len(page.Messages) < limit {
		r.at++
		page.Messages = append(page.Messages, &store.Message{
			Topic: fmt.Sprintf("%sn/%d", r.mount, r.at%2), Payload: fmt.Appendf(nil, "%100d", r.at),
		})
	}
	r.source.pulled.Add(int64(len(page.Messages)))
	if r.acknowledged {
		page.Done = func(index int, outcome error) {
			r.source.mu.Lock()
			defer r.source.mu.Unlock()
			r.source.outcomes[first+index] = outcome
		}
	}
	return page, nil
}

func (r *countingReader) Cursor() []byte { return []byte(strconv.Itoa(r.at)) }
func (r *countingReader) Close()         { r.source.readers.Add(-1) }

// feedSite is a broker with a counting source, in a bubble of synctest.
type feedSite struct {
	*counting
	t *testing.T
	b *broker.Broker
	l *memnet.Listener
}

func withFeedSite(t *testing.T, o broker.Options, test func(*testing.T, feedSite)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		source := &counting{outcomes: make(map[int]error)}
		o.Feeds = []broker.FeedSource{source}
		b, l := serve(t, o)
		synctest.Wait()
		test(t, feedSite{source, t, b, l})
	})
}

func (s feedSite) connect(stored bool) *servertest.Client {
	s.t.Helper()
	p := mqtt.Connect{Version: mqtt.V5, ClientID: "reader", CleanStart: !stored}
	if stored {
		p.Properties.SetSessionExpiry(3600)
	}
	near, far := net.Pipe() // It has no buffer, so unread messages wait in the broker.
	s.b.ServeConn(s.l, far)
	c := servertest.NewClient(s.t, near, mqtt.V5)
	c.Connect(p)
	return c
}

func (s feedSite) hasCursors() bool {
	synctest.Wait()
	_, found, _ := s.b.Store().Get("feed/cursors", "reader")
	return found
}

func numberOf(p *mqtt.Publish) int {
	n, _ := strconv.Atoi(strings.TrimSpace(string(p.Payload)))
	return n
}

// expectNumbers receives and acknowledges the numbers from first to last.
func expectNumbers(t *testing.T, c *servertest.Client, first, last int) {
	t.Helper()
	for want := first; want <= last; want++ {
		p := c.Message()
		if numberOf(p) != want {
			t.Fatalf("got %d, want %d", numberOf(p), want)
		}
		c.Acknowledge(p)
	}
}

func TestAFeedIsPulledOnlyAsFastAsItsClientReads(t *testing.T) {
	for _, stored := range []bool{false, true} {
		for qos := range mqtt.SubscribeOptions(3) {
			withFeedSite(t, broker.Options{}, func(t *testing.T, s feedSite) {
				c := s.connect(stored)
				c.Subscribe("$count/1000000", qos)
				synctest.Wait()
				if n := s.pulled.Load(); n == 0 || n > 2000 || qos > 0 && n > 400 {
					t.Errorf("stored %v, QoS %d: %d messages were pulled", stored, qos, n)
				}
				expectNumbers(t, c, 1, int(s.pulled.Load())+1000)
				_ = c.Close()
				synctest.Wait()
				if n := s.readers.Load(); n != 0 {
					t.Errorf("%d readers are open", n)
				}
			})
		}
	}
}

func TestAStoredSessionContinuesItsFeed(t *testing.T) {
	withFeedSite(t, broker.Options{}, func(t *testing.T, s feedSite) {
		c := s.connect(true)
		c.Subscribe("$count/2000", 2)
		for first := 1; first < 1500; first += 300 {
			expectNumbers(t, c, first, first+299)
			c.Ping()
			c = s.connect(true) // It takes the session over.
			c.Subscribe("$count/2000", 2)
		}
		expectNumbers(t, c, 1501, 2000)

		again := &mqtt.Subscribe{
			PacketID: 9, Subscriptions: []mqtt.Subscription{{Filter: "$count/2000", Options: 1}},
		}
		again.Properties.AddUser("from", "the beginning")
		c.Send(again)
		servertest.Expect[*mqtt.Suback](c)
		expectNumbers(t, c, 1, 2000)
	})
}

func TestCursorsEndWithTheirSubscriptionOrSession(t *testing.T) {
	withFeedSite(t, broker.Options{}, func(t *testing.T, s feedSite) {
		c := s.connect(true)
		c.Subscribe("$count/1", 0)
		expectNumbers(t, c, 1, 1)
		_ = c.Close()
		c = s.connect(true)
		if got := c.Ping(); len(got) > 0 || !s.hasCursors() {
			t.Fatalf("the cursor is lost, and %d messages come again", len(got))
		}
		c.Send(&mqtt.Unsubscribe{PacketID: 1, Filters: []string{"$count/1"}})
		servertest.Expect[*mqtt.Unsuback](c)
		if s.hasCursors() || s.readers.Load() != 0 {
			t.Error("the feed has outlived its subscription")
		}
		c.Subscribe("$count/1", 1)
		expectNumbers(t, c, 1, 1)
		s.connect(false)
		if s.hasCursors() {
			t.Error("the cursor has outlived its session")
		}
	})
}

func TestWrongRequestsForFeedsAreRefused(t *testing.T) {
	withFeedSite(t, broker.Options{}, func(t *testing.T, s feedSite) {
		c := s.connect(false)
		for i := range 16 {
			c.Subscribe("$count/"+strings.Repeat("0", i+1), 0)
		}
		for filter, want := range map[string]mqtt.ReasonCode{
			"$count/x":          mqtt.TopicFilterInvalid,
			"$share/g/$count/1": mqtt.SharedSubscriptionsNotSupported,
			"$count/1":          mqtt.QuotaExceeded,
		} {
			c.Send(&mqtt.Subscribe{
				PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: filter}},
			})
			ack := servertest.Expect[*mqtt.Suback](c)
			if ack.Reasons[0] != want || len(ack.Properties.ReasonString) == 0 {
				t.Errorf("%s: %v %q", filter, ack.Reasons, ack.Properties.ReasonString)
			}
		}
		if code := c.Publish("$count/0", "forged", 1); code != mqtt.TopicNameInvalid {
			t.Errorf("publishing below the prefix: %v", code)
		}
		inject(t, s.b, &store.Message{Topic: "$count/0", Payload: []byte("forged")})
		if got := c.Ping(); len(got) > 0 {
			t.Errorf("a feed has got the routed message %q", got[0].Payload)
		}
	})
}

func TestTheRulesAreAskedAboutWhatAFeedStandsFor(t *testing.T) {
	r := &rules{}
	withFeedSite(t, broker.Options{Authorizer: r}, func(t *testing.T, s feedSite) {
		c := s.connect(true)
		r.set(broker.ActionSubscribe, "reader n/#")
		if code, _ := c.TrySubscribe("$count/4", 1); code != mqtt.NotAuthorized {
			t.Errorf("got %v", code)
		}
		r.set(broker.ActionReceive, "reader n/1")
		c.Subscribe("$count/4", 1)
		expectNumbers(t, c, 2, 2)
		expectNumbers(t, c, 4, 4)

		r.set(broker.ActionSubscribe, "reader $count/4", "reader $count/1000")
		c.Subscribe("$count/1000", 1)
		if n := s.b.Recheck(nil); n != 0 {
			t.Errorf("%d subscriptions have ended because of their prefixed text", n)
		}
		_ = c.Close()
		synctest.Wait()
		r.set(broker.ActionSubscribe, "reader n/#")
		c = s.connect(true)
		synctest.Wait()
		if got, left := c.Ping(), subscriptions(s.b); len(got) > 0 || len(left) > 0 {
			t.Errorf("after the right has ended: %d messages, and %q", len(got), left)
		}

		r.set(broker.ActionSubscribe)
		c.Subscribe("$count/2", 1)
		expectNumbers(t, c, 1, 2)
	})
}

func TestAnAcknowledgedFeedLearnsEachOutcome(t *testing.T) {
	r := &rules{}
	r.set(broker.ActionReceive, "reader n/1")
	for _, stored := range []bool{false, true} {
		o := broker.Options{Authorizer: r, Limits: broker.Limits{MaxInflight: 2}}
		withFeedSite(t, o, func(t *testing.T, s feedSite) {
			c := s.connect(stored)
			if code, _ := c.TrySubscribe("$work/100", 2); code != 1 {
				t.Errorf("granted: %v", code)
			}
			second, fourth := c.Message(), c.Message()
			synctest.Wait()
			if n := s.pulled.Load(); n != 4 {
				t.Errorf("%d messages were pulled for a full window", n)
			}
			c.Send(&mqtt.Unsubscribe{PacketID: 1, Filters: []string{"$work/100"}})
			servertest.Expect[*mqtt.Unsuback](c)
			c.Acknowledge(second)
			c.Send(&mqtt.Ack{
				Kind: mqtt.PUBACK, PacketID: fourth.PacketID, Reason: mqtt.PayloadFormatInvalid,
			})
			synctest.Wait()
			s.mu.Lock()
			defer s.mu.Unlock()
			want := map[int]error{
				1: broker.ErrNotDelivered, 2: nil, 3: broker.ErrNotDelivered,
				4: mqtt.PayloadFormatInvalid,
			}
			if !maps.Equal(s.outcomes, want) || s.readers.Load() != 0 {
				t.Errorf("stored %v: %v, with %d readers", stored, s.outcomes, s.readers.Load())
			}
		})
	}
}

// resetConn behaves like a socket whose client has left with a reset: once isReset is set, writes
// fail, and what the client has sent can still be read.
type resetConn struct {
	net.Conn
	isReset atomic.Bool
}

func (c *resetConn) Write(p []byte) (int, error) {
	if c.isReset.Load() {
		return 0, syscall.EPIPE
	}
	return c.Conn.Write(p)
}

func (*resetConn) Close() error { return nil }

func TestAnAcknowledgementCountsAfterAWriteHasFailed(t *testing.T) {
	for _, expiry := range []uint32{0, 3600} {
		o := broker.Options{Limits: broker.Limits{MaxInflight: 2}}
		withFeedSite(t, o, func(t *testing.T, s feedSite) {
			near, far := net.Pipe()
			socket := &resetConn{Conn: far}
			s.b.ServeConn(s.l, socket)
			c := servertest.NewClient(t, near, mqtt.V5)
			connect := mqtt.Connect{Version: mqtt.V5, ClientID: "reader"}
			connect.Properties.SetSessionExpiry(expiry)
			c.Connect(connect)
			c.Subscribe("$work/100", 1)
			first, second := c.Message(), c.Message()
			socket.isReset.Store(true)
			c.Acknowledge(first) // The broker tries to write the third message.
			synctest.Wait()
			c.Acknowledge(second)
			_ = near.Close()
			synctest.Wait()
			s.mu.Lock()
			defer s.mu.Unlock()
			outcome, isKnown := s.outcomes[2]
			if !isKnown || outcome != nil || s.readers.Load() != 0 {
				t.Errorf("expiry %d: %v, with %d readers", expiry, s.outcomes, s.readers.Load())
			}
		})
	}
}

func TestAFeedSurvivesAFailureAndEndsWithItsSource(t *testing.T) {
	withFeedSite(t, broker.Options{}, func(t *testing.T, s feedSite) {
		c := s.connect(true)
		c.Subscribe("$count/1000000", 0)
		s.failure.Store(new(error(mqtt.ServerUnavailable)))
		expectNumbers(t, c, 1, 4000)
		s.failure.Store(new(fmt.Errorf("it was deleted: %w", mqtt.TopicFilterInvalid)))
		p := c.Receive()
		for p.Type() == mqtt.PUBLISH {
			p = c.Receive()
		}
		end, ok := p.(*mqtt.Disconnect)
		if !ok || end.Reason != mqtt.TopicFilterInvalid ||
			string(end.Properties.ReasonString) != "it was deleted" {
			t.Errorf("got %+v", p)
		}
		if s.hasCursors() || len(subscriptions(s.b)) > 0 {
			t.Error("the subscription is still there")
		}
	})
}

// consulting is a Consultant that notes the filters that it is asked about.
type consulting struct {
	mu    sync.Mutex
	known map[string]bool
}

func (c *consulting) Knows(a broker.Access) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.known[string(a.Topic)]
}

func (c *consulting) Consult(_ context.Context, a broker.Access) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.known[string(a.Topic)] = true
	return nil
}

func (c *consulting) Forget(_, filter string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.known, filter)
}

func TestTheConsultantIsAskedAboutWhatAFeedStandsFor(t *testing.T) {
	var newest *consulting
	login := broker.AuthenticatorFunc(func(_ context.Context, c *broker.Client, _ []byte) error {
		newest = &consulting{known: make(map[string]bool)}
		c.Granted, c.Auth = true, newest
		return nil
	})
	withFeedSite(t, broker.Options{Authenticator: login}, func(t *testing.T, s feedSite) {
		expect := func(when string, want map[string]bool) {
			t.Helper()
			synctest.Wait()
			if !maps.Equal(newest.known, want) {
				t.Errorf("%s it knows %v", when, newest.known)
			}
		}
		unsubscribe := func(c *servertest.Client, filter string) {
			c.Send(&mqtt.Unsubscribe{PacketID: 1, Filters: []string{filter}})
			servertest.Expect[*mqtt.Unsuback](c)
		}
		s.connect(true).Subscribe("$count/0", 1)
		expect("after SUBSCRIBE", map[string]bool{"n/#": true})
		c := s.connect(true)
		expect("in the resumed session", map[string]bool{"n/#": true})
		c.Subscribe("n/#", 1)
		unsubscribe(c, "n/#")
		expect("after the end of an ordinary subscription", map[string]bool{"n/#": true})
		unsubscribe(c, "$count/0")
		expect("after the end of the feed", nil)
	})
}
