package acl

import (
	"slices"
	"sync"
	"weak"

	"github.com/uniomq/unio/broker"
)

// rightsIndex finds the clients whose cached rights refer to one version of a tenant's rules. A
// client that is not checked again, such as that of an offline session, never replaces its rights.
// Without the index, each such client could keep another version in memory.
type rightsIndex struct {
	mu      sync.Mutex
	all     []weak.Pointer[rights]
	pruneAt int // At this length of all, the entries of collected rights are removed.
	retired bool
}

// fewRights is the least value of rightsIndex.pruneAt.
const fewRights = 64

// cache stores rights in their client, unless the rules are retired.
func (x *rightsIndex) cache(c *broker.Client, r *rights) {
	entry := weak.Make(r)
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.retired {
		return
	}
	if len(x.all) >= x.pruneAt {
		isCollected := func(p weak.Pointer[rights]) bool { return p.Value() == nil }
		x.all = slices.DeleteFunc(x.all, isCollected)
		x.pruneAt = max(fewRights, 2*len(x.all))
	}
	x.all = append(x.all, entry)
	c.Rights.Store(&r.self)
}

// retire removes the rights from their clients.
func (x *rightsIndex) retire() {
	x.mu.Lock()
	all := x.all
	x.all, x.retired = nil, true
	x.mu.Unlock()
	for _, entry := range all {
		if r := entry.Value(); r != nil {
			client := r.sets[0].facts.client
			client.Rights.CompareAndSwap(&r.self, nil)
		}
	}
}
