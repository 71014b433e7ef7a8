// Package metering counts the memory and the CPU time that the sessions of a tenant, an address or
// a client use on this node, so that whoever uses too much is refused or slowed down, and nobody
// else (ADR 111).
//
// An Account has the totals of one such owner. A [Meter] belongs to one login, and passes each
// charge on to all accounts of its session. Whatever holds memory keeps the Meter that it has
// charged, and gives the same amount back, also after the session has ended.
//
// The locks of this package are innermost. Only [Meter.AwaitTurn] and [Accounts.AwaitBudget] wait.
package metering

// A Limiter is a broker.Limiter whose sessions are charged. Its allowances implement [Allowance].
type Limiter interface {
	// Accounts always returns the same registry.
	Accounts() *Accounts
}

// Allowance has what a broker.Allowance adds for charged sessions. No method waits.
type Allowance interface {
	// Limits returns the limits of the session's accounts.
	Limits() []Limit
	// RuleCost returns about how many times as much as usual a check of the client's rights costs.
	RuleCost() int
	// CheckShared returns an error if the session may not have n shared subscriptions.
	CheckShared(n int) error
	// ChargeWill counts a will of size bytes for the client's rates. It refuses nothing.
	ChargeWill(size int)
}

// An Owner is a store.Attach.Owner that pays for what the store keeps in memory for it.
type Owner interface {
	// Meter may return nil.
	Meter() *Meter
}

// MeterOf returns the Meter of a store.Attach.Owner, or nil if it has none.
func MeterOf(owner any) *Meter {
	if o, ok := owner.(Owner); ok {
		return o.Meter()
	}
	return nil
}
