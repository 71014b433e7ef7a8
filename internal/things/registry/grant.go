package registry

import (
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
			all[len(all)-1], err = r.parsed.get(g.Policies[i], stored[i].document())
		}
	}
	if err != nil {
		return Grant{}, err
	}
	g.Rights = policy.Bind(all, &f)
	g.LacksAddress = f.LacksAddress
	return g, nil
}

// parsedPolicies lets the clients of a policy share its memory.
type parsedPolicies struct {
	mu  sync.Mutex
	all map[[2]string]*policy.Policy
}

func (p *parsedPolicies) get(name, document string) (*policy.Policy, error) {
	const most = 1024
	p.mu.Lock()
	defer p.mu.Unlock()
	if found := p.all[[2]string{name, document}]; found != nil {
		return found, nil
	}
	parsed, err := policy.Parse(name, document)
	if p.all == nil || len(p.all) >= most {
		p.all = make(map[[2]string]*policy.Policy)
	}
	p.all[[2]string{name, document}] = parsed
	return parsed, err
}
