package integration

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/brokertest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

const floor, window = 1000, 20

// smallVolume is a store on a disk whose room the test decides.
type smallVolume struct {
	*disk.Store
	free, margin, asked atomic.Int64
}

func (v *smallVolume) QueueRoom() (_, _ int64, _ bool) {
	v.asked.Add(1)
	return v.free.Load(), v.margin.Load(), true
}

func openVolume(t *testing.T, dir string, free int64) *smallVolume {
	t.Helper()
	s, err := disk.Open(dir, disk.Options{Sync: disk.SyncNever})
	if err != nil {
		t.Fatal(err)
	}
	v := &smallVolume{Store: s}
	v.free.Store(free)
	return v
}

// site is a broker to which a test publishes numbered messages.
type site struct {
	*broker.Broker
	t       *testing.T
	address net.Addr
	topic   string
	sent    int
}

func startSite(t *testing.T, o broker.Options) *site {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return &site{Broker: brokertest.Start(t, o, l), t: t, address: l.Addr(), topic: "t"}
}

// publish sends n messages of one size, and waits until they are durable.
func (s *site) publish(n int) {
	s.t.Helper()
	for i := range n {
		m := &store.Message{Topic: s.topic, Payload: fmt.Appendf(nil, "%06d", s.sent), QoS: 1}
		s.sent++
		publish := s.Publish
		if i%50 == 49 || i == n-1 {
			publish = func(m *store.Message) error { return s.PublishAndWait(s.t.Context(), m) }
		}
		if err := publish(m); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s *site) dropped() int { return int(s.Stats().Dropped[broker.DropQueueFull]) }

func (s *site) queued(id string) int {
	session, _ := s.Session(id, "")
	q, err := session.Queue()
	if err != nil {
		s.t.Fatal(err)
	}
	return q.Messages + q.InFlight
}

// publishUntilTrimmed sends n messages to a queue that stays at its length, in parts that fit its
// slack however late the trimmer runs.
func (s *site) publishUntilTrimmed(id string, n, length int) {
	s.t.Helper()
	for part := 1; n > 0; n, part = n-part, 250 {
		dropped := s.dropped()
		s.publish(part)
		testenv.Until(s.t, "the queue is trimmed", func() bool {
			return s.queued(id) == length && s.dropped() == dropped+part
		})
	}
}

func (s *site) subscribe(id, filter string, isClean bool) *servertest.Client {
	c := servertest.MustConnect(s.t, s.address,
		mqtt.Connect{Version: mqtt.V311, ClientID: id, CleanStart: isClean})
	if isClean || s.sent == 0 { // Otherwise the session is there, and sends messages.
		c.Subscribe(filter, 1)
	}
	return c
}

func (s *site) leave(id string) {
	s.subscribe(id, s.topic, false).Send(&mqtt.Disconnect{})
	testenv.Until(s.t, "the client has left", func() bool { return len(s.Clients()) == 0 })
}

// numbersFrom returns a function that takes the next message of a client, and returns its number.
func numbersFrom(c *servertest.Client) func() int {
	return func() int {
		p := servertest.Expect[*mqtt.Publish](c)
		c.Acknowledge(p)
		n, _ := strconv.Atoi(string(p.Payload))
		return n
	}
}

func (s *site) comeBack(id string) func() int {
	return numbersFrom(
		servertest.MustConnect(s.t, s.address, mqtt.Connect{Version: mqtt.V311, ClientID: id}))
}

// expectNewest takes so many messages. They must be in order, and end with the newest ones, after
// at most a window of old ones that were in flight.
func (s *site) expectNewest(next func() int, length int) {
	s.t.Helper()
	for i, last := 0, -1; i < length; i++ {
		n := next()
		if n <= last || i >= window && n != s.sent-length+i {
			s.t.Fatalf("message %d of %d has the number %d, after %d; %d were sent", i, length, n,
				last, s.sent)
		}
		last = n
	}
}

var filters = []store.Subscription{{Filter: "t", Options: 1}}

// storedQueues are the kinds of stored queues. Each function makes one with the id q, whose
// receiver takes nothing before its result is called.
var storedQueues = map[string]func(*site) (resume func() (next func() int)){
	"a client that is away": func(s *site) func() func() int {
		if s.sent == 0 {
			s.leave("q")
		}
		return func() func() int { return s.comeBack("q") }
	},
	"a client that has stalled": func(s *site) func() func() int {
		c := s.subscribe("q", "t", false)
		testenv.Until(s.t, "the window is full", func() bool {
			session, _ := s.Session("q", "")
			q, _ := session.Queue()
			return s.sent == 0 || q.InFlight == window
		})
		return func() func() int { return numbersFrom(c) }
	},
	"a consumer": func(s *site) func() func() int {
		c, err := s.Consume(s.t.Context(), broker.MailboxOptions{
			ID: "q", Stored: true, Filters: filters, Floor: store.Limit{Messages: floor},
		})
		if err != nil {
			s.t.Fatal(err)
		}
		next := func() int {
			one := make([]store.Delivery, 0, 1)
			for one = c.Next(one); len(one) == 0; one = c.Next(one) {
				<-c.Ready()
			}
			n, _ := strconv.Atoi(string(one[0].Message.Payload))
			return n
		}
		return func() func() int { return next }
	},
	"a link that is down": func(s *site) func() func() int {
		link, err := s.OpenLink(s.t.Context(),
			broker.MailboxOptions{ID: "q", Stored: true, Filters: filters})
		if err != nil {
			s.t.Fatal(err)
		}
		return func() func() int {
			if got := link.Waiting(); got != s.queued("q") {
				s.t.Errorf("the link shows %d messages, and has %d", got, s.queued("q"))
			}
			far := startSite(s.t, broker.Options{})
			next := numbersFrom(far.subscribe("far", "t", true))
			nc, err := new(net.Dialer).DialContext(s.t.Context(), "tcp", far.address.String())
			if err != nil {
				s.t.Fatal(err)
			}
			peer := broker.Peer{Connect: mqtt.Connect{Version: mqtt.V311, ClientID: "link"}}
			go func() { _ = link.Run(s.t.Context(), nc, peer) }()
			return next
		}
	},
}

func TestAStoredQueueGrowsWhileThereIsRoomAndThenKeepsItsLengthAndTheNewest(t *testing.T) {
	t.Parallel()
	for name, open := range storedQueues {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const length = 3 * floor
			dir := t.TempDir()
			t.Run("with room", func(t *testing.T) {
				s := startSite(t, broker.Options{Store: openVolume(t, dir, 1<<30)})
				open(s)
				s.publish(length)
				if s.dropped() != 0 {
					t.Errorf("%d messages are dropped", s.dropped())
				}
			})
			// Another program has filled the disk.
			s := startSite(t, broker.Options{Store: openVolume(t, dir, 0)})
			s.sent = length
			resume := open(s)
			s.publishUntilTrimmed("q", 2*floor, length)
			s.expectNewest(resume(), length)
		})
	}
}

func TestAQueueKeepsItsFloorWithoutRoomAndGrowsWhenThereIsSome(t *testing.T) {
	t.Parallel()
	volume := openVolume(t, t.TempDir(), 0)
	s := startSite(t, broker.Options{Store: volume})
	s.leave("q")
	s.publish(floor)
	s.publishUntilTrimmed("q", floor, floor)
	volume.free.Store(1 << 30)
	dropped := s.dropped()
	s.publish(floor / 2)
	s.expectNewest(s.comeBack("q"), floor+floor/2)
	if s.dropped() != dropped {
		t.Errorf("%d messages are dropped although there is room", s.dropped()-dropped)
	}
}

func TestOnANearlyFullDiskTheLongestQueueGivesUpWhatOthersGain(t *testing.T) {
	t.Parallel()
	const margin, length, gained = 1 << 20, 3 * floor, floor / 2
	volume := openVolume(t, t.TempDir(), 3*margin)
	volume.margin.Store(margin)
	s := startSite(t, broker.Options{Store: volume})
	s.leave("long")
	s.topic = "u"
	s.leave("short")
	s.topic = "t"
	s.publish(length)

	// Each message leads to a weighing, which asks the volume for its room.
	const probes = 5
	s.topic = "u"
	for range probes {
		asked := volume.asked.Load()
		s.publish(1)
		testenv.Until(t, "the queues are weighed",
			func() bool { return volume.asked.Load() > asked })
	}
	volume.free.Store(1) // Another program fills the disk, which alone takes nothing from a queue.
	s.publish(gained)
	testenv.Until(t, "the long queue has given way", func() bool { return s.dropped() >= gained })
	if s.queued("short") != probes+gained || s.dropped() > probes+gained {
		t.Errorf("the short queue has %d messages, and %d are dropped", s.queued("short"),
			s.dropped())
	}
}

func TestAQueueAtItsFloorDoesNotFillTheDiskWithLargerMessages(t *testing.T) {
	t.Parallel()
	s := startSite(t, broker.Options{Store: openVolume(t, t.TempDir(), 0)})
	s.leave("q")
	s.publish(floor)
	s.publishUntilTrimmed("q", 1, floor)
	large := &store.Message{Topic: "t", Payload: make([]byte, 100<<10), QoS: 1}
	for range 50 {
		dropped := s.dropped()
		if err := s.PublishAndWait(t.Context(), large); err != nil {
			t.Fatal(err)
		}
		testenv.Until(t, "a message is dropped", func() bool { return s.dropped() > dropped })
	}
	session, _ := s.Session("q", "")
	if q, err := session.Queue(); err != nil || q.Bytes > 5<<19 || s.queued("q") != floor {
		t.Errorf("the queue has %+v: %v", q, err)
	}
}

func TestALargeFloorOnANearlyFullDiskDisplacesNothing(t *testing.T) {
	t.Parallel()
	volume := openVolume(t, t.TempDir(), 1)
	volume.margin.Store(1000)
	s := startSite(t, broker.Options{Store: volume})
	s.leave("q")
	s.publish(floor)
	s.publishUntilTrimmed("q", 1, floor)
	s.publishUntilTrimmed("q", floor, floor)
	next, last := s.comeBack("q"), 0
	for range floor {
		last = next()
	}
	if last == s.sent-1 {
		t.Error("the queue has taken the newest message")
	}
}

func TestQueuesInMemoryLeaveRoomForOthersAndGiveItBack(t *testing.T) {
	t.Parallel()
	const weight, length = 256 + len("t000000"), 4 * floor
	limits := broker.Limits{QueueMemory: 2 * length * int64(weight)}
	s := startSite(t, broker.Options{Limits: limits})
	for round := range 2 {
		stalled, dropped := s.subscribe("q", "t", true), s.dropped()
		s.publish(3 * length)
		if got := s.queued("q"); got != length+window || s.dropped()-dropped != 3*length-got {
			t.Fatalf("round %d: %d are queued, and %d dropped", round, got, s.dropped()-dropped)
		}
		other := s.subscribe("other", "t", true)
		s.publish(length / 2)
		s.expectNewest(numbersFrom(other), length/2)
		if round == 1 {
			s.expectNewest(numbersFrom(stalled), length+window)
		}
		other.Close()
		stalled.Close()
		testenv.Until(t, "both have left", func() bool { return s.Stats().Sessions == 0 })
	}
}

func TestASharedSubscriptionPrefersShortQueuesAndLosesNothing(t *testing.T) {
	t.Parallel()
	s := startSite(t, broker.Options{})
	s.subscribe("first", "$share/g/t", true)
	s.publish(2 * floor)
	s.subscribe("second", "$share/g/t", true)
	s.publish(floor)
	if first, second := s.queued("first"), s.queued("second"); first != 2*floor || second != floor {
		t.Errorf("the members have %d and %d messages", first, second)
	}
	s.publish(2 * floor)
	if all := s.queued("first") + s.queued("second"); all != s.sent || s.dropped() != 0 {
		t.Errorf("%d of %d messages are queued, and %d dropped", all, s.sent, s.dropped())
	}
}

func TestWrittenLimitsDropTheNewestMessage(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		limits broker.Limits
		length int
	}{
		"messages": {broker.Limits{MaxQueuedMessages: 1200}, 1200},
		"bytes":    {broker.Limits{MaxQueuedBytes: 1500 * int64(len("t000000"))}, 1500},
		"no room":  {broker.Limits{QueueMemory: 1, DropNewest: true}, floor},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startSite(t, broker.Options{Limits: c.limits})
			next := numbersFrom(s.subscribe("q", "t", true))
			s.publish(2 * floor)
			if want := s.sent - c.length - window; s.dropped() != want {
				t.Errorf("%d messages are dropped, want %d", s.dropped(), want)
			}
			for want := range c.length + window {
				if got := next(); got != want {
					t.Fatalf("got message %d, want %d", got, want)
				}
			}
		})
	}
}

// storeSession stores a session q that is subscribed, with the commands that stage adds.
func storeSession(t *testing.T, dir string, expiry uint32, stage func(*store.Tx, store.Ref)) {
	t.Helper()
	s := openVolume(t, dir, 0)
	if err := s.Start(func([]any) {}, store.Recovery{}); err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	s.Attach(t.Context(), store.Attach{ClientID: "q", Keep: true, Expiry: expiry},
		func(at store.Attached, err error) {
			if err != nil {
				done <- err
				return
			}
			tx := &store.Tx{Wait: true, Done: func(err error) { done <- err }}
			tx.Subscribe(at.Ref, filters[0])
			stage(tx, at.Ref)
			s.Commit(tx)
		})
	if err := errors.Join(<-done, s.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestASessionWithoutAnExpiryStopsGrowingAfterThirtyDays(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		expiry uint32
		ago    time.Duration
		length int
	}{
		"29 days":        {store.ExpiryNever, 29 * day, 2 * floor},
		"31 days":        {store.ExpiryNever, 31 * day, floor},
		"its own expiry": {uint32((90 * day).Seconds()), 31 * day, 2 * floor},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			storeSession(t, dir, c.expiry, func(tx *store.Tx, ref store.Ref) {
				tx.Detach(ref, time.Now().Add(-c.ago), c.expiry, time.Time{})
			})
			s := startSite(t, broker.Options{Store: openVolume(t, dir, 1<<30)})
			s.publish(2 * floor)
			if s.queued("q") != c.length || s.dropped() != s.sent-c.length {
				t.Fatalf("%d messages are queued, and %d dropped", s.queued("q"), s.dropped())
			}
			// The session has stayed, and grows again once its client has been back.
			s.leave("q")
			dropped := s.dropped()
			s.publish(floor)
			if s.dropped() != dropped {
				t.Errorf("%d messages are dropped after a return", s.dropped()-dropped)
			}
		})
	}
}

func TestMessagesAtQoS2ThatMayHaveLeftBeforeACrashAreNotDisplaced(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	// Without a Detach, the client was connected when the broker ended.
	storeSession(t, dir, store.ExpiryNever, func(tx *store.Tx, ref store.Ref) {
		for n := range floor {
			m := &store.Message{Topic: "t", Payload: fmt.Appendf(nil, "%06d", n), QoS: 2}
			tx.Enqueue(ref, store.Delivery{Message: m, QoS: 2}, store.Limit{})
		}
	})
	s := startSite(t, broker.Options{Store: openVolume(t, dir, 0)})
	for _, n := range []int{1, 5 * window} {
		s.publish(n)
		testenv.Until(t, "the queue is trimmed", func() bool { return s.queued("q") == floor })
	}
	c := servertest.MustConnect(t, s.address, mqtt.Connect{Version: mqtt.V311, ClientID: "q"})
	for want := range window {
		if p := servertest.Expect[*mqtt.Publish](c); int(p.PacketID) != want+1 || !p.Dup {
			t.Fatalf("message %d has the packet id %d, and DUP is %t", want, p.PacketID, p.Dup)
		}
	}
}
