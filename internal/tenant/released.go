package tenant

import "github.com/uniomq/unio/internal/lib/weakmap"

// releasedTenants finds the tenants that nobody holds, for as long as something still refers to
// them, such as an offline session. The next hold reuses such a tenant. Otherwise each offline
// session could keep its own copy of the tenant's rules in memory.
type releasedTenants struct {
	byName weakmap.Map[string, heldTenant]
}

func (r *releasedTenants) add(held *heldTenant) { r.byName.Put(held.Name, held) }

// take removes and returns the released tenant with a name. If there is none, it returns a new one.
func (r *releasedTenants) take(name string) *heldTenant {
	held := r.byName.Get(name)
	r.byName.Delete(name)
	if held == nil {
		held = &heldTenant{loadLock: make(chan struct{}, 1)}
		held.Name = name
		held.Owner = held
	}
	return held
}
