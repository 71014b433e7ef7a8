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

// allowance has the limits of one session.
type allowance struct {
	limiter    *Limiter
	client     *broker.Client
	mountPoint string
	meters     []meter
	subscribed map[string]time.Time // only endSubscriptions uses it

	mu sync.Mutex // guards what changes in the meters
}

// meter is one limit of a session.
type meter struct {
	*acl.Limit
	bucket *bucket       // nil for the maximum of a single client
	action broker.Action // that a rate is about

	counted bool    // the bucket counts the connection or the session
	paid    float64 // tokens for the request that waits
	turn    float64 // that it waits for; 0: none
	err     error   // made when it is first needed
}

var actions = [acl.Quantities]broker.Action{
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
			continue // two files have it
		}
		m := meter{Limit: limit, action: actions[limit.Of]}
		if limit.Of <= acl.Sessions {
			m.bucket = l.acquire(keyOf(limit, c, mountPoint), limit, poolOf(limit, c))
		}
		a.meters = append(a.meters, m)
	}
	return a
}

// Enter implements broker.Allowance. A takeover always fits.
func (a *allowance) Enter(old broker.Allowance, e broker.Entry) error {
	force := e == broker.AcceptedBefore
	if !force {
		if err := a.checkConnect(e); err != nil {
			return err
		}
		if _, err := a.Take(broker.ActionConnect, 0, time.Now(), broker.NoWait); err != nil {
			return err
		}
	}
	before, _ := old.(*allowance)
	for i := range a.meters {
		m, most := &a.meters[i], math.Inf(1)
		if m.Of != acl.Connections && m.Of != acl.Sessions {
			continue
		}
		uncounted := m.Of == acl.Sessions && e == broker.ExistingSession && before == nil
		if !force && !uncounted && !before.counts(m.bucket) {
			most = a.limiter.room(m.bucket)
		}
		if m.counted = m.bucket.add(1, most); !m.counted {
			return a.exceeded(m)
		}
	}
	a.setTimed(true)
	return nil
}

// counts reports whether a bucket counts the session. a may be nil.
func (a *allowance) counts(b *bucket) bool {
	if a == nil {
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.ContainsFunc(a.meters, func(m meter) bool { return m.bucket == b && m.counted })
}

// Leave implements broker.Allowance.
func (a *allowance) Leave() { a.giveBack(false) }

// End implements broker.Allowance.
func (a *allowance) End() { a.giveBack(true) }

func (a *allowance) giveBack(all bool) {
	a.setTimed(false)
	a.mu.Lock()
	defer a.mu.Unlock()
	for i := range a.meters {
		m := &a.meters[i]
		if m.paid > 0 {
			m.bucket.refund(m.paid)
			m.paid, m.turn = 0, 0
		}
		if m.counted && (all || m.Of == acl.Connections) {
			m.counted = false
			m.bucket.add(-1, math.Inf(1))
		}
		if all && m.bucket != nil {
			a.limiter.release(m.bucket)
		}
	}
}

func (m *meter) cost(size int) float64 {
	if m.Of == acl.Bytes || m.Of == acl.DeliveredBytes {
		return float64(max(size, 1))
	}
	return 1
}

// Take implements broker.Allowance.
func (a *allowance) Take(
	action broker.Action, size int, now time.Time, p broker.Patience,
) (wait time.Duration, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	patient, waited := p != broker.NoWait, false
	for i := range a.meters {
		m := &a.meters[i]
		if m.action != action {
			continue
		}
		if n := m.cost(size); patient && m.paid > 0 {
			m.bucket.refund(m.paid - n) // another delivery may have come first
			waited = true
		} else if turn, ok := m.bucket.take(n, now, m.waits(p)); !ok {
			if a.hit(m, !m.waits(p)); !m.waits(p) {
				a.refund(i, action, size, patient)
				return 0, m.err
			}
			m.turn = turn
		}
		if patient && m.turn > 0 {
			waited = true
			if d := m.bucket.until(m.turn, now); d > wait {
				wait, err = d, m.err
			}
		}
	}
	if waited {
		a.settle(action, size, wait > 0)
	}
	return wait, err
}

func (m *meter) waits(p broker.Patience) bool {
	return p != broker.NoWait && m.Over == acl.Wait || p == broker.MustWait && m.Over == acl.Refuse
}

// settle notes what a request that waits has paid, or that it waits no longer.
func (a *allowance) settle(action broker.Action, size int, waits bool) {
	for i := range a.meters {
		switch m := &a.meters[i]; {
		case m.action != action:
		case waits:
			m.paid = m.cost(size)
		default:
			m.paid, m.turn = 0, 0
		}
	}
}

// refund gives a refused request back what it has paid to the first n meters.
func (a *allowance) refund(n int, action broker.Action, size int, patient bool) {
	for i := range n {
		if m := &a.meters[i]; m.action == action {
			if m.bucket.refund(m.cost(size)); patient {
				m.paid, m.turn = 0, 0
			}
		}
	}
}

var caps = [...]acl.Quantity{
	broker.CapPacketSize: acl.PacketSize, broker.CapQueue: acl.Queue,
	broker.CapSubscriptions: acl.Subscriptions, broker.CapSessionExpiry: acl.SessionExpiry,
	broker.CapKeepAlive: acl.KeepAlive, broker.CapMessageExpiry: acl.MessageExpiry,
	broker.CapDeliveries: acl.Deliveries,
}

// Cap implements broker.Allowance.
func (a *allowance) Cap(k broker.Cap) int64 {
	m := a.lowest(caps[k])
	if k == broker.CapDeliveries {
		m = cmp.Or(m, a.lowest(acl.DeliveredBytes))
	}
	if m == nil {
		return 0
	}
	return m.Max
}

// Exceeded implements broker.Allowance.
func (a *allowance) Exceeded(k broker.Cap) error {
	if m := a.lowest(caps[k]); m != nil {
		return a.exceeded(m)
	}
	return mqtt.PacketTooLarge // the line is gone, but CONNACK has told the client its size
}

// lowest may return nil.
func (a *allowance) lowest(q acl.Quantity) (found *meter) {
	for i := range a.meters {
		if m := &a.meters[i]; m.Of == q && (found == nil || m.Max < found.Max) {
			found = m
		}
	}
	return found
}

func (a *allowance) exceeded(m *meter) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.hit(m, true)
	return m.err
}

// hit counts that a limit acts, and sets m.err. mu is held.
func (a *allowance) hit(m *meter, refuses bool) {
	if refuses {
		a.client.Tenant.Add(broker.UseRefusals, 1)
	}
	m.Hits.Add(1)
	a.limiter.hits[m.Of].Add(1)
	if m.err == nil {
		m.err = errorOf(m.Limit)
	}
}
