package limit

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"
	"sync"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/lib/charge"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
)

// quota has the limits retained, stored and memory of a client. The broker counts what they are
// about.
type quota struct {
	limiter *Limiter
	tenant  *broker.Tenant // may be nil
	limits  []*acl.Limit   // retained and stored
	memory  []*acl.Limit
	unit    *unit // nil: the broker routes each message before it asks about the next one
}

// unit has the retained messages that a quota has accepted, and that the broker has not routed yet.
type unit struct {
	byTopic map[string]holding
	tallies map[tally]int64
	memory  int64
}

// ForUnit returns a quota for the messages of one broker.Unit, which are of one tenant.
func (q *quota) ForUnit() broker.Quota {
	counting := *q
	counting.unit = &unit{byTopic: make(map[string]holding), tallies: make(map[tally]int64)}
	return &counting
}

var accountKinds = map[string]broker.AccountKind{
	acl.PerTenant: broker.ByTenant, acl.PerUser: broker.ByUser, acl.PerAddress: broker.ByAddress,
}

// Quota implements broker.Limiter.
func (l *Limiter) Quota(ctx context.Context, c *broker.Client) broker.Quota {
	if c.Partial && c.Tenant != nil {
		t := l.holdTenant(ctx, c.Tenant.Name)
		if t == nil {
			return nil
		}
		c = &broker.Client{
			ID: c.ID, Username: c.Username, HasUsername: c.HasUsername, Listener: c.Listener,
			Partial: true, Tenant: t,
		}
	}
	return l.quotaOf(c)
}

func (l *Limiter) quotaOf(c *broker.Client) broker.Quota {
	q := &quota{limiter: l, tenant: c.Tenant}
	for _, limit := range l.rules.LimitsOf(c) {
		if limit.Of.IsStorage() {
			q.limits = append(q.limits, limit)
		} else if limit.Of == acl.Memory && limit.Per != acl.PerClient {
			q.memory = append(q.memory, limit)
		}
	}
	if len(q.limits)+len(q.memory) == 0 {
		return nil
	}
	l.count(q.limits)
	l.count(q.memory)
	_, version := l.broker.Shards()
	l.clustered.Store(version > 0)
	return q
}

// count makes the broker count what limits need. It does so for tenants anyway.
func (l *Limiter) count(limits []*acl.Limit) {
	for _, limit := range limits {
		counts := limit.Of == acl.Retained || limit.Of == acl.Memory && limit.Per == acl.PerAddress
		if counts && limit.Source == acl.OfBroker && limit.Per != acl.PerTenant {
			l.broker.CountRetained(accountKinds[limit.Per])
		}
	}
}

// holding is what a retained message uses. It is zero for none.
type holding struct {
	accounts [broker.AccountKinds]broker.Account
	has      [broker.AccountKinds]bool
	size     int64
	memory   int64
}

func holdingOf(m *store.Message) (h holding) {
	if m != nil && len(m.Payload) > 0 {
		h.size, h.memory = m.Size(), charge.MessageCost(m)
		for k := range broker.AccountKinds {
			h.accounts[k], h.has[k] = broker.AccountOf(k, m)
		}
	}
	return h
}

// of returns how much the message counts for a tally.
func (h *holding) of(t tally) int64 {
	switch {
	case !h.has[t.Kind] || h.accounts[t.Kind] != t.Account:
		return 0
	case t.of == acl.Stored:
		return h.size
	case t.of == acl.Memory:
		return h.memory
	}
	return 1
}

// tally is the number of retained messages, or of stored bytes, of an account.
type tally struct {
	broker.Account
	of acl.Quantity
}

// key is the same on all nodes.
func (t tally) key() uint64 {
	text := append(make([]byte, 0, 128), 0, byte(t.of), byte(t.Kind))
	text = append(append(append(text, t.Tenant...), 0), t.User...)
	sum := sha256.Sum256(t.Network.AppendTo(text))
	return binary.BigEndian.Uint64(sum[:])
}

func (t tally) in(s broker.Stored) int64 {
	if t.of == acl.Stored {
		return s.Bytes
	}
	return s.Retained
}

// Fits implements broker.Quota.
func (q *quota) Fits(d broker.Demand) bool { return q.exceeded(d, false) == nil }

// Take implements broker.Quota.
func (q *quota) Take(d broker.Demand) error {
	limit := q.exceeded(d, true)
	if limit == nil {
		return nil
	}
	limit.Hits.Add(1)
	q.limiter.hits[limit.Of].Add(1)
	q.tenant.Add(broker.UseRefusals, 1)
	return errorOf(limit)
}

// exceeded returns the limit that refuses a demand, or nil.
func (q *quota) exceeded(d broker.Demand, take bool) *acl.Limit {
	l, r := q.limiter, &q.limiter.recent
	now, old := holdingOf(d.Retained), holdingOf(d.Old)
	clustered := l.clustered.Load()
	if clustered {
		r.mu.Lock()
		defer r.mu.Unlock()
		if h, ok := r.find(d.Retained); ok {
			old, d.Unsure = h, false
		}
	}
	var earlier unit
	if q.unit != nil && d.Retained != nil {
		earlier = *q.unit
		if h, ok := earlier.byTopic[d.Retained.Topic]; ok {
			old = h
		}
	}
	if limit := q.exceededMemory(&now, &old, earlier.memory, d.Queued); limit != nil {
		return limit
	}
	more := make(map[tally]int64)
	for _, limit := range q.limits {
		kind := accountKinds[limit.Per]
		t := tally{now.accounts[kind], limit.Of}
		switch {
		case kind == broker.ByTenant:
			t.Account = broker.Account{Tenant: q.tenant.Name}
		case !now.has[kind]:
			t.Account = old.accounts[kind]
		}
		need := now.of(t) - old.of(t)
		if more[t] = need; limit.Of == acl.Stored {
			need += d.Queued
		}
		if need <= 0 {
			continue
		}
		used := l.known(t) + earlier.tallies[t]
		if clustered {
			used = max(used, r.floors[t].older)
		}
		if used+need > limit.Max {
			return limit
		}
	}
	if !take || d.Retained == nil {
		return nil
	}
	if clustered && !d.Unsure {
		r.note(d.Retained.Topic, now, more, l.known)
	}
	if q.unit != nil {
		q.unit.add(d.Retained.Topic, now, old, more)
	}
	return nil
}

func (u *unit) add(topic string, now, old holding, more map[tally]int64) {
	u.byTopic[topic] = now
	u.memory += now.memory - old.memory
	for t, n := range more {
		u.tallies[t] += n
	}
}

// exceededMemory returns the limit for memory that refuses a demand, or nil. unrouted is what the
// earlier messages of its Unit will need.
func (q *quota) exceededMemory(now, old *holding, unrouted, queued int64) *acl.Limit {
	if _, inMemory := q.limiter.broker.Store().(*memory.Store); !inMemory {
		queued = 0
	}
	for _, limit := range q.memory {
		var need int64
		t := tally{now.accounts[broker.ByAddress], acl.Memory}
		key := charge.Key{}
		if limit.Per == acl.PerTenant {
			t.Account, need = broker.Account{Tenant: q.tenant.Name}, queued
			key = charge.Key{Kind: charge.OfTenant, Name: q.tenant.Name}
		} else if now.has[broker.ByAddress] {
			key = charge.AddressKey(t.Network)
		}
		need += now.of(t) - old.of(t)
		if need <= 0 {
			continue
		}
		used := q.limiter.charges.Used(key, charge.Memory) + unrouted
		if !charge.ForMessage.Allows(used+need, limit.Max) {
			return limit
		}
	}
	return nil
}

// known returns a tally as all nodes have reported it.
func (l *Limiter) known(t tally) int64 {
	n := t.in(l.broker.StoredBy(t.Account))
	if l.clustered.Load() {
		for _, part := range l.elsewhere(t.key()) {
			n += int64(part)
		}
	}
	return n
}

// addTallies adds the largest tallies of each kind to what this node tells the others.
func addTallies(own usage, accounts map[broker.Account]broker.Stored) {
	add := func(kind broker.AccountKind, of acl.Quantity) {
		type entry struct {
			tally
			n int64
		}
		var all []entry
		for a, s := range accounts {
			if t := (tally{a, of}); a.Kind == kind && t.in(s) > 0 {
				all = append(all, entry{t, t.in(s)})
			}
		}
		if len(all) > maxShared {
			slices.SortFunc(all, func(a, b entry) int { return cmp.Compare(b.n, a.n) })
		}
		for _, e := range all[:min(len(all), maxShared)] {
			own[e.key()] = float64(e.n)
		}
	}
	for kind := range broker.AccountKinds {
		add(kind, acl.Retained)
	}
	add(broker.ByTenant, acl.Stored)
}

const (
	recentSeconds = 3       // longer than the report of a message's owner takes
	maxRecent     = 100_000 // topics in a period
)

// recent has the retained messages that this node of a cluster has admitted in the last two periods
// of recentSeconds. Without it, a burst would pass before the owners report it.
type recent struct {
	mu           sync.Mutex
	seconds      int
	newer, older map[string]holding // by topic
	floors       map[tally]floor
}

// floor is what was known of a tally when each period began, plus what this node has admitted
// since.
type floor struct {
	newer, older int64
	fresh        bool // the newer period has changed it
}

// find returns the last message that was admitted for the topic of m, which may be nil. mu is held.
func (r *recent) find(m *store.Message) (h holding, ok bool) {
	if m == nil {
		return h, false
	}
	if h, ok = r.newer[m.Topic]; !ok {
		h, ok = r.older[m.Topic]
	}
	return h, ok
}

// note adds an admitted message. mu is held.
func (r *recent) note(topic string, h holding, more map[tally]int64, known func(tally) int64) {
	if len(r.newer) >= maxRecent {
		return
	}
	if r.newer == nil {
		r.newer = make(map[string]holding)
	}
	if r.floors == nil {
		r.floors = make(map[tally]floor)
	}
	for t, n := range more {
		if n == 0 {
			continue
		}
		f, ok := r.floors[t]
		if !ok {
			f.newer = known(t)
			f.older = f.newer
		}
		r.floors[t], r.newer[topic] = floor{f.newer + n, f.older + n, true}, h
	}
}

// age is called once a second.
func (r *recent) age(known func(tally) int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.seconds++; r.seconds%recentSeconds != 0 {
		return
	}
	r.newer, r.older = nil, r.newer
	maps.DeleteFunc(r.floors, func(_ tally, f floor) bool { return !f.fresh })
	for t, f := range r.floors {
		r.floors[t] = floor{newer: known(t), older: f.newer}
	}
}
