package broker

import (
	"strings"

	"github.com/uniomq/unio/store"
)

// Marks follow the listener's name in retained messages and wills, which are checked again when the
// connection may have ended, and in the messages of tenants in a cluster.
const (
	loginMark   = " +login"  // Client.LoggedIn; any message has it, but only with SenderOptions
	tenantMark  = " +tenant" // the client belongs to the tenant of the topic
	grantedMark = " +acl"    // Client.Granted
	freeMark    = " +free"   // no Quota has accepted the message (wasCharged)
)

// StoredListener returns store.Message.Listener for a retained message or a will of the client.
func (c *Client) StoredListener() string {
	name := c.Listener
	if c.Tenant != nil {
		name += tenantMark
	}
	if c.Granted {
		name += grantedMark
	}
	return name
}

// listenerOf is the reverse of StoredListener.
func listenerOf(m *store.Message) (name, tenant string, granted bool) {
	name, ofTenant, granted := withoutRights(m)
	if ofTenant {
		tenant, _ = SplitTenant(m.Topic)
	}
	return strings.TrimSuffix(name, loginMark), tenant, granted
}

// withoutRights returns the listener of a message without the marks that follow loginMark.
func withoutRights(m *store.Message) (name string, ofTenant, granted bool) {
	name, granted = strings.CutSuffix(strings.TrimSuffix(m.ListenerName(), freeMark), grantedMark)
	name, ofTenant = strings.CutSuffix(name, tenantMark)
	return name, ofTenant, granted
}

// partialClient returns what a message says about its publisher.
func partialClient(m *store.Message) *Client {
	c := &Client{ID: m.ClientID, Username: m.Username, HasUsername: m.Username != "", Partial: true}
	var tenant string
	if c.Listener, tenant, c.Granted = listenerOf(m); tenant != "" {
		c.Tenant = &Tenant{Name: tenant}
	}
	return c
}
