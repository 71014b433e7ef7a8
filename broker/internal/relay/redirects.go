package relay

import (
	"hash/maphash"
	"sync"
	"time"
)

// Redirects are the clients that were sent to another broker lately. Strangers can fill it, so it
// has hashes of client ids, and forgets them early if there are many.
type Redirects struct {
	mu       sync.Mutex
	seed     maphash.Seed
	now, old map[uint64]struct{}
	since    time.Time // of now
}

const (
	// for which a client is remembered, or for up to twice as long
	redirectMemory = 30 * time.Second
	maxRedirects   = 1 << 14 // clients in each map
)

// Add notes that a client is sent away. It returns false if that has happened lately.
func (r *Redirects) Add(key string, at time.Time) (isNew bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	// The clients are kept in two generations, now and old. A new generation drops the oldest.
	switch age := at.Sub(r.since); {
	case r.now == nil:
		r.seed, r.since, r.now = maphash.MakeSeed(), at, make(map[uint64]struct{})
	case age >= 2*redirectMemory:
		r.since, r.now, r.old = at, make(map[uint64]struct{}), nil
	case age >= redirectMemory || len(r.now) >= maxRedirects:
		r.since, r.now, r.old = at, make(map[uint64]struct{}), r.now
	}
	hash := maphash.String(r.seed, key)
	_, now := r.now[hash]
	_, old := r.old[hash]
	r.now[hash] = struct{}{}
	return !now && !old
}
