package registry

import (
	"crypto/sha256"
	"maps"
	"slices"
	"sync"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/policy"
)

// Grant is what a client gets from its principal, its thing and the groups of that.
type Grant struct {
	Rights policy.Rights
	// Policies and Groups are those that it depends on.
	Policies, Groups []string
	LacksAddress     bool // see policy.Facts
}

// GrantOf returns the Grant of a principal's client. It adds to the facts what the registry knows.
func (r *Registry) GrantOf(c iot.Call, key string, p *Principal, f policy.Facts) (Grant, error) {
	var groups map[string]*Group
	var direct []string // with deleted ones, which may be restored
	if slices.Contains(p.Things, f.ClientID) {
		t, err := Things.Read(r.s, c, f.ClientID)
		if t != nil && slices.Contains(t.Principals, key) {
			f.Thing, f.ThingType, f.Attributes = f.ClientID, t.Type, t.Attributes
			direct = t.Groups
			groups, err = r.WithAncestors(c, direct)
		}
		if err != nil {
			return Grant{}, err
		}
	}
	g := Grant{Policies: PoliciesOf(p.Policies, groups)}
	g.Groups = slices.AppendSeq(direct, maps.Keys(groups))
	slices.Sort(g.Groups)
	g.Groups = slices.Compact(g.Groups)
	stored, err := policies.ReadAll(r.s, c, g.Policies...)
	if err == nil && p.PEM != "" {
		f.Certificate, err = ParseCertificate(p.PEM)
	}
	var all []*policy.Policy
	for i := 0; i < len(stored) && err == nil; i++ {
		if stored[i] != nil {
			all = append(all, nil)
			all[len(all)-1], err = r.parsed.get(c.Tenant, g.Policies[i], stored[i].document())
		}
	}
	if err != nil {
		return Grant{}, err
	}
	f.OfTenant = c.Tenant != ""
	g.Rights = policy.Bind(all, &f)
	g.LacksAddress = f.LacksAddress
	return g, nil
}

const (
	maxParsed    = 1024 // policies in parsedPolicies
	tenantParsed = 64   // those of one tenant
)

// parsedPolicies lets the clients of a policy share its memory. When it is full, the owner with the
// most policies in it loses them.
type parsedPolicies struct {
	mu      sync.Mutex
	byOwner map[string]map[[sha256.Size]byte]*policy.Policy // by tenant, and name and document
	count   int
}

func (p *parsedPolicies) get(tenant, name, document string) (*policy.Policy, error) {
	key := sha256.Sum256([]byte(name + "\x00" + document))
	p.mu.Lock()
	found := p.byOwner[tenant][key]
	p.mu.Unlock()
	if found != nil {
		return found, nil
	}
	parsed, err := policy.Parse(name, document)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if found := p.byOwner[tenant][key]; found != nil {
		return found, nil
	}
	p.evictFor(tenant)
	if p.byOwner == nil {
		p.byOwner = make(map[string]map[[sha256.Size]byte]*policy.Policy)
	}
	if p.byOwner[tenant] == nil {
		p.byOwner[tenant] = make(map[[sha256.Size]byte]*policy.Policy)
	}
	p.byOwner[tenant][key] = parsed
	p.count++
	return parsed, nil
}

// evictFor makes space for a policy of a tenant, or of "". mu is held.
func (p *parsedPolicies) evictFor(tenant string) {
	loser := tenant
	if tenant == "" || len(p.byOwner[tenant]) < tenantParsed {
		if p.count < maxParsed {
			return
		}
		for owner, all := range p.byOwner {
			if len(all) > len(p.byOwner[loser]) {
				loser = owner
			}
		}
	}
	p.count -= len(p.byOwner[loser])
	delete(p.byOwner, loser)
}
