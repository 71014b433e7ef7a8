package timeline

import (
	"iter"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/mqtt"
)

// An Event is something that has happened to a client, once or several times.
type Event struct {
	// Seq is the number of the event. If the same happens again, the event gets a new number, and
	// is again the newest one. ID is its first number, which it keeps.
	Seq uint64 `json:"seq"`
	ID  uint64 `json:"id"`
	// Node is the machine of a cluster whose numbers these are. A Timeline does not set it.
	Node string `json:"node,omitempty"`

	Event reason.Event `json:"event"`
	Time  time.Time    `json:"time"`  // of the last time
	First time.Time    `json:"first"` // of the first time
	Count uint32       `json:"count"`

	// Long texts are shortened to 256 bytes. Empty texts are not known, or have no meaning for this
	// event.
	Client   string `json:"client"`
	Tenant   string `json:"tenant,omitempty"` // of a refused client: the one that it has named
	User     string `json:"user,omitempty"`
	Address  string `json:"address,omitempty"`
	Listener string `json:"listener,omitempty"`

	Topic string `json:"topic,omitempty"` // or a filter
	// Several says that other topics are counted, too. Topic is then the first one.
	Several bool `json:"several,omitempty"`

	Cause  string          `json:"cause,omitempty"` // see reason.Reason, like the next ones
	By     string          `json:"by,omitempty"`
	Reason string          `json:"reason,omitempty"`
	Option string          `json:"option,omitempty"`
	Limit  string          `json:"limit,omitempty"`
	Code   mqtt.ReasonCode `json:"code,omitempty"`

	// KeepAlive is the client's keep alive in seconds. Only a keep alive timeout and the
	// end at a shutdown have it.
	KeepAlive uint16 `json:"keep_alive,omitempty"`

	// ForTenant is set for a refusal that names a tenant. It does not leave its node.
	ForTenant reason.ForTenant `json:"-"`
}

var causeKeepAlive = reason.Word(broker.EndKeepAlive)

// LastSeen returns when the client of a disconnect was last heard. The broker gives up on a silent
// client only after one and a half times its keep alive.
func (e *Event) LastSeen() time.Time {
	if e.Cause != causeKeepAlive {
		return e.Time
	}
	return e.Time.Add(-time.Duration(e.KeepAlive) * time.Second * 3 / 2)
}

// Owner returns for whom the event counts where tenants share the room for events.
func (e *Event) Owner() string { return ownerOf(e.Event, e.Tenant, e.ForTenant.Exists) }

// ownerOf is reason.Owner, except that the refusals which name an existing tenant have an owner of
// their own. So a stranger who names a tenant displaces only the refusals of that tenant.
func ownerOf(event reason.Event, tenant string, tenantExists bool) string {
	if event == reason.Refused && tenantExists {
		return tenant + " (refused)"
	}
	return reason.Owner(event, tenant)
}

// A Filter selects events. The zero value selects all.
type Filter struct {
	Client string         // the client id
	Tenant string         // with Client, empty means a client that has none
	Events []reason.Event // the kinds of events
	Cause  string
	After  uint64 // only events with a larger Seq
	Before uint64 // only events with a smaller Seq; 0: all
	// From and To select the events that have happened at least partly in this period, which
	// includes From but not To. A zero time leaves that end open.
	From, To time.Time
	// PerTenant, unless it is 0, makes Events leave out all but so many events of each tenant.
	PerTenant int `json:"-"`
	// MinOfClient makes Events leave out the clients that have fewer events, of all kinds.
	MinOfClient int `json:"-"`
}

// selection is a Filter that is ready to use.
type selection struct {
	Filter
	key    uint64
	events map[reason.Event]bool
	found  map[string]int // events by owner, for PerTenant
}

func (t *Timeline) selects(f Filter) selection {
	s := selection{Filter: f, key: t.key(f.Client, f.Tenant), found: map[string]int{}}
	if len(f.Events) > 0 {
		s.events = make(map[reason.Event]bool, len(f.Events))
		for _, e := range f.Events {
			s.events[e] = true
		}
	}
	return s
}

func (s *selection) has(e *entry) bool {
	return (s.Client == "" || e.key == s.key) && (s.events == nil || s.events[e.why.Event]) &&
		(s.Cause == "" || e.why.Cause == s.Cause) && e.seq > s.After &&
		(s.Before == 0 || e.seq < s.Before) && (s.Tenant == "" || e.who.tenant == s.Tenant) &&
		(s.From.IsZero() || !time.Unix(0, e.last).Before(s.From)) &&
		(s.To.IsZero() || time.Unix(0, e.first).Before(s.To))
}

// count counts a selected event, and reports whether it is within PerTenant.
func (s *selection) count(e *entry) bool {
	if s.PerTenant == 0 || e.owner == "" {
		return true
	}
	s.found[e.owner]++
	return s.found[e.owner] <= s.PerTenant
}

// Seq returns the number of the last event.
func (t *Timeline) Seq() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.seq
}

// chunk is how many events are looked at before the lock is released for a moment.
const chunk = 256

// Events returns the newest events that the filter selects, the newest first. There are at most
// limit of them. For the next page, set Before to the Seq of the last one.
func (t *Timeline) Events(f Filter, limit int) []Event {
	s := t.selects(f)
	var found []entry
	for at := (place{}); limit > len(found); {
		var more bool
		if found, at, more = t.some(&s, found, limit, at); !more {
			break
		}
	}
	return events(found)
}

// Pages returns all events that the filter selects, the newest first, some thousands at a time. So
// a caller that keeps only a part of them never holds a copy of all.
func (t *Timeline) Pages(f Filter) iter.Seq[[]Event] {
	const eventsOfPage = 4096
	return func(yield func([]Event) bool) {
		for {
			page := t.Events(f, eventsOfPage)
			if len(page) == 0 || !yield(page) || len(page) < eventsOfPage {
				return
			}
			f.Before = page[len(page)-1].Seq
		}
	}
}

// A place is an entry with the number that its event had. With another number, the entry is now
// elsewhere in the chain.
type place struct {
	i   int32
	seq uint64
}

// some appends copies of entries to found. It looks at those that are older than the place, up to a
// chunk. more says that there are others.
func (t *Timeline) some(
	s *selection, found []entry, limit int, from place,
) (_ []entry, to place, more bool) {
	which := chainAll
	t.mu.Lock()
	defer t.mu.Unlock()
	i := t.all.newest
	if s.Client != "" {
		which, i = chainClient, t.clients[s.key].newest
	}
	if from.i != 0 {
		if e := t.at(from.i); e.seq == from.seq {
			i = e.links[which].older
		} else if s.Before == 0 || s.Before > from.seq {
			s.Before = from.seq // begin again, without what was seen
		}
	}
	for range chunk {
		if i == 0 || len(found) == limit {
			return found, to, false
		}
		e := t.at(i)
		if e.seq <= s.After {
			return found, to, false
		}
		if s.has(e) && t.hasEvents(e.key, s.MinOfClient) && s.count(e) {
			found = append(found, *e)
		}
		to, i = place{i, e.seq}, e.links[which].older
	}
	return found, to, true
}

// hasEvents reports whether the client with a key has at least n events.
func (t *Timeline) hasEvents(key uint64, n int) bool {
	return n == 0 || int(t.clients[key].n) >= n
}

// events describes entries. It does so without the lock, because it takes much longer than to copy
// them.
func events(entries []entry) []Event {
	all := make([]Event, len(entries))
	for i := range entries {
		all[i] = entries[i].event()
	}
	return all
}

func (e *entry) event() Event {
	event := Event{
		Seq: e.seq, ID: e.id, Event: e.why.Event, Time: time.Unix(0, e.last),
		First: time.Unix(0, e.first), Count: e.count, Client: e.who.id, User: e.who.user,
		Address: e.who.address(), Listener: e.who.listener, Topic: e.topic, Several: e.several,
		Tenant: e.who.tenant, Cause: e.why.Cause, By: e.why.By, Reason: e.why.Text,
		Option: e.why.Option, Limit: e.why.Limit, Code: e.why.Code,
	}
	if e.why.Cause == causeKeepAlive || e.why.Cause == reason.Shutdown.Cause {
		event.KeepAlive = e.who.keepAlive
	}
	if e.who.tenant != "" {
		event.ForTenant.Text = e.why.Tenant.Text
		event.ForTenant.Exists = e.isRefusalOfTenant()
	}
	return event
}
