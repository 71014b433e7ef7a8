package broker

import (
	"strings"
	"sync/atomic"

	"github.com/uniomq/unio/broker/internal/mount"
	"github.com/uniomq/unio/store"
)

// TenantRoot begins the topics of all tenants: $tenant/NAME/TOPIC. Wildcards at the first level do
// not match it. The Authorizer decides whether a client without a tenant may use such topics.
const TenantRoot = mount.TenantRoot

// A Tenant is a mount point that a client gets at its login. Its clients on one broker should share
// one Tenant, which counts what they use.
type Tenant struct {
	Name string
	// ID tells it from earlier tenants of this name. Like Owner, it may be missing.
	ID string
	// Proven is for ListenerOptions.TenantOf to say that the client could not choose the name.
	Proven bool
	// Owner is for the Authenticator that has made the Tenant. It is nil before the login has
	// succeeded, and for a Partial client.
	Owner any

	used [Uses]atomic.Int64
}

// Use is something that a Tenant counts.
type Use uint8

// The uses. Bytes are those of payloads.
const (
	UseReceived Use = iota // messages from its clients
	UseReceivedBytes
	UseSent // messages to its clients
	UseSentBytes
	UseRefusals    // requests that a limit has refused; the Limiter counts them
	UseFlowResults // the program counts them
	Uses           // their number
)

// Add counts a use. t may be nil.
func (t *Tenant) Add(u Use, n int64) {
	if t != nil {
		t.used[u].Add(n)
	}
}

// Used returns the sum of Add.
func (t *Tenant) Used(u Use) int64 { return t.used[u].Load() }

// addMessage counts a message and its bytes. t may be nil.
func (t *Tenant) addMessage(u Use, size int) {
	if t != nil {
		t.used[u].Add(1)
		t.used[u+1].Add(int64(size))
	}
}

// TenantName returns the name of the client's tenant, or "" if it has none.
func (c *Client) TenantName() string {
	if c.Tenant == nil {
		return ""
	}
	return c.Tenant.Name
}

// tenantKey returns the store.Key of the client, without the mount point of a listener.
func (c *Client) tenantKey() string { return store.Key(c.ID, TenantPrefix(c.TenantName())) }

// ValidTenant reports whether a name matches [a-z0-9-]{1,63}.
func ValidTenant(name string) bool {
	return name != "" && len(name) <= 63 && !strings.ContainsFunc(name, func(r rune) bool {
		return r != '-' && (r < 'a' || r > 'z') && (r < '0' || r > '9')
	})
}

// TenantPrefix returns the mount point of a tenant, and "" for no tenant.
func TenantPrefix(name string) string {
	if name == "" {
		return ""
	}
	return TenantRoot + name + "/"
}

// Tenant returns the name of the session's tenant, or "" if it has none.
func (s Session) Tenant() string {
	name, _ := SplitTenant(s.MountPoint())
	return name
}

// DisconnectIn is Disconnect for the client of one tenant.
func (b *Broker) DisconnectIn(tenant, clientID string, cause error) bool {
	s, ok := b.Session(clientID, TenantPrefix(tenant))
	return ok && s.Disconnect(cause)
}

// SplitTenant splits a topic name, a filter without $share, or a mount point into the name of its
// tenant and the rest. Outside of all tenants the name is empty.
func SplitTenant[S string | []byte](topic S) (name, rest S) { return mount.SplitTenant(topic) }
