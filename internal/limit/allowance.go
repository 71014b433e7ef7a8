package limit

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/mqtt"
)

// allowance holds the rate limits and quotas that apply to one session. The broker consults it, as
// a broker.Allowance, before the client acts.
type allowance struct {
	// limiter enforces the limits of all clients on this node.
	limiter *Limiter
	// client is the client that the limits were chosen for.
	client *broker.Client
	// mountPoint is the prefix of the session's topics. It may be empty.
	mountPoint string
	// meters has the session's state for each limit in the rules that applies to the client.
	meters []meter
	// subscribedAt is when each of the session's subscriptions was first seen, by topic filter.
	// Only endExpiredSubscriptions uses it.
	subscribedAt map[string]time.Time

	// mu guards the fields of the meters that change.
	mu sync.Mutex
}

// meter is the state of one limit for one session. A rate is a token bucket: a request, such as a
// PUBLISH, takes tokens from it, and waits if there were too few.
type meter struct {
	*acl.Limit
	// bucket holds the tokens of a rate, or the count of connections or sessions. It is nil for a
	// limit that needs neither, such as the size of a packet.
	bucket *bucket
	// action is what the client may do only at this rate, such as publishing. It is zero if the
	// limit is not a rate.
	action broker.Action

	// counted is true while the bucket's count includes this connection or session.
	counted bool
	// prepaid is the number of tokens that the waiting request has already taken. It is zero if no
	// request waits.
	prepaid float64
	// turn is the total number of tokens that the bucket must have been refilled with
	// (bucket.totalAdded) before the waiting request may go on. It is zero if no request waits.
	turn float64
	// err is the error that reports this limit. It is nil until the limit first acts.
	err error
}

// rateActions maps each quantity that is a rate to the action that it limits.
var rateActions = [acl.Quantities]broker.Action{
	acl.Messages: broker.ActionPublish, acl.Bytes: broker.ActionPublish,
	acl.Deliveries: broker.ActionReceive, acl.DeliveredBytes: broker.ActionReceive,
	acl.Subscribes: broker.ActionSubscribe, acl.Connects: broker.ActionConnect,
}

// Allowance implements broker.Limiter.
func (l *Limiter) Allowance(c *broker.Client, mountPoint string) broker.Allowance {
	limits := l.rules.LimitsOf(c)
	if len(limits) == 0 {
		return nil
	}
	a := &allowance{limiter: l, client: c, mountPoint: mountPoint}
	for _, limit := range limits {
		if slices.ContainsFunc(a.meters, func(m meter) bool { return m.ID == limit.ID }) {
			// The same limit is in two files.
			continue
		}
		m := meter{Limit: limit, action: rateActions[limit.Of]}
		if limit.Of <= acl.Sessions {
			m.bucket = l.acquireBucket(bucketKey(limit, c, mountPoint), limit, poolOf(limit, c))
		}
		a.meters = append(a.meters, m)
	}
	return a
}

// Enter implements broker.Allowance. A client that takes over a counted session is never refused
// for the number of connections or sessions.
func (a *allowance) Enter(old broker.Allowance, entry broker.Entry) error {
	force := entry == broker.AcceptedBefore
	if !force {
		if err := a.checkConnect(entry); err != nil {
			return err
		}
		if _, err := a.Take(broker.ActionConnect, 0, time.Now(), broker.NoWait); err != nil {
			return err
		}
	}
	previous, _ := old.(*allowance)
	for i := range a.meters {
		m := &a.meters[i]
		maxCount := math.Inf(1)
		if m.Of != acl.Connections && m.Of != acl.Sessions {
			continue
		}
		uncounted := m.Of == acl.Sessions && entry == broker.ExistingSession && previous == nil
		if !force && !uncounted && !previous.isCountedIn(m.bucket) {
			maxCount = a.limiter.localCapacity(m.bucket)
		}
		m.counted = m.bucket.addCount(1, maxCount)
		if !m.counted {
			return a.refuse(m)
		}
	}
	a.setTimed(true)
	return nil
}

// isCountedIn reports whether the count of b includes this session. The receiver may be nil.
func (a *allowance) isCountedIn(b *bucket) bool {
	if a == nil {
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.ContainsFunc(a.meters, func(m meter) bool { return m.bucket == b && m.counted })
}

// Leave implements broker.Allowance.
func (a *allowance) Leave() { a.release(false) }

// End implements broker.Allowance.
func (a *allowance) End() { a.release(true) }

// release returns the prepaid tokens, and removes the connection from the counts. If the session
// has ended, release also removes the session from the counts and releases the buckets.
func (a *allowance) release(sessionEnded bool) {
	a.setTimed(false)
	a.mu.Lock()
	defer a.mu.Unlock()
	for i := range a.meters {
		m := &a.meters[i]
		if m.prepaid > 0 {
			m.bucket.refund(m.prepaid)
			m.prepaid = 0
			m.turn = 0
		}
		if m.counted && (sessionEnded || m.Of == acl.Connections) {
			m.counted = false
			m.bucket.addCount(-1, math.Inf(1))
		}
		if sessionEnded && m.bucket != nil {
			a.limiter.releaseBucket(m.bucket)
		}
	}
}

// cost returns the number of tokens for a request of size bytes.
func (m *meter) cost(size int) float64 {
	if m.Of == acl.Bytes || m.Of == acl.DeliveredBytes {
		return float64(max(size, 1))
	}
	return 1
}

// Take implements broker.Allowance.
func (a *allowance) Take(
	action broker.Action, size int, now time.Time, patience broker.Patience,
) (wait time.Duration, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	mayWait := patience != broker.NoWait
	waited := false
	for i := range a.meters {
		m := &a.meters[i]
		if m.action != action {
			continue
		}
		cost := m.cost(size)
		if mayWait && m.prepaid > 0 {
			// The cost may differ from what was prepaid, if another delivery has come first.
			m.bucket.refund(m.prepaid - cost)
			waited = true
		} else if turn, ok := m.bucket.take(cost, now, m.delays(patience)); !ok {
			a.recordHit(m, !m.delays(patience))
			if !m.delays(patience) {
				a.refund(i, action, size, mayWait)
				return 0, m.err
			}
			m.turn = turn
		}
		if mayWait && m.turn > 0 {
			waited = true
			if delay := m.bucket.waitTime(m.turn, now); delay > wait {
				wait = delay
				err = m.err
			}
		}
	}
	if waited {
		a.recordPrepaid(action, size, wait > 0)
	}
	return wait, err
}

// delays reports whether a request over this limit is delayed instead of refused.
func (m *meter) delays(patience broker.Patience) bool {
	return patience != broker.NoWait && m.Over == acl.Wait ||
		patience == broker.MustWait && m.Over == acl.Refuse
}

// recordPrepaid records the tokens that a waiting request has taken, or that its wait is over.
func (a *allowance) recordPrepaid(action broker.Action, size int, stillWaits bool) {
	for i := range a.meters {
		switch m := &a.meters[i]; {
		case m.action != action:
		case stillWaits:
			m.prepaid = m.cost(size)
		default:
			m.prepaid = 0
			m.turn = 0
		}
	}
}

// refund returns the tokens that a refused request has taken from the first n meters.
func (a *allowance) refund(n int, action broker.Action, size int, mayWait bool) {
	for i := range n {
		if m := &a.meters[i]; m.action == action {
			m.bucket.refund(m.cost(size))
			if mayWait {
				m.prepaid = 0
				m.turn = 0
			}
		}
	}
}

// capQuantities maps each maximum that the broker asks for to the quantity that limits it.
var capQuantities = [...]acl.Quantity{
	broker.CapPacketSize: acl.PacketSize, broker.CapQueue: acl.Queue,
	broker.CapSubscriptions: acl.Subscriptions, broker.CapSessionExpiry: acl.SessionExpiry,
	broker.CapKeepAlive: acl.KeepAlive, broker.CapMessageExpiry: acl.MessageExpiry,
	broker.CapDeliveries: acl.Deliveries,
}

// Cap implements broker.Allowance.
func (a *allowance) Cap(k broker.Cap) int64 {
	m := a.strictest(capQuantities[k])
	if k == broker.CapDeliveries {
		m = cmp.Or(m, a.strictest(acl.DeliveredBytes))
	}
	if m == nil {
		return 0
	}
	return m.Max
}

// Exceeded implements broker.Allowance.
func (a *allowance) Exceeded(k broker.Cap) error {
	if m := a.strictest(capQuantities[k]); m != nil {
		return a.refuse(m)
	}
	// The limit has been removed, but the client still has the size from its CONNACK.
	return mqtt.PacketTooLarge
}

// strictest returns the meter with the lowest maximum for a quantity, or nil if there is none.
func (a *allowance) strictest(q acl.Quantity) (found *meter) {
	for i := range a.meters {
		if m := &a.meters[i]; m.Of == q && (found == nil || m.Max < found.Max) {
			found = m
		}
	}
	return found
}

// refuse counts a refusal by m, and returns the error for it.
func (a *allowance) refuse(m *meter) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.recordHit(m, true)
	return m.err
}

// recordHit counts that a limit has delayed or refused something, and sets m.err. The caller holds
// mu.
func (a *allowance) recordHit(m *meter, refuses bool) {
	if refuses {
		a.client.Tenant.Add(broker.UseRefusals, 1)
	}
	m.Hits.Add(1)
	a.limiter.hits[m.Of].Add(1)
	if m.err == nil {
		m.err = limitError(m.Limit)
	}
}
