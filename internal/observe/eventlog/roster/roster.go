// Package roster remembers the last connect or disconnect of each client, so that a client without
// a session is still listed after it has left. See ADR 152.
//
// A [Roster] is an index of the timeline. It has no goroutine and no file: the event log
// updates it every second, and saves its changes, so clients never wait for it.
//
// A roster knows only the clients that this node has served. It does not know which of them have a
// session: whoever lists them leaves those out.
package roster

import (
	"cmp"
	"hash/maphash"
	"maps"
	"strings"
	"sync"
	"time"
	"unique"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
	"github.com/uniomq/unio/internal/observe/timeline"
)

// Options are the dependencies of a Roster.
type Options struct {
	Timeline *timeline.Timeline
	// HasSession reports whether this node has a session for a client. It must not wait.
	HasSession func(Key) bool
}

// A Roster lists clients. Any number of goroutines may use it.
type Roster struct {
	options Options
	cfg     *config.Config

	mu      sync.Mutex
	clients map[hash]*record
	read    uint64    // The timeline was read up to this Seq.
	resumed bool      // Until then, the timeline has only events of earlier runs.
	started time.Time // This is when it has resumed.
	// ranked caches the result of Clients. It is nil after a change.
	ranked   []*Client
	rankedAt time.Time
	// unsaved has the changes that the file lacks. It is nil if there is no file.
	unsaved map[hash]*record
	// displaced has a mark for each tenant that has lost a gone client to the limit.
	displaced map[string]*record
	// series has the series of one-time clients, by seriesKey.
	series     map[hash]*series
	succession succession

	outages openOutages
}

// A hash stands for a Key in the maps of a Roster, where it needs a quarter of the room. It has 64
// bits and a random seed, so no two clients have the same one.
type hash uint64

var seed = maphash.MakeSeed()

func (k Key) hash() hash { return hash(maphash.Comparable(seed, k)) }

// New returns an empty Roster.
func New(o Options) *Roster {
	return &Roster{
		options: o, clients: map[hash]*record{}, displaced: map[string]*record{},
		series: map[hash]*series{},
	}
}

// Configure sets the configuration. Call it before all other methods.
func (r *Roster) Configure(cfg *config.Config) { r.cfg = cfg }

// Limit returns how many gone clients are kept, apart from the one-time clients.
func (r *Roster) Limit() int {
	return fairbuf.Share(r.cfg.MemoryLimit, memoryPerClient, maxClients)
}

// Clients returns all clients, including those that are connected or have a session. The caller
// must not change the result.
func (r *Roster) Clients() []*Client {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.update()
	if r.ranked == nil || time.Since(r.rankedAt) > expireEvery {
		kept := r.trim()
		r.ranked = make([]*Client, len(kept))
		for i, c := range kept {
			r.ranked[i] = new(c.describe())
		}
	}
	return r.ranked
}

// Find returns the clients that have these keys.
func (r *Roster) Find(keys []Key) (found []*Client) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.update()
	for _, key := range keys {
		if c := r.clients[key.hash()]; c != nil {
			found = append(found, new(c.describe()))
		}
	}
	return found
}

// IsFull reports whether the limit has displaced a client without a session that would still be
// listed. With a tenant it is only about the clients of that tenant.
func (r *Roster) IsFull(tenant string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.displaced, func(_ string, mark *record) bool { return r.hasExpired(mark) })
	return r.displaced[tenant] != nil || tenant == "" && len(r.displaced) > 0
}

// Forget removes the clients that matches accepts. A client is back when it next connects or
// disconnects. With the last gone client of a tenant, its displaced ones are forgotten, too.
// matches runs with the lock held.
func (r *Roster) Forget(matches func(*Client) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.update()
	hasLost, hasGone := map[string]bool{}, map[string]bool{} // by tenant
	for key, c := range r.clients {
		switch {
		case matches(new(c.describe())):
			delete(r.clients, key)
			r.noteRemoval(c)
			hasLost[c.Tenant()] = true
		case r.displaced[c.Tenant()] != nil && !c.oneTime && !r.isListedOtherwise(c):
			hasGone[c.Tenant()] = true
		}
	}
	for tenant, mark := range r.displaced {
		if hasLost[tenant] && !hasGone[tenant] {
			delete(r.displaced, tenant)
			r.noteRemoval(mark)
		}
	}
}

// MarkReturning notes that a client has also been connected to another node.
func (r *Roster) MarkReturning(key Key) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if old := r.clients[key.hash()]; old != nil && !old.returning {
		c := *old
		c.returning, c.oneTime = true, false
		r.put(&c)
		r.dismissSuccessor(key)
	}
}

// MarkElsewhere sets Client.Elsewhere in the records with these keys and times. A newer record has
// not been compared, and stays as it is.
func (r *Roster) MarkElsewhere(seen map[Key]time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, at := range seen {
		if old := r.clients[key.hash()]; old != nil && !old.elsewhere && old.Time().Equal(at) {
			c := *old
			c.elsewhere = true
			r.clients[key.hash()], r.ranked = &c, nil
		}
	}
}

// Update reads the timeline and removes expired clients. It returns the last Seq that it has read.
func (r *Roster) Update() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.update()
	if time.Since(r.rankedAt) > expireEvery {
		r.trim()
	}
	r.boundUnsaved()
	return r.read
}

// update applies the events that the timeline has got meanwhile. The caller holds mu.
func (r *Roster) update() {
	seq := r.options.Timeline.Seq()
	if seq <= r.read {
		return
	}
	for _, visit := range r.options.Timeline.Visits(r.read, seq) {
		r.apply(visit)
	}
	r.read = seq
	if len(r.clients) > 3*r.Limit() {
		r.trim()
	}
}

// apply notes a connect or a disconnect. The caller holds mu.
func (r *Roster) apply(v timeline.Visit) {
	if v.Listener() == broker.LinkListener || timeline.IsClipped(v.Client()) {
		return // Bridges are no clients, and a shortened id does not identify one.
	}
	c := &record{Visit: v, mountPoint: unique.Make(mountPointAt(r.cfg, v.Tenant(), v.Listener()))}
	key := c.key().hash()
	previous := r.clients[key]
	if !r.resumed && previous == nil && c.Tenant() != "" {
		return // The event log also has the clients of deleted tenants.
	}
	if last := cmp.Or(previous, r.unsaved[key]); last != nil { // The latter is a removal.
		c.inFile = last.inFile
	}
	c.follow(previous, r.isAssigned(c.Client()))
	r.followSeries(c, previous)
	r.reviewSuccessor(c, previous)
	r.followSuccession(c)
	r.put(c)
}

// isAssigned reports whether the broker has made up a client id.
func (r *Roster) isAssigned(id string) bool {
	for i := range r.cfg.Listeners {
		prefix := cmp.Or(r.cfg.Listeners[i].AutoIDPrefix, "auto-")
		if strings.HasPrefix(id, prefix) && hasUUID(id) {
			return true
		}
	}
	return false
}

// put adds or replaces a client. The caller holds mu.
func (r *Roster) put(c *record) {
	r.clients[c.key().hash()] = c
	r.noteChange(c)
}

// noteChange has a record saved. The caller holds mu.
func (r *Roster) noteChange(c *record) {
	r.ranked = nil
	if r.unsaved != nil && !c.assigned {
		r.unsaved[c.key().hash()] = c
	}
}

// noteRemoval has a record removed from the file. The caller holds mu.
func (r *Roster) noteRemoval(c *record) {
	removal := *c
	removal.forgotten = true
	r.noteChange(&removal)
}
