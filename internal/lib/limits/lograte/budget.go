// Package lograte limits how many log lines or audit events one client can cause, and how many all
// clients together can cause.
package lograte

import (
	"hash/maphash"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
)

// Budget limits the number of units that each key may use in a period, and the number that all keys
// together may use. Any number of goroutines may use it. It remembers at most All keys. It stores
// hashes, because a client can choose a long text for a key.
type Budget[K comparable] struct {
	Each, All int
	Period    time.Duration

	mu    sync.Mutex // guards the fields below
	since time.Time  // start of the period
	seed  maphash.Seed
	spent map[uint64]int // by the hash of a key
	// spentByTenant has the units of each tenant, by the hash of its name.
	spentByTenant map[uint64]int
	sum           int
	left          int // number of refused units since the last allowed one
}

// Take reports whether key may use one more unit. If it may, refused is the number of units that
// were refused since the last allowed one.
func (b *Budget[K]) Take(now time.Time, key K) (ok bool, refused int) {
	return b.TakeFor(now, "", key)
}

// TakeFor is Take for a key of a tenant, or of none if the name is empty. Tenants may have equal
// keys. A tenant may use only as many units as remain for the others.
func (b *Budget[K]) TakeFor(now time.Time, tenant string, key K) (ok bool, refused int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.spent == nil || now.Sub(b.since) >= b.Period {
		b.since, b.seed, b.spent, b.sum = now, maphash.MakeSeed(), map[uint64]int{}, 0
		b.spentByTenant = map[uint64]int{}
	}
	tenantHash := maphash.String(b.seed, tenant)
	hash := maphash.Comparable(b.seed, [2]uint64{tenantHash, maphash.Comparable(b.seed, key)})
	hasShare := tenant == "" || fairbuf.Admits(b.spentByTenant[tenantHash]+1, b.sum+1, b.All)
	if !hasShare || b.sum >= b.All || b.spent[hash] >= b.Each {
		b.left++
		return false, 0
	}
	b.sum++
	b.spent[hash]++
	b.spentByTenant[tenantHash]++
	refused, b.left = b.left, 0
	return true, refused
}

// Refused returns the refused units that no Take has reported, and forgets them.
func (b *Budget[K]) Refused() (n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	n, b.left = b.left, 0
	return n
}

// Refuse adds n refused units. The next successful Take reports them.
func (b *Budget[K]) Refuse(n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.left += n
}
