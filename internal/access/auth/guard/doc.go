// Package guard protects against clients that guess passwords. It delays the answers to failed
// logins, each time longer. After too many failures it bans an address or a user name for some
// time.
//
// The guard counts different wrong credentials within a window of time. A device that repeats one
// outdated password forever is not banned, even if other devices share its address.
//
// The guard remembers each pair of address and user name that has logged in successfully. Such a
// pair can still log in while its address or its user name is banned. An attacker can therefore
// lock out neither a user nor other clients behind the same address. The pair is banned only for
// its own failures. If several users have logged in from an address, the address is probably a
// proxy or a gateway. It is then not banned as a whole.
//
// Failures that name a tenant ban only that tenant's users at the address. An address that fails
// with too many different tenants is banned, except for the tenants that have logged in from it.
//
// The ban of a user name applies to all spellings that a directory or a database may treat as
// equal. Examples are other case and other accents. The ban does not apply to clients that prove
// the name by a certificate or a pre-shared key. The failures of those clients are counted
// separately.
//
// When a user gets a password, the earlier failures with its name no longer count, and the bans
// that they have led to end.
//
// An IPv6 address counts as its /64 network. The number of remembered addresses, user names and
// pairs is limited; the least recently seen ones are forgotten first. The guard does not store
// passwords. It stores tags that are useless outside of the process.
//
// Operators ban clients, too. A [List] has these bans, and keeps them in the store of the broker.
//
// The guard starts no goroutines. Its only clock is time.Now.
//
//	g := guard.New(guard.Options{Attempts: 20, Window: 5 * time.Minute, Time: 10 * time.Minute})
package guard
