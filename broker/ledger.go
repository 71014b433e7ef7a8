package broker

import (
	"maps"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/uniomq/unio/broker/internal/retained"
	"github.com/uniomq/unio/broker/internal/systopic"
	"github.com/uniomq/unio/internal/lib/charge"
	"github.com/uniomq/unio/store"
)

// AccountKind says whose an Account is.
type AccountKind uint8

// The kinds of accounts.
const (
	ByTenant  AccountKind = iota // of the topic
	ByUser                       // of the publisher, within its tenant
	ByAddress                    // of the publisher; a /64 for IPv6
	AccountKinds
)

// An Account is somebody for whom the broker counts what it stores.
type Account struct {
	Kind         AccountKind
	Tenant, User string
	Network      netip.Addr
}

// AccountOf returns the account of a retained message. ok is false if it has none of this kind.
func AccountOf(kind AccountKind, m *store.Message) (a Account, ok bool) {
	a.Kind = kind
	fromClient := m.ClientID != "" || m.Username != ""
	switch {
	case kind == ByTenant:
		name, rest := SplitTenant(m.Topic)
		a.Tenant = name
		return a, name != "" && (fromClient || !strings.HasPrefix(rest, "$SYS/"))
	case kind == ByUser:
		a.Tenant = publishingTenant(m)
		a.User = m.Username
		return a, fromClient
	case m.Address == nil:
		return a, false
	}
	network, _ := m.Address.Prefix(min(m.Address.BitLen(), 64)) // the length is valid
	a.Network = network.Addr()
	return a, true
}

// Stored is what an Account has in the shards that this broker owns.
type Stored struct {
	Retained int64 // messages
	// Bytes has the store.Message.Size of these. For a tenant it also has that of the unsent
	// messages of its stored sessions, and the length of their filters.
	Bytes int64
}

// kinds is a set of AccountKind.
type kinds uint8

func (s kinds) has(k AccountKind) bool { return s>>k&1 != 0 }

// ledger counts what accounts have stored: see ADR 106. Its tables have no entry for one that has
// nothing.
type ledger struct {
	everywhere atomic.Uint32 // the kinds that are counted also outside of tenants; it only grows
	used       atomic.Bool   // a retained message has had an account
	measuring  sync.Mutex    // held during MeasureQueues; it is taken before other locks

	// Start sets these two. charges is nil if the Limiter does not limit memory.
	charges *charge.Accounts

	mu       sync.Mutex
	foreign  store.ShardSet // that other brokers own
	accounts map[Account]Stored
	queues   map[*subscriber]queued
	due      map[*subscriber]bool // queues to measure
}

// kindsFor returns the kinds of accounts that count a retained message.
func (l *ledger) kindsFor(name string) kinds {
	all := kinds(l.everywhere.Load())
	if strings.HasPrefix(name, TenantRoot) {
		all |= 1<<ByTenant | 1<<ByUser
	}
	return all
}

// keepsAddress reports whether a message needs the address of its publisher.
func (bt *batch) keepsAddress(retain bool) bool {
	return bt.o.KeepAddresses || retain && kinds(bt.b.ledger.everywhere.Load()).has(ByAddress)
}

// add changes an account. mu is held.
func (l *ledger) add(a Account, retained, bytes int64) {
	s := l.accounts[a]
	s.Retained, s.Bytes = s.Retained+retained, s.Bytes+bytes
	put(&l.accounts, a, s)
}

// put sets a value, or removes it if it is zero.
func put[K, V comparable](m *map[K]V, key K, v V) {
	var zero V
	if v == zero {
		if delete(*m, key); len(*m) == 0 {
			*m = nil // a map does not shrink
		}
		return
	}
	if *m == nil {
		*m = make(map[K]V)
	}
	(*m)[key] = v
}

// book counts a retained message if it is current and in a shard of this broker, and otherwise
// stops counting it. It follows each change of that, in any order. r may be nil.
func (b *Broker) book(r *retained.Entry) {
	if r == nil {
		return
	}
	l, m := &b.ledger, r.Message
	if l.kindsFor(m.Topic) == 0 {
		return
	}
	if !l.used.Swap(true) {
		b.retained.WakeSweeper()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.chargeRetained(r)
	want := l.kindsFor(m.Topic)
	if r.IsStale() || l.foreign.Has(store.ShardOf(m.Topic)) && !systopic.IsSys([]byte(m.Topic)) {
		want = 0
	}
	for k := range AccountKinds {
		if a, ok := AccountOf(k, m); ok && want.has(k) && !kinds(r.Booked).has(k) {
			l.add(a, 1, m.Size())
		} else if ok && !want.has(k) && kinds(r.Booked).has(k) {
			l.add(a, -1, -m.Size())
		}
	}
	r.Booked = uint8(want)
}

// bookShard counts the retained messages of a shard that has come or gone.
func (b *Broker) bookShard(shard byte, owned bool) {
	l := &b.ledger
	l.mu.Lock()
	if l.foreign.Add(shard); owned {
		l.foreign.Remove(shard)
	}
	l.mu.Unlock()
	if l.used.Load() {
		for _, name := range b.cluster.names.in(shard) {
			r, _ := b.retained.Get(name)
			b.book(r)
		}
	}
}

// CountRetained makes the broker count all retained messages by a kind of account from now on, and
// not only those of tenants by tenant and user. The first call for a kind looks at each of them.
// With ByAddress, new ones keep the address of their publisher.
func (b *Broker) CountRetained(k AccountKind) {
	if !kinds(b.ledger.everywhere.Or(1 << k)).has(k) {
		b.retained.Each(b.book)
	}
}

// StoredBy returns what an account has stored. It does not wait.
func (b *Broker) StoredBy(a Account) Stored {
	b.ledger.mu.Lock()
	defer b.ledger.mu.Unlock()
	return b.ledger.accounts[a]
}

// Accounts returns all that have stored something.
func (b *Broker) Accounts() map[Account]Stored {
	b.ledger.mu.Lock()
	defer b.ledger.mu.Unlock()
	return maps.Clone(b.ledger.accounts)
}

// StoredByTenant returns Stored.Bytes of each tenant that has some. It may wait for a disk.
func (b *Broker) StoredByTenant() map[string]int64 {
	b.MeasureQueues()
	all := make(map[string]int64)
	for a, s := range b.Accounts() {
		if a.Kind == ByTenant {
			all[a.Tenant] = s.Bytes
		}
	}
	return all
}

// queued is the size of the unsent messages of a tenant's stored session.
type queued struct {
	bytes  int64
	staged int64 // the part of bytes that is not committed yet
}

// Tenant returns the name of the session's tenant, or "".
func (s *subscriber) Tenant() string {
	name, _ := SplitTenant(s.mountPoint())
	return name
}

// queue notes that a message comes into a stored queue (bytes is 1) or leaves it (-1), and that its
// transaction begins (staged is 1) or ends (-1).
func (l *ledger) queue(sub *subscriber, m *store.Message, bytes, staged int64) {
	if m.Topic[0] != TenantRoot[0] || sub.Tenant() == "" {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	q := l.queues[sub]
	if q == (queued{}) {
		put(&l.due, sub, true)
	}
	l.setQueue(sub, queued{q.bytes + bytes*m.Size(), q.staged + staged*m.Size()})
}

// setQueue replaces the size of a queue. mu is held.
func (l *ledger) setQueue(sub *subscriber, q queued) {
	q = queued{max(q.bytes, 0), max(q.staged, 0)}
	if more := q.bytes - l.queues[sub].bytes; more != 0 {
		l.add(Account{Tenant: sub.Tenant()}, 0, more)
	}
	put(&l.queues, sub, q)
}

// doubt makes MeasureQueues look at a queue.
func (l *ledger) doubt(sub *subscriber) {
	if sub.Ref() != 0 && sub.Tenant() != "" {
		l.mu.Lock()
		defer l.mu.Unlock()
		put(&l.due, sub, true)
	}
}

// forget notes that a session has left this broker.
func (l *ledger) forget(sub *subscriber) {
	if sub.Ref() != 0 && sub.Tenant() != "" {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.setQueue(sub, queued{})
		put(&l.due, sub, false)
	}
}

// MeasureQueues asks the store about those queues of tenants whose size is uncertain, for example
// in a new shard. Call it regularly. It may wait for a disk.
func (b *Broker) MeasureQueues() {
	l := &b.ledger
	l.measuring.Lock()
	defer l.measuring.Unlock()
	l.mu.Lock()
	due := l.due
	l.due = nil
	l.mu.Unlock()
	for sub := range due {
		if b.ctx.Err() == nil {
			b.measureQueue(sub)
		}
	}
}

func (b *Broker) measureQueue(sub *subscriber) {
	l := &b.ledger
	l.mu.Lock()
	before := l.queues[sub]
	l.mu.Unlock()
	w, err := b.store.Waiting(sub.Ref())
	l.mu.Lock()
	q := l.queues[sub]
	wrong := w.Bytes + before.staged - before.bytes
	// Commits may have overlapped with the measurement. What they can explain is not corrected,
	// and the measurement is repeated until it agrees.
	overlap := before.staged + max(q.bytes-before.bytes, before.bytes-q.bytes)
	if err == nil {
		l.setQueue(sub, queued{q.bytes + wrong - min(max(wrong, -overlap), overlap), q.staged})
	}
	if err != nil || wrong != 0 || q != before || q.staged != 0 {
		put(&l.due, sub, true)
	}
	l.mu.Unlock()
	if b.sessions.Find(sub.key) != sub {
		l.forget(sub)
	}
}
