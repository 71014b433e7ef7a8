// Package timeline remembers what has happened to clients lately: who came and left, who was
// refused or denied something, whose messages were dropped, and why.
//
// A [Timeline] gets everything from broker.Events. It keeps at most 65,536 events, whatever clients
// do, and needs no memory for clients without events:
//
//   - What repeats within ten minutes is one event with a count, as long as the client stays
//     connected.
//   - One client has at most 1,024 events. A further one replaces its oldest.
//   - Refused connections, which every stranger can cause, have at most a quarter of the events.
//   - In a full timeline, the tenant with the most loses its oldest event. The broker's own clients
//     count like one tenant. With memory_limit, a tenant has at most a 128th of it.
//
// Events are added on event loops of the broker, so adding one takes about a microsecond, and waits
// for nothing but a lock that is held briefly. The package starts no goroutines.
package timeline

import (
	"hash/maphash"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/fair"
	"github.com/uniomq/unio/internal/observe/reason"
)

// These are the limits of a Timeline. The sizes are in bytes.
const (
	maxEvents  = 65_536
	maxRefused = maxEvents / 4
	maxEach    = 1024     // events of one client
	maxText    = 256      // of each name and topic, because clients choose them
	maxBytes   = 24 << 20 // of all texts
	maxAlike   = 4        // events that differ only in their topic; one more counts all others
	foldTime   = 10 * time.Minute
	foldDepth  = 16  // how many events of a client are compared with a new one
	eventCost  = 400 // of an event without its texts

	tenantDivisor = 128 // of memory_limit, for the events of one tenant
	maxOwnerBytes = maxBytes + maxEvents*eventCost
)

// A Timeline holds the latest events. Any number of goroutines may use it.
type Timeline struct {
	limits limits
	seed   maphash.Seed

	mu    sync.Mutex // held for some microseconds at most; guards everything below
	seq   uint64     // the number of the last event
	pages [][]entry  // the entries, which are numbered from 1; see entry
	used  int32      // the number of entries that were ever used
	free  int32      // the first unused one of these, which leads to the next by its link newer
	bytes int        // of the texts of all events

	all, refused chain
	clients      map[uint64]chain // by the hash of the client id, see key
	readers      []*reader

	owners      map[string]chain // see reason.Owner
	ownerBytes  fair.Tally       // the memory of the events of each owner
	tenantLimit int              // of ownerBytes, except for the broker's own clients
}

// limits are the limits that tests change.
type limits struct{ events, refused, each, bytes int }

// New returns an empty Timeline.
func New() *Timeline {
	return newTimeline(limits{maxEvents, maxRefused, maxEach, maxBytes})
}

func newTimeline(l limits) *Timeline {
	return &Timeline{
		limits: l, seed: maphash.MakeSeed(), clients: map[uint64]chain{},
		owners: map[string]chain{}, tenantLimit: maxOwnerBytes,
	}
}

// SetMemoryLimit bounds the events of each tenant by a part of memory_limit, which may be 0.
func (t *Timeline) SetMemoryLimit(bytes int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.tenantLimit = fair.Share(bytes, tenantDivisor, maxOwnerBytes)
}

// An entry is the place of one event.
type entry struct {
	links       [chains]link
	seq, id     uint64
	first, last int64  // Unix time in nanoseconds
	key, detail uint64 // see happening
	who         *who
	why         *reason.Reason
	topic       string
	count       uint32
	size        uint32 // bytes of the texts
	several     bool   // see Event.Several
}

func (e *entry) owner() string { return reason.Owner(e.why.Event, e.who.tenant) }

// pageSize is the number of entries that are allocated together.
const pageSize = 512

// at returns an entry.
func (t *Timeline) at(i int32) *entry { return &t.pages[(i-1)/pageSize][(i-1)%pageSize] }

// take returns the number of an unused entry.
func (t *Timeline) take() int32 {
	if i := t.free; i != 0 {
		t.free = t.at(i).links[0].newer
		return i
	}
	if int(t.used) == len(t.pages)*pageSize {
		t.pages = append(t.pages, make([]entry, pageSize))
	}
	t.used++
	return t.used
}

// add adds an event.
func (t *Timeline) add(h *happening, c *broker.Client) {
	who, topic, why := t.whoIs(c, h.key), clip(h.topic), shorten(h.why)
	size := len(topic) + who.size() + len(why.Text)
	client, owner := t.clients[h.key], reason.Owner(why.Event, who.tenant)
	for {
		switch {
		case int(client.n) >= t.limits.each:
			t.evict(client.oldest)
		case owner != "" && t.ownerBytes.Of(owner) > t.tenantLimit:
			t.evict(t.owners[owner].oldest)
		case h.why.Event == reason.Refused && int(t.refused.n) >= t.limits.refused:
			t.evict(t.refused.oldest)
		case int(t.all.n) >= t.limits.events, t.all.n > 0 && t.bytes+size > t.limits.bytes:
			t.evict(t.owners[t.ownerBytes.Largest()].oldest)
		default:
			i := t.take()
			t.seq++
			*t.at(i) = entry{
				seq: t.seq, id: t.seq, first: h.now, last: h.now, key: h.key, detail: h.detail,
				who: who, why: why, topic: topic, count: 1, size: uint32(size),
				several: h.several,
			}
			t.bytes += size
			t.ownerBytes.Add(owner, eventCost+size)
			t.link(i)
			t.tell()
			return
		}
		client = t.clients[h.key]
	}
}

// evict removes an event.
func (t *Timeline) evict(i int32) {
	e := t.at(i)
	for _, r := range t.readers {
		r.losing(e)
	}
	t.unlink(i)
	t.bytes -= int(e.size)
	t.ownerBytes.Add(e.owner(), -eventCost-int(e.size))
	*e = entry{}
	e.links[0].newer, t.free = t.free, i
}

// repeat counts an event once more, and makes it the newest.
func (t *Timeline) repeat(i int32, now int64) {
	t.unlink(i)
	e := t.at(i)
	t.seq++
	e.seq, e.last = t.seq, now
	if e.count++; e.count == 0 {
		e.count-- // it stays at the largest number
	}
	t.link(i)
	t.tell()
}
