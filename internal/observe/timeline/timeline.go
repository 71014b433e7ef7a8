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
//     The tenant or the address with the most refusals loses its oldest.
//   - In a full timeline, the tenant with the most loses its oldest event. The broker's own clients
//     count like one tenant. With memory_limit, a tenant has at most a 128th of it, and the
//     refusals that name it have as much again.
//   - Among the broker's own clients, the address and user with the most events loses its oldest.
//
// Events are added on event loops of the broker, so adding one takes about a microsecond, and waits
// for nothing but a lock that is held briefly. The package starts no goroutines.
package timeline

import (
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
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
	// stopping is set by BeginShutdown.
	stopping atomic.Bool
	// lastDrop is what LastDrop returns. It changes only with mu held.
	lastDrop atomic.Uint64

	mu    sync.Mutex // held for some microseconds at most; guards everything below
	seq   uint64     // the number of the last event
	pages [][]entry  // the entries, which are numbered from 1; see entry
	used  int32      // the number of entries that were ever used
	free  int32      // the first unused one of these, which leads to the next by its link newer
	bytes int        // of the texts of all events

	all     chain
	clients map[uint64]chain // by the hash of the client id, see key
	readers []*reader

	refusals  sources // has all refused connections
	ownEvents sources // has the other events of the broker's own clients

	owners      map[string]chain // see Event.Owner
	ownerBytes  fairbuf.Tally    // the memory of the events of each owner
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
	t.tenantLimit = fairbuf.Share(bytes, tenantDivisor, maxOwnerBytes)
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
	owner       string // see Event.Owner
	count       uint32
	size        uint32 // bytes of the texts
	several     bool   // see Event.Several
	restored    bool   // the event is from before the start
	bucket      uint8  // see bucketOf
}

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

// add adds an event that has just happened.
func (t *Timeline) add(h *happening, c *broker.Client) {
	t.seq++
	e := entry{
		seq: t.seq, id: t.seq, first: h.now, last: h.now, key: h.key, detail: h.detail,
		who: t.whoIs(c, h.key), why: shorten(h.why), topic: clip(h.topic), count: 1,
		several: h.several,
	}
	e.owner = ownerOf(e.why.Event, e.who.tenant, t.tenantExists(c.Tenant, e.why))
	t.insert(&e)
	t.tell()
}

// tenantExists reports whether the tenant of a client is known to exist. A refused client may have
// invented the name. Some refusals, such as bans, come before the tenant is looked up; the earlier
// events of the tenant then vouch for it.
func (t *Timeline) tenantExists(tenant *broker.Tenant, why *reason.Reason) bool {
	if tenant == nil {
		return false
	}
	if why.Event != reason.Refused || why.Tenant.Exists || tenant.Proven || tenant.Owner != nil {
		return true
	}
	return broker.ValidTenant(tenant.Name) &&
		(t.owners[tenant.Name].n > 0 || t.refusals.counts.Of(tenant.Name) > 0)
}

// insert makes room for an entry, and stores a copy of it as the newest one.
func (t *Timeline) insert(e *entry) {
	size := len(e.topic) + e.who.size() + len(e.why.Text)
	e.size, e.bucket = uint32(size), bucketOf(e)
	for victim := t.victimFor(e); victim != 0; victim = t.victimFor(e) {
		t.evict(victim)
	}
	i := t.take()
	*t.at(i) = *e
	t.bytes += size
	t.ownerBytes.Add(e.owner, eventCost+size)
	t.link(i)
	t.linkSource(i)
}

// victimFor returns an entry that must be removed to make room for e, or 0 if there is room.
func (t *Timeline) victimFor(e *entry) int32 {
	client := t.clients[e.key]
	switch {
	case int(client.n) >= t.limits.each:
		return client.oldest
	case e.owner != "" && t.ownerBytes.Of(e.owner) > t.tenantLimit:
		return t.owners[e.owner].oldest
	case e.why.Event == reason.Refused && t.refusals.total >= t.limits.refused:
		return t.refusals.oldestOfLargest()
	case int(t.all.n) >= t.limits.events, t.all.n > 0 && t.bytes+int(e.size) > t.limits.bytes:
		largest := t.ownerBytes.Largest()
		if largest == "" && t.ownEvents.total > 0 {
			return t.ownVictim()
		}
		return t.owners[largest].oldest
	}
	return 0
}

// evict removes an event.
func (t *Timeline) evict(i int32) {
	e := t.at(i)
	for _, r := range t.readers {
		r.losing(e)
	}
	t.unlink(i)
	t.unlinkSource(i)
	t.bytes -= int(e.size)
	t.ownerBytes.Add(e.owner, -eventCost-int(e.size))
	*e = entry{}
	e.links[0].newer, t.free = t.free, i
}

// repeat counts an event once more, and makes it the newest.
func (t *Timeline) repeat(i int32, now int64) {
	e := t.at(i)
	if i == t.all.newest {
		t.rewindReaders(i)
	} else {
		t.unlink(i)
		t.link(i)
	}
	t.seq++
	e.seq, e.last = t.seq, now
	if e.count++; e.count == 0 {
		e.count-- // it stays at the largest number
	}
	t.tell()
}
