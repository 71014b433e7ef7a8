package tenant

import (
	"maps"
	"weak"
)

// releasedTenants finds the tenants that nobody holds, for as long as something still refers to
// them, such as an offline session. The next hold reuses such a tenant. Otherwise each offline
// session could keep its own copy of the tenant's rules in memory.
type releasedTenants struct {
	byName  map[string]weak.Pointer[heldTenant]
	pruneAt int // At this size of byName, the entries of collected tenants are removed.
}

// fewReleased is the least value of releasedTenants.pruneAt.
const fewReleased = 64

func (r *releasedTenants) add(held *heldTenant) {
	if r.byName == nil {
		r.byName = make(map[string]weak.Pointer[heldTenant])
	}
	if len(r.byName) >= r.pruneAt {
		isCollected := func(_ string, p weak.Pointer[heldTenant]) bool { return p.Value() == nil }
		maps.DeleteFunc(r.byName, isCollected)
		r.pruneAt = max(fewReleased, 2*len(r.byName))
	}
	r.byName[held.Name] = weak.Make(held)
}

// take removes and returns the released tenant with a name. If there is none, it returns a new one.
func (r *releasedTenants) take(name string) *heldTenant {
	held := r.byName[name].Value()
	delete(r.byName, name)
	if held == nil {
		held = &heldTenant{loadLock: make(chan struct{}, 1)}
		held.Name = name
		held.Owner = held
	}
	return held
}
