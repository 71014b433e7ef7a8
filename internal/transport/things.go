package transport

import (
	"crypto/tls"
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

// maxOfferedCertificate is the size of the largest certificate that the registry of things accepts.
const maxOfferedCertificate = 16 << 10

// offerToThings adds the server name, which policies can test, and the client's certificate, which
// its CA may let register.
func offerToThings(t *broker.Transport, s tls.ConnectionState) {
	if s.ServerName != "" {
		offer(t).ServerName = s.ServerName
	}
	if len(s.PeerCertificates) > 0 && len(s.PeerCertificates[0].Raw) <= maxOfferedCertificate {
		offer(t).DER = &s.PeerCertificates[0].Raw
	}
}

// offer returns the Offer of a Transport, which it may have to add.
func offer(t *broker.Transport) *broker.Offer {
	if t.Offer == nil {
		t.Offer = new(broker.Offer)
	}
	return t.Offer
}
