package learn

import (
	"encoding/binary"
	"errors"
	"maps"
	"math/bits"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
	"github.com/uniomq/unio/topic"
)

// limits are the sizes of a recorder.
type limits struct {
	cost       int // of all requests and clients: see costOf
	cacheSlots int // a power of two
}

var (
	brokerLimits = limits{cost: 100_000, cacheSlots: 1 << 15}
	tenantLimits = limits{cost: 5_000, cacheSlots: 1 << 11}
)

// evictionSample is how many subjects are compared to find one that is used little.
const evictionSample = 8

// A recorder keeps the requests of one scope on this node. Any number of goroutines may use it.
//
// A request that repeats takes no lock. The cache has a slot for each pair of connection and topic,
// found by their hash, that points to the request. A slot is only a hint, which is verified on each
// use. So connections need no memory of their own, and a client cannot make the cache grow.
//
// If the recorder is full, the party that holds the most loses a subject that is used little.
type recorder struct {
	limits limits
	cache  []atomic.Pointer[request]
	// now is the time in Unix seconds. The Learner advances it, so that a request reads no clock.
	now atomic.Int64
	// mountPoint returns the mount point of a listener.
	mountPoint func(listener string) string

	mu       sync.RWMutex // It guards the fields below, and the subjects.
	subjects map[Identity]*subject
	parties  map[string]map[*subject]bool
	costs    fairbuf.Tally // by party
	cost     int
	added    int // how many subjects were ever added
	// missed is Record.Missed, and missedOfTenant the part of it that belongs to each tenant.
	missed         int64
	missedOfTenant map[string]int64
}

func newRecorder(l limits, mountPoint func(listener string) string) *recorder {
	r := &recorder{
		limits: l, mountPoint: mountPoint,
		cache:    make([]atomic.Pointer[request], l.cacheSlots),
		subjects: map[Identity]*subject{}, parties: map[string]map[*subject]bool{},
		missedOfTenant: map[string]int64{},
	}
	r.now.Store(time.Now().Unix())
	return r
}

// record records an allowed publish, will or subscription.
func (r *recorder) record(q *broker.Access) {
	name := ownTopic(q)
	slot := &r.cache[slotHash(uint64(q.Client.Serial()), name)&uint64(len(r.cache)-1)]
	known := slot.Load()
	if known != nil && known.Action == q.Action && known.QoS == q.QoS && known.Retain == q.Retain &&
		known.Spelled == q.Spelled && known.Share == q.Share && !known.retired.Load() &&
		(known.client.connection.Load() == q.Client || known.client.includes(q.Client)) &&
		(string(name) == known.topic ||
			known.isPattern && standsFor(known.topic, name, q.Client.ID)) {
		known.touch(r.now.Load())
		return
	}
	op := Operation{q.Action, q.QoS, q.Retain, q.Spelled, q.Share}
	known = r.find(q.Client, op, name)
	if known == nil {
		r.add(q.Client, op, string(name))
		return
	}
	known.touch(r.now.Load())
	known.client.connection.Store(q.Client)
	slot.Store(known)
}

// slotHash hashes a connection and a topic, in a third of the instructions of package maphash. It
// needs no secret seed, because a collision costs only the lookup that the cache would save.
func slotHash(serial uint64, name []byte) uint64 {
	const multiplier = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio
	hash := serial * multiplier
	if len(name) < 8 {
		for _, b := range name {
			hash = (hash ^ uint64(b)) * multiplier
		}
		return hash >> 40
	}
	last := binary.LittleEndian.Uint64(name[len(name)-8:])
	for ; len(name) > 8; name = name[8:] {
		hash = bits.ReverseBytes64((hash ^ binary.LittleEndian.Uint64(name)) * multiplier)
	}
	hash = bits.ReverseBytes64((hash ^ last) * multiplier)
	return hash * multiplier >> 40
}

func (r *recorder) find(c *broker.Client, op Operation, name []byte) *request {
	who := identityOf(c)
	r.mu.RLock()
	defer r.mu.RUnlock()
	if s := r.subjects[who]; s != nil {
		return s.find(c, op, name)
	}
	return nil
}

// add records a request that is probably new.
func (r *recorder) add(c *broker.Client, op Operation, name string) {
	valid := isRecordable(name) && isRecordable(op.Share) && isValid(op.Action, name)
	op.Share = strings.Clone(op.Share)
	r.change(c, func(s *subject, owner *client) (recorded bool) {
		cost, room := costOf(name+op.Share), s.room(r.limits)
		if valid && s.requestCost+cost > room && !s.saturated {
			s.makeRoom(room)
		}
		if known := s.find(c, op, []byte(name)); known != nil {
			known.touch(r.now.Load())
			return true
		}
		if !valid || s.requestCost+cost > room {
			return false
		}
		if s.pooled {
			owner = s.poolOf(owner)
		}
		p := pathOf(name, r.fixedLevels(c, op, name), op)
		if owner.pooled {
			p.replaceLevels(p.fixed, c.ID, ownID)
		}
		s.add(requestKey{owner, op, p.String()}, p, 1, r.now.Load())
		return true
	})
}

// isValid reports whether a rule can name a topic or a filter. The paths of an HTTP listener and
// the topics of flows have not been checked before.
func isValid(action broker.Action, name string) bool {
	if topic.Levels(name) > topic.MaxLevels+1 {
		return false
	}
	if action == broker.ActionSubscribe {
		err := topic.ValidFilter(name)
		return err == nil || errors.Is(err, topic.ErrShare)
	}
	return topic.ValidName(name) == nil
}

// fixedLevels returns Request.Fixed.
func (r *recorder) fixedLevels(c *broker.Client, op Operation, name string) int {
	prefix := ""
	if c.Tenant == nil {
		prefix = r.mountPoint(c.Listener)
	}
	if tenant, _ := broker.SplitTenant(name); tenant != "" {
		prefix = broker.TenantPrefix(tenant)
	}
	return max(strings.Count(prefix, "/"), int(op.Spelled)) + 1
}

// connected records a connection that began at a time in Unix milliseconds.
func (r *recorder) connected(c *broker.Client, began int64) {
	facts := r.connectionOf(c, began)
	r.change(c, func(_ *subject, owner *client) bool {
		owner.lastID, owner.facts = c.ID, facts
		owner.connects++
		return true
	})
}

// change calls edit with the lock held, and keeps the recorder within its limit. If edit returns
// false, a request was missed.
func (r *recorder) change(c *broker.Client, edit func(*subject, *client) bool) {
	who := identityOf(c)
	recordable := isRecordable(who.Name) && isRecordable(c.ID)
	r.mu.Lock()
	defer r.mu.Unlock()
	if !recordable {
		r.miss(who.Tenant, 1)
		return
	}
	s := r.subjects[who]
	var facts Connection
	if s == nil || s.clients[s.keyOf(c)] == nil {
		facts = r.connectionOf(c, c.ConnectedAtMilli())
	}
	if s == nil {
		s = r.addSubject(who, &facts)
	}
	before := s.cost()
	if !edit(s, s.addClient(s.keyOf(c), c.ID, facts)) {
		r.miss(who.Tenant, 1)
	}
	r.charge(s, s.cost()-before)
	for r.cost > r.limits.cost {
		r.evict()
	}
}

func (r *recorder) miss(tenant string, requests int) {
	const maxTenants = 10_000 // Clients can create tenants by logging in.
	r.missed += int64(requests)
	if tenant != "" && (len(r.missedOfTenant) < maxTenants || r.missedOfTenant[tenant] > 0) {
		r.missedOfTenant[tenant] += int64(requests)
	}
}

func (r *recorder) addSubject(who Identity, facts *Connection) *subject {
	party := partyOf(&who, facts)
	if r.limits == tenantLimits { // Within a tenant, its users share the room.
		party = partyOf(&Identity{Anonymous: who.Anonymous, Name: who.Name}, facts)
	}
	r.added++
	s := newSubject(who, party, r.added)
	r.subjects[who] = s
	if r.parties[party] == nil {
		r.parties[party] = map[*subject]bool{}
	}
	r.parties[party][s] = true
	return s
}

func (r *recorder) charge(s *subject, cost int) {
	if cost != 0 {
		r.cost += cost
		r.costs.Add(s.party, cost)
	}
}

// evict removes a subject of the largest party. Among a few of them, it takes the one that was used
// least, and then the newest one. So a flood of new names mostly displaces itself.
func (r *recorder) evict() {
	party := r.costs.Largest()
	var victim *subject
	var fewest int64
	compared := 0
	for s := range r.parties[party] {
		uses := s.uses()
		if victim == nil || uses < fewest || uses == fewest && s.serial > victim.serial {
			victim, fewest = s, uses
		}
		compared++
		if compared == evictionSample {
			break
		}
	}
	r.miss(victim.Tenant, max(len(victim.requests), 1))
	r.remove(victim)
}

// remove removes a subject with its requests. The caller holds mu.
func (r *recorder) remove(victim *subject) {
	party := victim.party
	for _, request := range victim.requests {
		request.retired.Store(true)
	}
	r.charge(victim, -victim.cost())
	victim.requests, victim.patterns, victim.clients = nil, nil, nil // The cache may refer to it.
	delete(r.subjects, victim.Identity)
	delete(r.parties[party], victim)
	if len(r.parties[party]) == 0 {
		delete(r.parties, party)
	}
}

// export returns the record of all clients, or of those of one tenant. It holds the lock for one
// subject at a time.
func (r *recorder) export(tenant string) Record {
	r.mu.RLock()
	subjects := slices.Collect(maps.Values(r.subjects))
	all := Record{Missed: r.missed}
	if tenant != "" {
		all.Missed = r.missedOfTenant[tenant]
	}
	r.mu.RUnlock()
	for _, s := range subjects {
		if tenant == "" || s.Tenant == tenant {
			r.mu.RLock()
			all.Clients = append(all.Clients, s.export()...)
			r.mu.RUnlock()
		}
	}
	return all
}

// clearCache lets go of the connections and the retired requests that the cache refers to.
func (r *recorder) clearCache() {
	for i := range r.cache {
		if known := r.cache[i].Swap(nil); known != nil {
			known.client.connection.Store(nil)
		}
	}
}

// restore adds a saved record to an empty recorder. tenant is that of the recorder's scope.
func (r *recorder) restore(saved Record, tenant string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.miss(tenant, int(saved.Missed))
	for i := range saved.Clients {
		c := &saved.Clients[i]
		s := r.subjects[c.Identity]
		if s == nil {
			s = r.addSubject(c.Identity, &c.Connection)
		}
		before := s.cost()
		key := clientKey{listener: c.Listener, id: c.ID}
		if c.Pooled {
			key = clientKey{c.Listener, c.IDPrefix, true}
		}
		owner := s.addClient(key, c.ID, c.Connection)
		owner.connects += c.Connects
		owner.noPassword = c.NoPassword
		for _, q := range c.Requests {
			p := &path{fixed: max(q.Fixed, 1), forced: q.Widened}
			s.add(requestKey{owner, q.Operation, q.Topic}, p, q.Count, q.Last)
		}
		r.charge(s, s.cost()-before)
	}
}
