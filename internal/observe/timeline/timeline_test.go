package timeline

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/mqtt"
)

// client returns a client with an address of its own.
func client(id string) *broker.Client {
	return &broker.Client{
		ID: id, Username: "ann", Listener: ":1883",
		RemoteAddr: &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1), Port: 5000},
	}
}

func why(a broker.Access) *reason.Reason {
	return reason.OfDenial(a.Action, "acl:7 denies "+string(a.Topic), "acl_file", "acl")
}

var find = reason.New(config.Default())

// show returns events as text, the newest first.
func show(events []Event) string {
	var lines []string
	for i := range events {
		e := &events[i]
		line := fmt.Sprintf("%s %s", e.Client, e.Event)
		for _, s := range []string{e.Cause, e.By, e.Topic, e.Reason} {
			if s != "" {
				line += " " + s
			}
		}
		if e.Several {
			line += " and others"
		}
		if e.Count != 1 {
			line += fmt.Sprint(" x", e.Count)
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}

func expect(t *testing.T, got []Event, want ...string) {
	t.Helper()
	if got, want := show(got), strings.Join(want, "\n"); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestEachEventHasItsReason(t *testing.T) {
	t.Parallel()
	tl := New()
	e, c := tl.Observe(find, why), client("a")
	e.Refused(c, fmt.Errorf("wrong password: %w", mqtt.NotAuthorized))
	e.Connected(c)
	e.Subscribed(c, "x/#", 1)
	e.Unsubscribed(c, "x/#")
	e.Denied(broker.Access{Client: c, Action: broker.ActionPublish, Topic: []byte("x")})
	e.Limited(c, "y", io.ErrShortBuffer)
	e.Dropped("a", broker.DropQueueFull, "x")
	e.Panicked(c, "secret", nil, nil)
	e.Disconnected(c, mqtt.SessionTakenOver)
	e.Connected(c)
	e.Disconnected(c, nil)
	got := tl.Events(Filter{}, 100)
	expect(t, got,
		"a disconnected disconnect client the client sent DISCONNECT",
		"a connected",
		"a disconnected taken_over broker a newer connection took over its client id",
		"a fault an internal fault, see the log",
		"a dropped queue_full x the queue of the client is full",
		"a limited subscribe y short buffer",
		"a denied publish x acl:7 denies x",
		"a unsubscribed x/#",
		"a subscribed x/#",
		"a connected",
		"a refused credentials wrong password")
	for i := range got {
		e := &got[i]
		if e.Address != "10.0.0.1:5000" || e.User != "ann" || e.Listener != ":1883" ||
			e.Seq != uint64(len(got)-i) || time.Since(e.Time) > time.Minute {
			t.Errorf("%+v", e)
		}
	}
}

func TestWhatRepeatsIsCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tl := New()
		e, c := tl.Observe(find, why), client("a")
		e.Connected(c)
		deny := func(topic string) {
			e.Denied(broker.Access{Client: c, Action: broker.ActionPublish, Topic: []byte(topic)})
		}
		for range 3 {
			e.Dropped("a", broker.DropQueueFull, "x")
			deny("one")
		}
		expect(t, tl.Events(Filter{}, 100), "a denied publish one acl:7 denies one x3",
			"a dropped queue_full x the queue of the client is full x3", "a connected")

		for i := range 1000 {
			deny(fmt.Sprint(i))
		}
		deny("one")
		expect(t, tl.Events(Filter{Events: []reason.Event{reason.Denied}}, 100),
			"a denied publish one acl:7 denies one x4", "a denied publish 3 and others x997",
			"a denied publish 2 acl:7 denies 2", "a denied publish 1 acl:7 denies 1",
			"a denied publish 0 acl:7 denies 0")

		time.Sleep(foldTime) // virtual time
		deny("one")
		e.Disconnected(c, io.EOF)
		deny("one") // its will
		expect(t, tl.Events(Filter{}, 4), "a denied publish one acl:7 denies one",
			"a disconnected closed network "+
				"the client closed the connection without DISCONNECT", "a denied publish one acl:7 denies one",
			"a denied publish one acl:7 denies one x4")
	})
}

func TestANoisyClientPushesOutOnlyItself(t *testing.T) {
	t.Parallel()
	tl := newTimeline(limits{events: 40, refused: 10, each: 8, bytes: maxBytes})
	e := tl.Observe(find, why)
	e.Connected(client("quiet"))
	for i := range 1000 {
		noisy := client("noisy")
		e.Connected(noisy)
		e.Disconnected(noisy, io.EOF)
		e.Refused(client(fmt.Sprint("stranger", i)), mqtt.NotAuthorized)
	}
	for f, want := range map[string]int{"quiet": 1, "noisy": 8, "": 19} {
		if got := tl.Events(Filter{Client: f}, 100); len(got) != want {
			t.Errorf("%q has %d events, want %d:\n%s", f, len(got), want, show(got))
		}
	}
	for i := range 100 {
		e.Connected(client(fmt.Sprint(i)))
	}
	if got := tl.Events(Filter{}, 1000); len(got) != 40 || got[39].Client != "60" {
		t.Errorf("%d events:\n%s", len(got), show(got))
	}
	if len(tl.clients) != 40 || tl.used != 40 {
		t.Errorf("%d clients, %d entries", len(tl.clients), tl.used)
	}
}

func TestLongNamesNeedLittleMemory(t *testing.T) {
	t.Parallel()
	tl := newTimeline(limits{events: 1000, refused: 1000, each: 1000, bytes: 10_000})
	e := tl.Observe(find, why)
	for i := range 100 {
		c := client(fmt.Sprint(i, strings.Repeat("é", 30_000)))
		e.Connected(c)
		e.Dropped(c.ID, broker.DropExpired, c.ID)
		if got := tl.Events(Filter{Client: c.ID}, 10); len(got) != 2 ||
			len(got[0].Client) > maxText+3 || len(got[0].Topic) > maxText+3 {
			t.Fatalf("%+v", got)
		}
		if tl.bytes > 10_000 {
			t.Fatalf("%d bytes", tl.bytes)
		}
	}
}

func TestPagesShowEachEventOnce(t *testing.T) {
	t.Parallel()
	tl := New()
	e := tl.Observe(find, why)
	const n = 3 * chunk
	for i := range n {
		e.Connected(client(fmt.Sprint(i)))
	}
	want := n
	for f := (Filter{}); ; {
		page := tl.Events(f, 100)
		for i := range page {
			want--
			if page[i].Client != fmt.Sprint(want) {
				t.Fatalf("got %s, want %d", page[i].Client, want)
			}
		}
		if len(page) == 0 {
			break
		}
		f.Before = page[len(page)-1].Seq
		e.Connected(client("new"))
	}
	if want != 0 {
		t.Errorf("%d events are missing", want)
	}
	if got := tl.Events(Filter{After: n}, 1000); len(got) != 8 {
		t.Errorf("%d new events", len(got))
	}
	if got := tl.Events(Filter{Cause: "taken_over"}, 1000); len(got) != 0 {
		t.Errorf("got %s", show(got))
	}
}

// TestAPageGoesOnAfterItsPlaceHasMoved has the event at which a search has paused happen again.
func TestAPageGoesOnAfterItsPlaceHasMoved(t *testing.T) {
	t.Parallel()
	tl := New()
	e := tl.Observe(find, why)
	for i := range 2 * chunk {
		e.Dropped(fmt.Sprint(i), broker.DropExpired, "x")
	}
	s := tl.selects(Filter{})
	found, at, more := tl.some(&s, nil, 1000, place{})
	if len(found) != chunk || !more {
		t.Fatalf("%d events, more: %v", len(found), more)
	}
	e.Dropped(fmt.Sprint(chunk), broker.DropExpired, "x") // the last one that was found
	for more {
		found, at, more = tl.some(&s, found, 1000, at)
	}
	for i := range found {
		if want := fmt.Sprint(2*chunk - 1 - i); found[i].who.id != want {
			t.Fatalf("event %d is of %s, want %s", i, found[i].who.id, want)
		}
	}
	if len(found) != 2*chunk {
		t.Errorf("%d events", len(found))
	}
}

func ofTenant(tenant, id string) *broker.Client {
	c := client(id)
	c.Tenant = &broker.Tenant{Name: tenant}
	return c
}

func TestATenantPushesOutOnlyItsOwnEvents(t *testing.T) {
	t.Parallel()
	tl := newTimeline(limits{events: 40, refused: 40, each: 8, bytes: maxBytes})
	e := tl.Observe(find, why)
	e.Connected(client("own"))
	e.Connected(ofTenant("quiet", "1"))
	for i := range 1000 {
		e.Connected(ofTenant("greedy", fmt.Sprint(i)))
		e.Refused(ofTenant(fmt.Sprint("unknown", i), "1"), mqtt.NotAuthorized)
	}
	all := tl.Events(Filter{}, 100)
	expect(t, all[38:], "1 connected", "own connected")
	if got := tl.Events(Filter{PerTenant: 1}, 100); len(got) != 4 {
		t.Errorf("with one event of each:\n%s", show(got))
	}
}

func TestATenantHasAShareOfTheMemoryLimit(t *testing.T) {
	t.Parallel()
	const limit = 32 << 20
	tl := New()
	tl.SetMemoryLimit(limit)
	e, long := tl.Observe(find, why), strings.Repeat("x", 1000)
	for i := range 2000 {
		e.Connected(ofTenant("greedy", fmt.Sprint(i, long)))
		e.Connected(client(fmt.Sprint(i)))
	}
	kept := len(tl.Events(Filter{Tenant: "greedy"}, 2000))
	if kept == 0 || (kept-1)*(eventCost+maxText) > limit/tenantDivisor {
		t.Errorf("the tenant has %d events", kept)
	}
	if own := int(tl.all.n) - kept; own != 2000 {
		t.Errorf("the broker's clients have %d events", own)
	}
}

func TestAFloodOfClientIDsPushesOutOnlyItsSource(t *testing.T) {
	t.Parallel()
	tl := newTimeline(limits{events: 40, refused: 10, each: 8, bytes: maxBytes})
	e := tl.Observe(find, why)
	e.Connected(client("door"))
	e.Refused(client("lamp"), mqtt.NotAuthorized)
	for i := range 1000 {
		script := client(fmt.Sprint("script", i))
		script.RemoteAddr = &net.TCPAddr{IP: net.IPv4(10, 0, 0, 2), Port: 1024 + i}
		e.Connected(script)
		e.Refused(script, mqtt.NotAuthorized)
	}
	expect(t, tl.Events(Filter{}, 100)[38:],
		"lamp refused credentials it may not connect", "door connected")
}

func TestAStrangerWhoNamesATenantPushesOutOnlyItsRefusals(t *testing.T) {
	t.Parallel()
	errWrongPassword := fmt.Errorf("wrong password: %w", mqtt.NotAuthorized)
	finder := reason.New(config.Default())
	finder.ForTenant = func(err error) reason.ForTenant {
		return reason.ForTenant{Exists: errors.Is(err, errWrongPassword)}
	}
	tl := newTimeline(limits{events: 40, refused: 10, each: 8, bytes: maxBytes})
	e := tl.Observe(finder, why)
	e.Connected(ofTenant("zebra", "lamp"))
	e.Refused(ofTenant("acme", "door"), errWrongPassword)
	e.Refused(ofTenant("acme", "gate"), mqtt.Banned) // the first refusal vouches for the tenant
	for i := range 1000 {
		e.Refused(ofTenant("zebra", fmt.Sprint(i)), errWrongPassword)
		e.Refused(ofTenant(fmt.Sprint("unknown", i), "1"), mqtt.NotAuthorized)
	}
	expect(t, tl.Events(Filter{}, 100)[8:], "gate refused credentials it may not connect",
		"door refused credentials wrong password", "lamp connected")
}

func TestEventsAreSelectedByTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tl := New()
		e, start := tl.Observe(find, why), time.Now()
		for _, id := range []string{"a", "b", "c"} {
			e.Connected(client(id))
			time.Sleep(time.Minute)
		}
		second := Filter{From: start.Add(time.Minute), To: start.Add(2 * time.Minute)}
		expect(t, tl.Events(second, 10), "b connected")
	})
}

func TestAShutdownIsWhyASessionLeavesAStoppingNode(t *testing.T) {
	t.Parallel()
	tl := New()
	e := tl.Observe(find, why)
	e.Disconnected(client("moved"), fmt.Errorf("rebalanced: %w", mqtt.UseAnotherServer))
	tl.BeginShutdown()
	e.Disconnected(client("stopped"), broker.ErrHandedOver)
	expect(t, tl.Events(Filter{}, 10),
		"stopped disconnected shutdown broker the node that owned the session was shut down",
		"moved disconnected administrative_action broker rebalanced")
}

func TestAFilterCanLeaveOutTheClientsWithFewEvents(t *testing.T) {
	t.Parallel()
	tl := New()
	e, quiet, busy := tl.Observe(find, why), client("quiet"), client("busy")
	e.Connected(quiet)
	e.Connected(busy)
	e.Subscribed(busy, "x", 0)
	connects := Filter{Events: []reason.Event{reason.Connected}, MinOfClient: 2}
	if got := tl.Events(connects, 10); len(got) != 1 || got[0].Client != "busy" {
		t.Errorf("got:\n%s", show(got))
	}
}
