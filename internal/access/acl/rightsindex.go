package acl

import (
	"sync"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/weakmap"
)

// rightsIndex finds the clients whose cached rights refer to one version of a tenant's rules. A
// client that is not checked again, such as that of an offline session, never replaces its rights.
// Without the index, each such client could keep another version in memory.
type rightsIndex struct {
	mu      sync.Mutex
	all     weakmap.Map[uint64, rights] // The keys are serial numbers.
	added   uint64
	retired bool
}

// cache stores rights in their client, unless the rules are retired.
func (x *rightsIndex) cache(c *broker.Client, r *rights) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.retired {
		return
	}
	x.added++
	x.all.Put(x.added, r)
	c.Rights.Store(&r.self)
}

// retire removes the rights from their clients.
func (x *rightsIndex) retire() {
	x.mu.Lock()
	all := x.all
	x.all = weakmap.Map[uint64, rights]{}
	x.retired = true
	x.mu.Unlock()
	for _, r := range all.Values() {
		client := r.sets[0].facts.client
		client.Rights.CompareAndSwap(&r.self, nil)
	}
}
