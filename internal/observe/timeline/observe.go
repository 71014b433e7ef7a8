package timeline

import (
	"errors"
	"hash/maphash"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/mqtt"
)

// Observe returns the functions that add events. find finds the reasons, and why the reason for a
// denial. It is not called for what only repeats.
func (t *Timeline) Observe(
	find *reason.Finder, why func(broker.Access) *reason.Reason,
) broker.Events {
	return broker.Events{
		Connected: func(c *broker.Client) { t.note(c, &connected, "") },
		Refused:   func(c *broker.Client, cause error) { t.note(c, find.OfRefusal(cause), "") },
		Disconnected: func(c *broker.Client, cause error) {
			why := find.OfEnd(cause)
			if t.stopping.Load() && errors.Is(cause, mqtt.UseAnotherServer) {
				why = &ownerShutdown
			}
			t.note(c, why, "")
		},
		Subscribed:   func(c *broker.Client, f string, _ byte) { t.note(c, &subscribed, f) },
		Unsubscribed: func(c *broker.Client, f string) { t.note(c, &unsubscribed, f) },
		Limited: func(c *broker.Client, f string, cause error) {
			t.note(c, find.OfLimit(cause), f)
		},
		Throttled: func(c *broker.Client, a broker.Action, cause error) {
			t.note(c, find.OfThrottling(a, cause), "")
		},
		Dropped: func(clientID string, cause broker.DropCause, topic string) {
			tenant, why := find.Dropped(clientID, cause, topic)
			t.note(&broker.Client{ID: clientID, Tenant: tenant}, why, topic)
		},
		Denied: func(a broker.Access) { t.denied(a, &denials[a.Action], why) },
		Panicked: func(c *broker.Client, _ any, _, _ []byte) {
			t.note(c, &fault, "")
		},
	}
}

var (
	connected    = reason.Reason{Event: reason.Connected}
	subscribed   = reason.Reason{Event: reason.Subscribed}
	unsubscribed = reason.Reason{Event: reason.Unsubscribed}
	fault        = reason.Reason{Event: reason.Fault, Text: "an internal fault, see the log"}
)

// ownerShutdown is the reason for a session that leaves a cluster node because the node stops.
var ownerShutdown = reason.Reason{
	Event: reason.Disconnected, Cause: reason.Shutdown.Cause, By: reason.Shutdown.By,
	Text: "the node that owned the session was shut down", Code: mqtt.UseAnotherServer,
}

// BeginShutdown says that the node stops. A cluster node first gives its sessions to other nodes,
// and the shutdown is the reason for the disconnects that this causes.
func (t *Timeline) BeginShutdown() { t.stopping.Store(true) }

// denials has a reason for each action that says no more. It is for the denials that are counted
// together.
var denials = func() (all [broker.Actions]reason.Reason) {
	for i := range all {
		all[i] = *reason.OfDenial(broker.Action(i), "", "", "")
	}
	return all
}()

// trialDenials is like denials, for the rules on trial.
var trialDenials = func() (all [broker.Actions]reason.Reason) {
	for i := range all {
		all[i] = reason.Reason{Event: reason.WouldDeny, Cause: broker.Action(i).String()}
	}
	return all
}()

// WouldDeny adds an event for a request that the rules on trial would deny. rule returns the
// deciding line. It is not called for what only repeats.
func (t *Timeline) WouldDeny(a broker.Access, rule func() string) {
	t.denied(a, &trialDenials[a.Action], func(broker.Access) *reason.Reason {
		why := trialDenials[a.Action]
		why.Text = rule()
		return &why
	})
}

// who identifies the client of an event. Events of one connection share it.
type who struct {
	id, user, listener string
	tenant             string
	other              string // an address that is not an IP address
	ip                 netip.Addr
	port, keepAlive    uint16
}

func (w *who) size() int { return len(w.id) + len(w.user) + len(w.tenant) + len(w.other) }

func describe(c *broker.Client) who {
	w := who{id: clip(c.ID), user: clip(c.Username), listener: c.Listener, keepAlive: c.KeepAlive}
	w.tenant = clip(c.TenantName())
	switch a := c.RemoteAddr.(type) {
	case nil:
	case *net.TCPAddr:
		w.ip, w.port = a.AddrPort().Addr(), uint16(a.Port)
	default:
		w.other = clip(a.String())
	}
	return w
}

func (w *who) address() string {
	if w.ip.IsValid() {
		return netip.AddrPortFrom(w.ip.Unmap(), w.port).String()
	}
	return w.other
}

// clip shortens a text to maxText bytes. The result does not keep a longer text in memory.
func clip(s string) string {
	if len(s) <= maxText {
		return s
	}
	return strings.ToValidUTF8(s[:maxText], "") + "..."
}

// IsClipped reports whether a text of an event is only the beginning of a longer one.
func IsClipped(s string) bool { return len(s) >= maxText && strings.HasSuffix(s, "...") }

// shorten returns the reason with texts of at most maxText bytes.
func shorten(r *reason.Reason) *reason.Reason {
	if len(r.Text) <= maxText && len(r.Limit) <= maxText {
		return r
	}
	short := *r
	short.Text, short.Limit = clip(r.Text), clip(r.Limit)
	return &short
}

// keyOf returns the key of a client in Timeline.clients. A client that has neither an id nor a
// tenant yet counts by its address.
func (t *Timeline) keyOf(c *broker.Client) uint64 {
	if a, ok := c.RemoteAddr.(*net.TCPAddr); ok && c.ID == "" && c.Tenant == nil {
		return maphash.Bytes(t.seed, a.IP)
	}
	return t.key(c.ID, c.TenantName())
}

// key returns the key of a client id. Tenants may use the same ones.
func (t *Timeline) key(id, tenant string) uint64 {
	if tenant == "" {
		return maphash.String(t.seed, id)
	}
	return maphash.Comparable(t.seed, [2]string{id, tenant})
}

// A happening is an event that may be added.
type happening struct {
	why    *reason.Reason
	topic  string
	key    uint64 // of Timeline.clients
	detail uint64 // a hash of the topic or, for refused connections, of the reason
	now    int64
	// several says that there are already maxAlike events like this one
	several bool
}

// note adds an event, or counts it as a repetition.
func (t *Timeline) note(c *broker.Client, why *reason.Reason, topic string) {
	h := happening{
		why: why, topic: topic, key: t.keyOf(c), now: time.Now().UnixNano(),
		detail: maphash.String(t.seed, topic),
	}
	if why.Event == reason.Refused {
		h.detail = maphash.String(t.seed, why.Text)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.repeats(&h) {
		t.add(&h, c)
	}
	if why.Event == reason.Dropped {
		t.lastDrop.Store(t.seq)
	}
}

// LastDrop returns the Seq of the last event about a dropped message in this run, or 0.
func (t *Timeline) LastDrop() uint64 { return t.lastDrop.Load() }

// denied is like note, for a denial. To find the reason takes some microseconds, so it does that
// only for a new event, and without the lock.
func (t *Timeline) denied(
	a broker.Access, general *reason.Reason, why func(broker.Access) *reason.Reason,
) {
	h := happening{why: general, key: t.keyOf(a.Client), now: time.Now().UnixNano()}
	if a.Action != broker.ActionReceive { // there may be as many topics as messages
		h.detail = maphash.Bytes(t.seed, a.Topic)
	}
	t.mu.Lock()
	repeats := t.repeats(&h)
	t.mu.Unlock()
	if repeats {
		return
	}
	h.topic = string(a.Topic)
	if !h.several {
		h.why = why(a)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.add(&h, a.Client)
}

// repeats reports whether something has only happened again, and then counts it.
func (t *Timeline) repeats(h *happening) bool {
	if comesOrGoes(h.why) {
		return false
	}
	alike, several := 0, int32(0)
	i := t.clients[h.key].newest
	for n := 0; n < foldDepth && i != 0; n++ {
		e := t.at(i)
		if comesOrGoes(e.why) || e.restored {
			break
		}
		switch {
		case e.why.Event != h.why.Event || e.why.Cause != h.why.Cause ||
			time.Duration(h.now-e.first).Abs() >= foldTime: // the clock may go back
		case e.several:
			several = i
		case e.detail == h.detail:
			t.repeat(i, h.now)
			return true
		default:
			alike++
		}
		i = e.links[chainClient].older
	}
	if several != 0 {
		t.repeat(several, h.now)
		return true
	}
	h.several = alike >= maxAlike
	return false
}

// comesOrGoes reports whether a client was accepted or has left. What happens after that is never a
// repetition of what was before.
func comesOrGoes(r *reason.Reason) bool {
	return r.Event == reason.Connected || r.Event == reason.Disconnected
}

// whoIs describes the client of an event. If an earlier event has the same description, it returns
// that. A client of which only the id is known is the one that was accepted last.
func (t *Timeline) whoIs(c *broker.Client, key uint64) *who {
	w := describe(c)
	i := t.clients[key].newest
	for n := 0; n < foldDepth && i != 0; n++ {
		e := t.at(i)
		if *e.who == w || c.RemoteAddr == nil && e.who.id == w.id &&
			e.why.Event != reason.Refused {
			return e.who
		}
		i = e.links[chainClient].older
	}
	made := w // only a new one is allocated
	return &made
}
