package ledger

import (
	"net/netip"
	"strings"

	"github.com/uniomq/unio/broker/internal/mount"
	"github.com/uniomq/unio/store"
)

// Kind says whose an Account is. The values are those of broker.AccountKind.
type Kind uint8

// The kinds of accounts.
const (
	ByTenant  Kind = iota // of the topic
	ByUser                // of the publisher, within its tenant
	ByAddress             // of the publisher; a /64 for IPv6
	kindCount
)

// Kinds is a set of Kind.
type Kinds uint8

// Has reports whether a kind is in the set.
func (s Kinds) Has(k Kind) bool { return s>>k&1 != 0 }

// An Account is somebody for whom a Ledger counts.
type Account struct {
	Kind         Kind
	Tenant, User string
	Network      netip.Addr
}

// Stored is what an Account has. Retained is the number of its retained messages, and Bytes their
// size. For a tenant, Bytes also has the unsent messages and the filters of its stored sessions.
type Stored struct{ Retained, Bytes int64 }

// AccountOf returns the account of a retained message. ok is false if it has none of this kind.
func AccountOf(kind Kind, m *store.Message) (a Account, ok bool) {
	a.Kind = kind
	fromClient := m.ClientID != "" || m.Username != ""
	switch {
	case kind == ByTenant:
		name, rest := mount.SplitTenant(m.Topic)
		a.Tenant = name
		// What the broker itself publishes below a tenant's $SYS does not count for the tenant.
		return a, name != "" && (fromClient || !strings.HasPrefix(rest, "$SYS/"))
	case kind == ByUser:
		a.Tenant = mount.PublishingTenant(m)
		a.User = m.Username
		return a, fromClient
	case m.Address == nil:
		return a, false
	}
	network, _ := m.Address.Prefix(min(m.Address.BitLen(), 64)) // the length is valid
	a.Network = network.Addr()
	return a, true
}
