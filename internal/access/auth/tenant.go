package auth

import (
	"context"
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
)

// TenantsName is the name of the chain link that checks the users of tenants, and the attribute by
// which other backends name a client's tenant.
const TenantsName = "tenant"

// Tenants know the tenants of a server.
type Tenants interface {
	// Backend checks a client with a tenant against the users of this tenant.
	Backend
	Rechecker
	// Enter returns the tenant of a client that was accepted with an answer, or why it is refused.
	Enter(ctx context.Context, name string, a Answer) (t *broker.Tenant, why string, _ error)
	// Hold returns a tenant with its rules, until release is called.
	Hold(ctx context.Context, name string) (t *broker.Tenant, release func(), _ error)
	// Refuses returns why a listener takes no client of a result of Hold, or "".
	Refuses(t *broker.Tenant, listener string) string
	// Active reports whether a result of Enter may still have clients. It does no I/O.
	Active(*broker.Tenant) bool
}

// listenerOf returns the listener of a client, with the chain for its tenant. The password file has
// no users of a tenant that the client may have chosen.
func (g *generation) listenerOf(c *broker.Client) *Listener {
	l := g.listener(c.Listener)
	if c.Tenant == nil || g.Tenants == nil {
		return l
	}
	own := *l
	own.Chain = slices.Clone(l.Chain)
	if l.Tenants.Chosen() && (c.Transport == nil || c.Transport.Username == "") {
		own.Chain = slices.DeleteFunc(own.Chain,
			func(b Backend) bool { return b.Name() == PasswordFileName })
	}
	after := slices.IndexFunc(own.Chain, func(b Backend) bool { return b.Name() == TransportName })
	own.Chain = slices.Insert(own.Chain, after+1, Backend(g.Tenants))
	return &own
}

// enterTenant gives an accepted client its tenant, or refuses it.
func (g *generation) enterTenant(ctx context.Context, c *broker.Client, d *Decision) {
	name, why := g.tenantOf(c, d)
	var err error
	switch {
	case why != "" || name == "":
	case g.Tenants == nil:
		why = "the broker has no tenants"
	default:
		var t *broker.Tenant
		if t, why, err = g.Tenants.Enter(ctx, name, d.answer); t != nil {
			c.Tenant = t
		}
	}
	if why != "" || err != nil {
		d.Allowed = false
		d.add(TenantsName, Denied(why), err)
	}
}

// tenantOf returns the name of the tenant that a login proves, or why it is refused.
func (g *generation) tenantOf(c *broker.Client, d *Decision) (name, why string) {
	name = c.TenantName()
	switch s := g.listener(c.Listener).Tenants; {
	case name != "" || s.Kind == "" || s.Kind == config.TenantByUser:
	case s.Kind != config.TenantByAttribute || len(c.Attributes[s.Value]) == 0:
		// Otherwise a mistake in tokens or certificates would put all clients together.
		return "", "the login names no tenant"
	case len(c.Attributes[s.Value]) > 1:
		return "", "the login names several tenants"
	default:
		name = c.Attributes[s.Value][0]
	}
	confirmed := d.answer.OfTenant || c.Tenant == nil || c.Tenant.Proven
	for _, attribute := range g.TenantAttributes {
		if said := c.Attributes[attribute]; len(said) > 0 {
			if name == "" || !slices.Contains(said, name) {
				return "", "the login is for another tenant"
			}
			confirmed = true
		}
	}
	if !confirmed {
		return "", "the login does not prove the tenant that the client has named"
	}
	return name, ""
}

// KeepsTenant reports whether the attributes that have named the tenant of a client still do.
func KeepsTenant(c *broker.Client, now map[string][]string) bool {
	name := c.TenantName()
	for attribute, before := range c.Attributes {
		if name != "" && attribute != broker.AttributeGroup && attribute != broker.AttributeRole &&
			slices.Contains(before, name) && !slices.Contains(now[attribute], name) {
			return false
		}
	}
	return true
}

// Qualified returns a username or client id as bans know it: with @ and the tenant, if the client
// has one.
func Qualified(c *broker.Client, name string) string {
	if c.Tenant == nil {
		return name
	}
	return name + "@" + c.Tenant.Name
}
