package integration_test

// These tests are not in package broker, because Shift concerns the whole process.

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/testkit/brokertest"
	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

const day = 24 * time.Hour

// in1970 is the Shift of a machine that has just started without a battery.
var in1970 = time.Until(time.Unix(60, 0))

// machine is a broker that can be started again.
type machine struct {
	*broker.Broker
	t    *testing.T
	dir  string // of the store; empty: it is in memory
	net  *memnet.Listener
	late atomic.Bool // the store gets no Detach, as if the process were killed before
}

type lateStore struct {
	store.Store
	m *machine
}

func (s lateStore) Commit(tx *store.Tx) {
	if s.m.late.Load() && slices.ContainsFunc(tx.Commands, func(c store.Command) bool {
		return c.Op == store.Detach
	}) {
		tx.Done(store.ErrClosed)
		return
	}
	s.Store.Commit(tx)
}

func boot(t *testing.T, dir string, shift time.Duration) *machine {
	t.Helper()
	clock.Shift(shift)
	m := &machine{t: t, dir: dir, net: memnet.Listen()}
	o := broker.Options{Limits: broker.Limits{RetainedSweep: time.Minute}}
	if dir != "" {
		s, err := disk.Open(dir, disk.Options{Sync: disk.SyncNever})
		if err != nil {
			t.Fatal(err)
		}
		o.Store = lateStore{s, m}
	}
	t.Cleanup(func() { clock.Shift(0) })
	m.Broker = brokertest.Start(t, o, m.net)
	return m
}

func (m *machine) stop() { _ = m.Shutdown(context.Background()) }

func (m *machine) restart(shift time.Duration) *machine {
	m.stop()
	return boot(m.t, m.dir, shift)
}

// connect connects a client whose session lasts for seven days. A will waits for an hour.
func (m *machine) connect(id string, will bool) (c *servertest.Client, present bool) {
	nc, err := m.net.Dial()
	if err != nil {
		m.t.Fatal(err)
	}
	p := mqtt.Connect{Version: mqtt.V5, ClientID: id}
	p.Properties.SetSessionExpiry(uint32(7 * day / time.Second))
	if will {
		p.Will = &mqtt.Will{Topic: "will", Payload: []byte("gone"), Retain: true}
		p.Will.Properties.SetWillDelay(3600)
	}
	c = servertest.NewClient(m.t, nc, mqtt.V5)
	return c, c.Connect(p).SessionPresent
}

// leave makes a session with a subscription and a will, whose client is away.
func (m *machine) leave() {
	c, _ := m.connect("sub", true)
	c.Subscribe("t", 1)
	_ = c.Close()
	testenv.Until(m.t, "the client is away", func() bool { return m.left() > 0 })
}

// left returns how long the session of leave still lasts.
func (m *machine) left() time.Duration {
	for s := range m.Sessions() {
		if a, ok := s.Absence(); ok && s.ID() == "sub" {
			return a.Expires.Sub(clock.Now())
		}
	}
	return 0
}

// publish publishes a retained message that expires after a day.
func (m *machine) publish(payload string) {
	c, _ := m.connect("pub", false)
	p := mqtt.Publish{Topic: []byte("t"), Payload: []byte(payload), QoS: 1, Retain: true}
	p.Properties.SetMessageExpiry(uint32(day / time.Second))
	if code := c.PublishPacket(p); code.Failed() {
		m.t.Fatal(code)
	}
	_ = c.Close()
}

func near(d, want time.Duration) bool { return (d - want).Abs() < 10*time.Minute }

func TestStoredDeadlinesFollowTheClock(t *testing.T) {
	for name, c := range map[string]struct {
		first, set, next time.Duration // the clock at first, after a jump, and at the next start
		killed           bool
	}{
		"1970 is set":          {first: in1970},
		"1970 was never set":   {first: in1970, set: in1970},
		"forward":              {set: 30 * day, next: 30 * day},
		"forward, then killed": {set: 30 * day, next: 30 * day, killed: true},
		"back":                 {first: 30 * day},
		"back, then killed":    {first: 30 * day, killed: true},
	} {
		t.Run(name, func(t *testing.T) {
			m := boot(t, t.TempDir(), c.first)
			m.leave()
			m.publish("before")
			m.restart(c.first).stop() // so that the store has all
			m = boot(t, m.dir, c.first)
			m.late.Store(c.killed)
			clock.Shift(c.set)
			m.publish("after")
			m = m.restart(c.next)
			if left := m.left(); !near(left, 7*day) {
				t.Errorf("the session lasts for %v", left)
			}
			m = m.restart(c.next + day/48)
			if left := m.left(); !near(left, 7*day-day/48) {
				t.Errorf("half an hour later the session lasts for %v", left)
			}
			sub, present := m.connect("sub", false)
			if !present || m.Retained().Get("will") != nil {
				t.Fatalf("session present: %v; will: %v", present, m.Retained().Get("will"))
			}
			for _, want := range []string{"before", "after"} {
				p := sub.Message()
				left := seconds(p.Properties.MessageExpiry)
				if string(p.Payload) != want || left > day || left < day-time.Hour {
					t.Errorf("got %q for %v, want %q", p.Payload, left, want)
				}
			}
		})
	}
}

func seconds(n uint32) time.Duration { return time.Duration(n) * time.Second }

func TestAStartIn1970MovesNoDeadline(t *testing.T) {
	m := boot(t, t.TempDir(), 0)
	m.leave()
	m = m.restart(in1970)
	clock.Shift(2 * day)
	testenv.Until(t, "five days are left", func() bool { return near(m.left(), 5*day) })
	m = m.restart(2 * day)
	if !near(m.left(), 5*day) {
		t.Errorf("the session lasts for %v", m.left())
	}
}

func TestTimeWithoutTheBrokerCounts(t *testing.T) {
	m := boot(t, t.TempDir(), 0)
	m.leave()
	m.publish("x")
	m = m.restart(8 * day)
	if _, present := m.connect("sub", false); present || m.Retained().Get("t") != nil {
		t.Errorf("session present: %v; retained: %v", present, m.Retained().Get("t"))
	}
}

func TestAShutdownPublishesNoDelayedWill(t *testing.T) {
	m := boot(t, t.TempDir(), 0)
	m.connect("sub", true)
	m = m.restart(day / 48)
	if m.Retained().Get("will") != nil {
		t.Fatal("the will was published early")
	}
	m = m.restart(day / 12)
	testenv.Until(t, "the will comes", func() bool { return m.Retained().Get("will") != nil })
}

func TestIntervalsDoNotDependOnTheClock(t *testing.T) {
	for _, by := range []time.Duration{400 * day, -400 * day} {
		synctest.Test(t, func(t *testing.T) {
			const today = 30 * 365 * day // virtual time begins in 2000
			m := boot(t, "", today)
			m.publish("x")
			clock.Shift(today + by)
			time.Sleep(day - time.Second)
			if m.Retained().Get("t") == nil {
				t.Errorf("%v: the message has expired early", by)
			}
			time.Sleep(2 * time.Minute)
			if n := m.Stats().Retained; n != 0 {
				t.Errorf("%v: the message was not removed", by)
			}
		})
	}
}
