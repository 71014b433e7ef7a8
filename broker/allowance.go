package broker

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/store"
)

// A Limiter limits what single clients, or groups of them, may use.
type Limiter interface {
	// Allowance returns the limits of a client that has logged in, or nil. It must not wait.
	Allowance(c *Client, mountPoint string) Allowance
	// Quota returns what limits the retained messages and queues of a client, or nil. The client
	// has an Allowance, or has left. It may wait only for a Partial client with a tenant.
	Quota(ctx context.Context, c *Client) Quota
	// TenantQuota is Quota for any client of a tenant and a listener, which may be "". It must not
	// wait, so the Quota may not be known yet.
	TenantQuota(tenant, listener string) (q Quota, known bool)
}

// An Allowance has the limits of one session, from a login until the next one. Any goroutine may
// call its methods, also with a lock held, so they must not wait. Their errors wrap the reason code
// for the client.
type Allowance interface {
	// Enter counts the connection and the session, or refuses them. old is the Allowance that it
	// replaces, or nil.
	Enter(old Allowance, e Entry) error
	// Leave says that the connection has ended, and End that the Allowance has, with or without
	// Enter.
	Leave()
	End()
	// Take charges for an ActionPublish, ActionReceive or ActionSubscribe of size bytes. The error
	// says which limit is reached. It comes with a time after which to ask again, or else
	// refuses. MessageRateTooHigh disconnects a publisher.
	Take(a Action, size int, now time.Time, p Patience) (time.Duration, error)
	// Cap returns a maximum, or 0 for none. Exceeded returns the error for going beyond it.
	Cap(Cap) int64
	Exceeded(Cap) error
}

// Entry says what an Allowance must not refuse.
type Entry uint8

// The kinds of Entry.
const (
	NewSession      Entry = iota
	ExistingSession       // which may be from before a restart, and not counted yet
	AcceptedBefore        // the connection, too
)

// Patience says what can happen to a request beyond a rate.
type Patience uint8

// The kinds of Patience.
const (
	NoWait   Patience = iota // it is refused
	MayWait                  // it waits, or is refused
	MustWait                 // it waits, or the client is disconnected
)

// Cap names an option that an Allowance lowers.
type Cap uint8

// The caps. Times are in seconds.
const (
	CapPacketSize Cap = iota
	CapQueue          // messages
	CapSubscriptions
	CapSessionExpiry
	CapKeepAlive
	CapMessageExpiry
	CapDeliveries // not 0 if Take limits ActionReceive
	caps
)

// sessionLimits is the Allowance of a session.
type sessionLimits struct {
	Allowance
	client *Client
	quota  Quota // may be nil
	caps   [caps]int64
	// batch.second before which Events.Throttled is not called again
	nextReport [actions]atomic.Int64
	isRetryDue atomic.Bool // a timer will send what waits
	// until the next PUBLISH may be handled; only the reader uses it
	wait time.Duration

	charged  metering.Allowance // the same Allowance, if it is one
	ruleCost int                // see metering.Allowance
}

// meterLimits returns the limits for the Meter of the session. a may be nil.
func (a *sessionLimits) meterLimits() []metering.Limit {
	if a == nil || a.charged == nil {
		return nil
	}
	return a.charged.Limits()
}

// allowance asks the Limiter for the limits and the Quota of a client, and caches the caps. It
// returns nil if there is no Limiter, or if that has no limits for the client.
func (e *environment) allowance(c *Client, mountPoint string) *sessionLimits {
	l := e.options.Load().Limiter
	if l == nil {
		return nil
	}
	found := l.Allowance(c, mountPoint)
	if found == nil {
		return nil
	}
	a := &sessionLimits{Allowance: found, client: c, quota: l.Quota(e.ctx, c)}
	for k := range caps {
		a.caps[k] = a.Cap(k)
	}
	if charged, ok := found.(metering.Allowance); ok {
		a.charged, a.ruleCost = charged, charged.RuleCost()
	}
	return a
}

// exceeds reports whether n is beyond a cap. a may be nil.
func (a *sessionLimits) exceeds(k Cap, n int64) bool {
	return a != nil && a.caps[k] > 0 && n > a.caps[k]
}

// lower returns n, or its cap. a may be nil.
func (a *sessionLimits) lower(k Cap, n uint32) uint32 {
	if a.exceeds(k, int64(n)) {
		return uint32(a.caps[k])
	}
	return n
}

// expire lowers a Message Expiry Interval to its cap, and gives the cap to a message that has no
// interval. a may be nil.
func (a *sessionLimits) expire(has *bool, expiry *uint32) {
	if a != nil && a.caps[CapMessageExpiry] > 0 &&
		(!*has || int64(*expiry) > a.caps[CapMessageExpiry]) {
		*has, *expiry = true, uint32(a.caps[CapMessageExpiry])
	}
}

// enter is Enter in place of the session's Allowance. a may be nil. The caller holds sub.
func (a *sessionLimits) enter(sub *subscriber, e Entry) error {
	if a == nil {
		return nil
	}
	if old := sub.limits.Load(); old != nil {
		return a.Enter(old.Allowance, e)
	}
	return a.Enter(nil, e)
}

// setLimits replaces the Allowance of the session by a, which may be nil, and ends the old one. The
// caller holds s.
func (s *subscriber) setLimits(a *sessionLimits) {
	if old := s.limits.Swap(a); old != nil {
		old.End()
	}
}

// queueLimit returns the limit for the queue of a client's session.
func (s *subscriber) queueLimit(o *Options) store.Limit {
	l := o.queueLimit()
	if a := s.limits.Load(); a != nil {
		if n := int(a.caps[CapQueue]); n > 0 && (l.Messages <= 0 || n < l.Messages) {
			l.Messages = n
		}
	}
	return l
}

// RecheckLimits asks the Limiter again about all sessions whose client is known. Call it after the
// limits have changed. Nobody is disconnected, and what CONNACK has told a client stays. It may
// wait for sessions that are being taken over.
func (b *Broker) RecheckLimits() { b.RecheckLimitsOf(nil) }

// RecheckLimitsOf is RecheckLimits for the sessions that which selects; nil selects all.
func (b *Broker) RecheckLimitsOf(which func(Session) bool) {
	b.rechecks.Add(1)
	for s := range b.Sessions() {
		if (which == nil || which(s)) && b.sessions.Hold(s.sub) {
			b.recheckLimits(s.sub)
			b.sessions.Release(s.sub)
		}
	}
}

// recheckLimits replaces the Allowance of a session that the caller holds.
func (b *Broker) recheckLimits(sub *subscriber) {
	var a *sessionLimits
	c, old := sub.conn.Load(), sub.limits.Load()
	if old != nil {
		a = b.allowance(old.client, sub.mountPoint())
	} else if c != nil && c.ns.hasClients() {
		a = b.allowance(c.client, sub.mountPoint())
	}
	if a != nil {
		// The client got its Maximum Packet Size in CONNACK, so that cap must not change.
		a.caps[CapPacketSize] = 0
		if old != nil {
			a.caps[CapPacketSize] = old.caps[CapPacketSize]
		}
		_ = a.enter(sub, AcceptedBefore) // which refuses nothing
		// Enter has counted a connection too, which an offline session does not have.
		if c == nil {
			a.Leave()
		}
	}
	sub.setLimits(a)
	if m := sub.Meter(); m != nil {
		m.SetLimits(a.meterLimits())
	}
}
