package transport

import (
	"strings"

	"github.com/uniomq/unio/broker"
)

// withoutSDK returns broker.ListenerOptions.TenantOf for a broker with things. It first removes
// what AWS's device SDKs append to the username. tenantOf may be nil.
func withoutSDK(tenantOf func(*broker.Client) *broker.Tenant) func(*broker.Client) *broker.Tenant {
	return func(c *broker.Client) *broker.Tenant {
		name, query, _ := strings.Cut(c.Username, "?")
		if strings.Contains("&"+query, "&SDK=") && (c.Transport == nil || c.Transport.Username == "") {
			c.Username, c.HasUsername = name, name != ""
		}
		if tenantOf == nil {
			return nil
		}
		return tenantOf(c)
	}
}

// offer returns the Offer of a Transport, which it may have to add.
func offer(t *broker.Transport) *broker.Offer {
	if t.Offer == nil {
		t.Offer = new(broker.Offer)
	}
	return t.Offer
}
