package broker

import (
	"net/netip"

	"github.com/uniomq/unio/broker/internal/ledger"
	"github.com/uniomq/unio/store"
)

// AccountKind says whose an Account is.
type AccountKind uint8

// The kinds of accounts.
const (
	ByTenant  AccountKind = iota // of the topic
	ByUser                       // of the publisher, within its tenant
	ByAddress                    // of the publisher; a /64 for IPv6
	AccountKinds
)

// An Account is somebody for whom the broker counts what it stores.
type Account struct {
	Kind         AccountKind
	Tenant, User string
	Network      netip.Addr
}

// AccountOf returns the account of a retained message. ok is false if it has none of this kind.
func AccountOf(kind AccountKind, m *store.Message) (a Account, ok bool) {
	of, ok := ledger.AccountOf(ledger.Kind(kind), m)
	return publicAccount(of), ok
}

func publicAccount(a ledger.Account) Account {
	return Account{Kind: AccountKind(a.Kind), Tenant: a.Tenant, User: a.User, Network: a.Network}
}

// Stored is what an Account has in the shards that this broker owns.
type Stored struct {
	Retained int64 // messages
	// Bytes has the store.Message.Size of these. For a tenant it also has that of the unsent
	// messages of its stored sessions, and the length of their filters.
	Bytes int64
}

// keepsAddress reports whether a message needs the address of its publisher.
func (bt *batch) keepsAddress(retain bool) bool {
	return bt.o.KeepAddresses || retain && bt.env.ledger.CountsAddresses()
}

// CountRetained makes the broker count all retained messages by a kind of account from now on, and
// not only those of tenants by tenant and user. The first call for a kind looks at each of them.
// With ByAddress, new ones keep the address of their publisher.
func (b *Broker) CountRetained(k AccountKind) {
	if b.ledger.CountEverywhere(ledger.Kind(k)) {
		b.retained.Each(b.retained.updateLedger)
	}
}

// StoredBy returns what an account has stored. It does not wait.
func (b *Broker) StoredBy(a Account) Stored {
	of := ledger.Account{
		Kind: ledger.Kind(a.Kind), Tenant: a.Tenant, User: a.User, Network: a.Network,
	}
	return Stored(b.ledger.StoredBy(of))
}

// Accounts returns all that have stored something.
func (b *Broker) Accounts() map[Account]Stored {
	all := make(map[Account]Stored)
	for a, stored := range b.ledger.Accounts() {
		all[publicAccount(a)] = Stored(stored)
	}
	return all
}

// StoredByTenant returns Stored.Bytes of each tenant that has some. It may wait for a disk.
func (b *Broker) StoredByTenant() map[string]int64 {
	b.MeasureQueues()
	all := make(map[string]int64)
	for a, s := range b.Accounts() {
		if a.Kind == ByTenant {
			all[a.Tenant] = s.Bytes
		}
	}
	return all
}

// MeasureQueues asks the store about those queues of tenants whose size is uncertain, for example
// in a new shard. Call it regularly. It may wait for a disk.
func (b *Broker) MeasureQueues() {
	b.ledger.MeasureQueues(b.ctx, b.store, func(s ledger.Session) bool {
		// The ledger forgets a session that has ended, even if a later one has its key.
		return b.sessions.Find(s.Key()) == s
	})
}
