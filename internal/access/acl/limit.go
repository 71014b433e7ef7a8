package acl

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/uniomq/unio/broker"
)

// Quantity is what a Limit is about.
type Quantity uint8

// The quantities: rates, then numbers that clients share, then those of a single client, the
// resources of a node, and then what a tenant may keep in logs.
const (
	Messages Quantity = iota
	Bytes
	Deliveries
	DeliveredBytes
	Subscribes
	Connects
	Connections
	Sessions
	Retained
	Stored
	Subscriptions
	SharedSubscriptions
	NameSize
	PacketSize
	Queue
	SessionExpiry
	KeepAlive
	MessageExpiry
	SubscriptionTime
	Memory
	Buffered
	CPUs
	Streams
	StreamBytes
	Delayed
	Quantities // their number
)

var quantityNames = [Quantities]string{
	"messages", "bytes", "deliveries", "delivered_bytes", "subscribes", "connects", "connections",
	"sessions", "retained", "stored", "subscriptions", "shared_subscriptions", "name_size",
	"packet_size", "queue", "session_expiry", "keepalive", "message_expiry", "subscription_time",
	"memory", "buffered", "cpus", "streams", "stream_bytes", "delayed",
}

// String returns the key in a limit line.
func (q Quantity) String() string { return quantityNames[q] }

// IsRate reports whether the quantity is per time.
func (q Quantity) IsRate() bool { return q <= Connects }

// IsStorage reports whether the quantity is about what the broker stores.
func (q Quantity) IsStorage() bool { return q == Retained || q == Stored }

// IsResource reports whether the quantity is about the memory or the CPU time of a node.
func (q Quantity) IsResource() bool { return q >= Memory && q <= CPUs }

// IsOfLogs reports whether the quantity is about streams, queues or delayed messages.
func (q Quantity) IsOfLogs() bool { return q >= Streams }

// The values of per and over.
const (
	PerClient  = "client"
	PerUser    = "user"
	PerAddress = "address"
	PerTenant  = "tenant"

	Wait       = "wait"
	Refuse     = "refuse"
	Disconnect = "disconnect"
)

// Source says whose text a Limit is in.
type Source uint8

// The sources.
const (
	OfBroker Source = iota
	OfTenantLimits
	OfTenantRules // which the tenant may change itself
)

// A Limit is one quantity of a limit line.
type Limit struct {
	Of        Quantity
	Source    Source
	Per, Over string
	Max       int64   // seconds for a time; the burst for a rate
	Rate      float64 // per second
	Text      string  // such as messages=10/s per=client
	// ID stays the same over reloads and on all nodes, while conditions and values do.
	ID   string
	Line *Rule        // with its place and conditions
	Hits atomic.Int64 // how often it has acted
}

// String returns the limit with its place.
func (l *Limit) String() string {
	return fmt.Sprintf("%s, %s:%d", l.Text, l.Line.File, l.Line.Line)
}

// LimitsOf returns the limits of a client: of each file, the first line that fits for each quantity
// and per. The limits of its tenant count as the first lines of the broker's files, and the
// defaults for tenants as the last ones.
func (a *Authorizer) LimitsOf(c *broker.Client) (all []*Limit) {
	own := tenantRulesOf(c)
	if own != nil {
		all = own.limits.limitsOf(c, nil)
	}
	replacing := all
	for _, r := range a.options.Load().rules(c.Listener) {
		all = append(all, r.limitsOf(c, replacing)...)
	}
	if c.Tenant != nil {
		all = append(all, a.tenantDefaults.Load().limitsOf(c, all)...)
	}
	if own != nil {
		all = append(all, own.rules.limitsOf(c, nil)...)
	}
	return all
}

// limitsOf leaves out the quantities and per that replacing has. r may be nil.
func (r *Rules) limitsOf(c *broker.Client, replacing []*Limit) (all []*Limit) {
	if r == nil || len(r.model.limits) == 0 {
		return nil
	}
	f := newFacts(c, r.model.Groups)
	for _, l := range r.model.limits {
		if l.Per == PerTenant && c.Tenant == nil {
			continue
		}
		same := func(o *Limit) bool { return o.Of == l.Of && o.Per == l.Per }
		if !slices.ContainsFunc(all, same) && !slices.ContainsFunc(replacing, same) &&
			l.Line.concerns(f) {
			all = append(all, l)
		}
	}
	return all
}

// Limits returns the limits of all files.
func (a *Authorizer) Limits() (all []*Limit) {
	o := a.options.Load()
	files := slices.Concat(append(slices.Collect(maps.Values(o.Listeners)), o.Rules)...)
	slices.SortFunc(files, func(x, y *Rules) int { return cmp.Compare(x.model.Name, y.model.Name) })
	for _, r := range slices.Compact(files) {
		all = append(all, r.model.limits...)
	}
	return all
}

// HadLimits reports whether there are limits, or ever were.
func (a *Authorizer) HadLimits() bool { return a.hadLimits.Load() }

// HasTenants reports whether the server has tenants. Limits and HadLimits omit their limits.
func (a *Authorizer) HasTenants() bool { return a.options.Load().Tenants }
