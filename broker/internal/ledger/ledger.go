// Package ledger counts what tenants, users and addresses have stored: retained messages, and the
// queues and filters of a tenant's sessions. It enforces no limit. See ADR 106.
package ledger

import (
	"maps"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/uniomq/unio/broker/internal/mount"
	"github.com/uniomq/unio/broker/internal/retained"
	"github.com/uniomq/unio/broker/internal/systopic"
	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/store"
)

// A Ledger counts what accounts have stored in the shards of one broker. Its zero value owns all
// shards. Its tables have no entry for an account that has nothing.
type Ledger struct {
	// Memory is charged for what this node keeps in memory. It is nil if nothing limits that, and
	// is set before any other use.
	Memory *metering.Accounts

	everywhere atomic.Uint32 // These Kinds are counted also outside of tenants. It only grows.
	isUsed     atomic.Bool
	measuring  sync.Mutex // It is held during MeasureQueues, and taken before all other locks.

	mu        sync.Mutex     // It guards the fields below.
	foreign   store.ShardSet // Other brokers own these shards.
	accounts  map[Account]Stored
	queues    map[Session]queueSize
	uncertain map[Session]bool // MeasureQueues asks the store about these queues.
}

// KindsFor returns the kinds of accounts that count the retained message of a topic.
func (l *Ledger) KindsFor(name string) Kinds {
	all := Kinds(l.everywhere.Load())
	if strings.HasPrefix(name, mount.TenantRoot) {
		all |= 1<<ByTenant | 1<<ByUser
	}
	return all
}

// CountEverywhere makes a kind count all retained messages, and not only those of tenants. If it
// returns true, the caller must update the existing ones again.
func (l *Ledger) CountEverywhere(k Kind) (isNew bool) {
	return !Kinds(l.everywhere.Or(1 << k)).Has(k)
}

// CountsAddresses reports whether each retained message needs the address of its publisher.
func (l *Ledger) CountsAddresses() bool { return Kinds(l.everywhere.Load()).Has(ByAddress) }

// IsUsed reports whether a retained message has ever had an account.
func (l *Ledger) IsUsed() bool { return l.isUsed.Load() }

// SetOwned says whether this broker owns a shard. The caller must update its messages again.
func (l *Ledger) SetOwned(shard byte, isOwned bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if isOwned {
		l.foreign.Remove(shard)
	} else {
		l.foreign.Add(shard)
	}
}

// Update counts a retained message if it is current and in a shard of this broker, and otherwise
// stops counting it. It must follow each change of that, in any order. r may be nil. Update reports
// whether IsUsed has become true.
func (l *Ledger) Update(r *retained.Entry) (isFirst bool) {
	if r == nil || l.KindsFor(r.Message.Topic) == 0 {
		return false
	}
	isFirst = !l.isUsed.Swap(true)
	l.mu.Lock()
	defer l.mu.Unlock()
	name := r.Message.Topic
	counting := l.KindsFor(name)
	if r.IsStale() {
		counting = 0
	}
	l.chargeMemory(r, counting) // A copy needs memory, whoever owns its shard.
	// Only the owner of the shard counts a message, except below $SYS: each broker has its own.
	if l.foreign.Has(store.ShardOf(name)) && !systopic.IsSys([]byte(name)) {
		counting = 0
	}
	for k := range kindCount {
		a, ok := AccountOf(k, r.Message)
		if sign := change(Kinds(r.Counted), counting, k); ok && sign != 0 {
			l.add(a, sign, sign*r.Message.Size())
		}
	}
	r.Counted = uint8(counting)
	return isFirst
}

// change returns 1 if a kind is added to a set, -1 if it is removed, and otherwise 0.
func change(before, after Kinds, k Kind) int64 { return int64(after>>k&1) - int64(before>>k&1) }

// chargeMemory makes exactly these kinds of accounts pay for a retained message. mu is held.
func (l *Ledger) chargeMemory(r *retained.Entry, paying Kinds) {
	if l.Memory == nil {
		return
	}
	for _, k := range [...]Kind{ByTenant, ByAddress} {
		a, ok := AccountOf(k, r.Message)
		sign := change(Kinds(r.Charged), paying, k)
		if !ok || sign == 0 {
			continue
		}
		key := metering.Key{Kind: metering.OfTenant, Name: a.Tenant}
		if k == ByAddress {
			key = metering.AddressKey(a.Network)
		}
		l.Memory.AddMemory(key, sign*metering.MessageCost(r.Message))
	}
	r.Charged = uint8(paying)
}

// StoredBy returns what an account has stored.
func (l *Ledger) StoredBy(a Account) Stored {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.accounts[a]
}

// Accounts returns all accounts that have stored something.
func (l *Ledger) Accounts() map[Account]Stored {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.accounts)
}

// add changes an account. mu is held.
func (l *Ledger) add(a Account, messages, bytes int64) {
	s := l.accounts[a]
	put(&l.accounts, a, Stored{s.Retained + messages, s.Bytes + bytes})
}

// put sets a value, or removes it if it is zero.
func put[K, V comparable](m *map[K]V, key K, v V) {
	var zero V
	if v == zero {
		delete(*m, key)
		if len(*m) == 0 {
			*m = nil // A map does not shrink.
		}
		return
	}
	if *m == nil {
		*m = make(map[K]V)
	}
	(*m)[key] = v
}
