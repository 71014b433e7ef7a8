package topictree

import (
	"container/list"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
)

// tenants knows which values of a tree belong to which tenant, and what they cost.
type tenants struct {
	byName map[string]*tenant // those with values
	bytes  fairbuf.Tally
	limit  int // of the bytes of one tenant
}

// tenant has the values of one tenant, in the order of their times.
type tenant struct {
	name   string
	values list.List
}

func (t *tenant) oldest() *value { return t.values.Front().Value.(*value) }

// tenancy is the place of a value among those of its tenant.
type tenancy struct {
	tenant  *tenant
	element *list.Element
	// cost is charged besides the memory of the value. It includes the whole topic, although topics
	// share their levels, because a search puts each name together again.
	cost int
}

// tenancyCost is the memory of a tenancy with its element.
const tenancyCost = 80

// touch makes a value the newest of its tenant, which it returns, and charges the bytes by which
// the tree has grown. It returns nil for a topic outside of tenants.
func (ts *tenants) touch(v *value, topic []byte, grown int) *tenant {
	if v.tenancy == nil {
		name, _ := broker.SplitTenant(topic)
		if len(name) == 0 {
			return nil
		}
		owner := ts.byName[string(name)]
		if owner == nil {
			owner = &tenant{name: string(name)}
			ts.byName[owner.name] = owner
		}
		v.tenancy = &tenancy{owner, owner.values.PushBack(v), tenancyCost + len(topic)}
		grown += v.tenancy.cost
	}
	owner := v.tenancy.tenant
	owner.values.MoveToBack(v.tenancy.element)
	ts.bytes.Add(owner.name, grown)
	return owner
}

// remove takes a value from its tenant, if it has one, and refunds the bytes that were freed.
func (ts *tenants) remove(v *value, freed int) {
	if v.tenancy == nil {
		return
	}
	owner := v.tenancy.tenant
	owner.values.Remove(v.tenancy.element)
	refund := freed + v.tenancy.cost
	if owner.values.Len() == 0 {
		refund = ts.bytes.Of(owner.name) // the first tenant has also paid for the level $tenant
		delete(ts.byName, owner.name)
	}
	ts.bytes.Add(owner.name, -refund)
}
