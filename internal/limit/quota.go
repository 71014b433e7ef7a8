package limit

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
)

// quota holds a client's limits on retained messages, stored bytes and memory. The broker counts
// the usage, and the quota compares it with the limits.
type quota struct {
	// limiter enforces the limits of all clients on this node.
	limiter *Limiter
	// tenant is the client's tenant, or nil if it has none.
	tenant *broker.Tenant
	// storageLimits are the limits on retained messages and on stored bytes.
	storageLimits []*acl.Limit
	// memoryLimits are the limits on the memory of a tenant or an address.
	memoryLimits []*acl.Limit
	// unrouted has the retained messages that the quota has accepted for one atomic commit (a
	// broker.Unit), and that the broker has not counted yet. It is nil if the broker routes each
	// message before it asks about the next one.
	unrouted *unroutedMessages
}

// unroutedMessages are the retained messages that a quota has accepted, and that the broker has not
// routed yet.
type unroutedMessages struct {
	// byTopic has, for each topic, what its last accepted message counts against the limits.
	byTopic map[string]footprint
	// deltas is how much each usage counter, such as a tenant's stored bytes, will change when the
	// messages are routed.
	deltas map[storageCounter]int64
	// memoryDelta is how many more bytes of memory the messages will need than those that they
	// replace.
	memoryDelta int64
}

// ForUnit returns a quota for the messages of one broker.Unit, which are of one tenant.
func (q *quota) ForUnit() broker.Quota {
	counting := *q
	counting.unrouted = &unroutedMessages{
		byTopic: make(map[string]footprint), deltas: make(map[storageCounter]int64),
	}
	return &counting
}

// accountKinds maps the value of per in a limit line to the kind of account that the broker counts
// by.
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

// quotaOf returns the quota of a client, or nil if no limit on storage or memory applies to it.
func (l *Limiter) quotaOf(c *broker.Client) broker.Quota {
	q := &quota{limiter: l, tenant: c.Tenant}
	for _, limit := range l.rules.LimitsOf(c) {
		if limit.Of.IsStorage() {
			q.storageLimits = append(q.storageLimits, limit)
		} else if limit.Of == acl.Memory && limit.Per != acl.PerClient {
			q.memoryLimits = append(q.memoryLimits, limit)
		}
	}
	if len(q.storageLimits)+len(q.memoryLimits) == 0 {
		return nil
	}
	l.enableCounting(q.storageLimits)
	l.enableCounting(q.memoryLimits)
	l.clustered.Store(l.broker.InCluster())
	return q
}

// enableCounting makes the broker count retained messages by user or address, if one of the limits
// needs that. The broker always counts them by tenant.
func (l *Limiter) enableCounting(limits []*acl.Limit) {
	for _, limit := range limits {
		needsCount := limit.Of == acl.Retained ||
			limit.Of == acl.Memory && limit.Per == acl.PerAddress
		if needsCount && limit.Source == acl.OfBroker && limit.Per != acl.PerTenant {
			l.broker.CountRetained(accountKinds[limit.Per])
		}
	}
}

// footprint is what one retained message counts against the limits. The zero value stands for no
// message. An account is a party whose usage the broker counts, such as a tenant.
type footprint struct {
	// accounts has the account that the message is charged to, for each kind of account.
	accounts [broker.AccountKinds]broker.Account
	// hasAccount is true for each kind of which the message has an account.
	hasAccount [broker.AccountKinds]bool
	// storedBytes is the size of the message in the store.
	storedBytes int64
	// memoryBytes is the memory that the broker charges for the message.
	memoryBytes int64
}

// footprintOf returns the footprint of m, which is zero if m is nil or deletes a retained message.
func footprintOf(m *store.Message) (f footprint) {
	if m != nil && len(m.Payload) > 0 {
		f.storedBytes = m.Size()
		f.memoryBytes = metering.MessageCost(m)
		for k := range broker.AccountKinds {
			f.accounts[k], f.hasAccount[k] = broker.AccountOf(k, m)
		}
	}
	return f
}

// amountFor returns how much the message adds to a counter.
func (f *footprint) amountFor(counter storageCounter) int64 {
	switch {
	case !f.hasAccount[counter.Kind] || f.accounts[counter.Kind] != counter.Account:
		return 0
	case counter.quantity == acl.Stored:
		return f.storedBytes
	case counter.quantity == acl.Memory:
		return f.memoryBytes
	}
	return 1
}

// storageCounter identifies one usage counter: the retained messages, the stored bytes or the
// memory of one account. An account is a party whose usage the broker counts, such as a tenant.
type storageCounter struct {
	broker.Account
	// quantity says what is counted: acl.Retained (messages), acl.Stored (bytes in the store) or
	// acl.Memory.
	quantity acl.Quantity
}

// key returns the counter's key in a usageReport. It is the same on all nodes.
func (c storageCounter) key() uint64 {
	text := append(make([]byte, 0, 128), 0, byte(c.quantity), byte(c.Kind))
	text = append(text, c.Tenant...)
	text = append(text, 0)
	text = append(text, c.User...)
	sum := sha256.Sum256(c.Network.AppendTo(text))
	return binary.BigEndian.Uint64(sum[:])
}

// valueIn returns the counter's value from the broker's figures for the account.
func (c storageCounter) valueIn(s broker.Stored) int64 {
	if c.quantity == acl.Stored {
		return s.Bytes
	}
	return s.Retained
}

// Fits implements broker.Quota.
func (q *quota) Fits(d broker.Demand) bool { return q.exceededLimit(d, false) == nil }

// Take implements broker.Quota.
func (q *quota) Take(d broker.Demand) error {
	limit := q.exceededLimit(d, true)
	if limit == nil {
		return nil
	}
	q.countRefusal(limit)
	return limitError(limit)
}

// countRefusal counts that a limit has refused something.
func (q *quota) countRefusal(limit *acl.Limit) {
	limit.Hits.Add(1)
	q.limiter.hits[limit.Of].Add(1)
	q.tenant.Add(broker.UseRefusals, 1)
}

// exceededLimit returns the limit that refuses a demand, or nil. With take, it records an accepted
// retained message, so that the next demands count it.
func (q *quota) exceededLimit(demand broker.Demand, take bool) *acl.Limit {
	l := q.limiter
	recent := &q.limiter.recentRetained
	next := footprintOf(demand.Retained)
	old := footprintOf(demand.Old)
	clustered := l.clustered.Load()
	if clustered {
		recent.mu.Lock()
		defer recent.mu.Unlock()
		if admitted, ok := recent.find(demand.Retained); ok {
			old = admitted
			demand.Unsure = false
		}
	}
	var earlier unroutedMessages
	if q.unrouted != nil && demand.Retained != nil {
		earlier = *q.unrouted
		if admitted, ok := earlier.byTopic[demand.Retained.Topic]; ok {
			old = admitted
		}
	}
	memoryLimit := q.exceededMemoryLimit(&next, &old, earlier.memoryDelta, demand.Queued)
	if memoryLimit != nil {
		return memoryLimit
	}
	deltas := make(map[storageCounter]int64)
	for _, limit := range q.storageLimits {
		kind := accountKinds[limit.Per]
		counter := storageCounter{next.accounts[kind], limit.Of}
		switch {
		case kind == broker.ByTenant:
			counter.Account = broker.Account{Tenant: q.tenant.Name}
		case !next.hasAccount[kind]:
			counter.Account = old.accounts[kind]
		}
		need := next.amountFor(counter) - old.amountFor(counter)
		deltas[counter] = need
		if limit.Of == acl.Stored {
			need += demand.Queued
		}
		if need <= 0 {
			continue
		}
		used := l.clusterTotal(counter) + earlier.deltas[counter]
		if clustered {
			used = max(used, recent.estimates[counter].fromPrevious)
		}
		if used+need > limit.Max {
			return limit
		}
	}
	if !take || demand.Retained == nil {
		return nil
	}
	if clustered && !demand.Unsure {
		recent.add(demand.Retained.Topic, next, deltas, l.clusterTotal)
	}
	if q.unrouted != nil {
		q.unrouted.add(demand.Retained.Topic, next, old, deltas)
	}
	return nil
}

// add records an accepted message, which replaces old.
func (u *unroutedMessages) add(topic string, next, old footprint, deltas map[storageCounter]int64) {
	u.byTopic[topic] = next
	u.memoryDelta += next.memoryBytes - old.memoryBytes
	for counter, delta := range deltas {
		u.deltas[counter] += delta
	}
}

// exceededMemoryLimit returns the memory limit that refuses a demand, or nil. unrouted is the
// memory that the earlier messages of the same broker.Unit will need.
func (q *quota) exceededMemoryLimit(next, old *footprint, unrouted, queued int64) *acl.Limit {
	if _, inMemory := q.limiter.broker.Store().(*memory.Store); !inMemory {
		queued = 0
	}
	for _, limit := range q.memoryLimits {
		var need int64
		counter := storageCounter{next.accounts[broker.ByAddress], acl.Memory}
		key := metering.Key{}
		if limit.Per == acl.PerTenant {
			counter.Account = broker.Account{Tenant: q.tenant.Name}
			need = queued
			key = metering.Key{Kind: metering.OfTenant, Name: q.tenant.Name}
		} else if next.hasAccount[broker.ByAddress] {
			key = metering.AddressKey(counter.Network)
		}
		need += next.amountFor(counter) - old.amountFor(counter)
		if need <= 0 {
			continue
		}
		used := q.limiter.charges.Used(key, metering.Memory) + unrouted
		if !metering.ForMessage.Allows(used+need, limit.Max) {
			return limit
		}
	}
	return nil
}

// clusterTotal returns the value of a counter on this node plus what the other nodes have reported.
func (l *Limiter) clusterTotal(counter storageCounter) int64 {
	total := counter.valueIn(l.storedBy(counter.Account))
	if l.clustered.Load() {
		for _, remote := range l.onOtherNodes(counter.key()) {
			total += int64(remote)
		}
	}
	return total
}

// addStorageCounters adds the largest counters of each kind to this node's report.
func addStorageCounters(report usageReport, accounts map[broker.Account]broker.Stored) {
	add := func(kind broker.AccountKind, quantity acl.Quantity) {
		type entry struct {
			storageCounter
			value int64
		}
		var all []entry
		for a, s := range accounts {
			if counter := (storageCounter{a, quantity}); a.Kind == kind && counter.valueIn(s) > 0 {
				all = append(all, entry{counter, counter.valueIn(s)})
			}
		}
		if len(all) > maxReported {
			slices.SortFunc(all, func(a, b entry) int { return cmp.Compare(b.value, a.value) })
		}
		for _, e := range all[:min(len(all), maxReported)] {
			report[e.key()] = float64(e.value)
		}
	}
	for kind := range broker.AccountKinds {
		add(kind, acl.Retained)
	}
	add(broker.ByTenant, acl.Stored)
}
