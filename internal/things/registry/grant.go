package registry

import (
	"maps"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/policy"
)

// Grant is what a client gets from the policies of its principal, and of the groups of its thing.
type Grant struct {
	// Rights decides what the client may do.
	Rights policy.Rights
	// Policies has the names of the policies that Rights depends on.
	Policies []string
	// Groups has the names of the groups that Rights depends on.
	Groups []string
	// LacksAddress is true if a policy needs the client's address, and that is not known.
	LacksAddress bool
}

// GrantOf returns the Grant of a principal's client. It adds to the facts what the registry knows.
func (r *policyService) GrantOf(
	c iot.Call, key string, p *Principal, f policy.Facts,
) (Grant, error) {
	var groups map[string]*Group
	// direct includes deleted groups, because they may be restored.
	var direct []string
	if name := p.candidateThing(f.ClientID); name != "" {
		t, err := Things.Read(r.shards, c, name)
		if t != nil && slices.Contains(t.Principals, key) {
			f.Thing = name
			f.ThingType = t.Type
			f.Attributes = t.Attributes
			direct = t.Groups
			groups, err = r.groups.WithAncestors(c, direct)
		}
		if err != nil {
			return Grant{}, err
		}
	}
	g := Grant{Policies: PoliciesOf(p.Policies, groups)}
	g.Groups = slices.AppendSeq(direct, maps.Keys(groups))
	slices.Sort(g.Groups)
	g.Groups = slices.Compact(g.Groups)
	stored, err := policies.ReadAll(r.shards, c, g.Policies...)
	if err == nil && p.PEM != "" {
		f.CertificateID = strings.TrimPrefix(key, Certificate)
		f.Certificate, err = ParseCertificate(p.PEM)
	}
	var all []*policy.Policy
	for i := 0; i < len(stored) && err == nil; i++ {
		if stored[i] != nil {
			var parsed *policy.Policy
			parsed, err = r.policyCache.get(c.Tenant, g.Policies[i], stored[i].defaultDocument())
			all = append(all, parsed)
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

// candidateThing returns the name of the only thing that can be the thing of a client, or "". The
// thing's own record decides whether it is. An HTTP request has no client id, and so no thing.
func (p *Principal) candidateThing(clientID string) string {
	switch {
	case clientID == "":
		return ""
	case p.Exclusive:
		return p.Things[0]
	case slices.Contains(p.Things, clientID), p.OverflowCount > 0 && iot.ThingName.Valid(clientID):
		return clientID
	}
	return ""
}
