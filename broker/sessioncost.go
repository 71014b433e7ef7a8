package broker

import (
	"strings"

	"github.com/uniomq/unio/broker/internal/filterset"
	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// This file charges for what sessions and retained messages keep in memory (ADR 111). Each login
// gets a new Meter, which replaces that of the session.

// These are about the bytes that things need besides their texts. TestChargesFollowTheHeap compares
// them with the heap.
const (
	sessionCost      = 1 << 10
	connectionCost   = 2<<10 + 2*metering.SmallBuffer
	tlsCost          = 16 << 10
	subscriptionCost = 192
	levelCost        = 64 // of a filter with wildcards
	groupCost        = 128
)

// ordinaryLogin is the largest loginCost with which a stored session can always be resumed, as long
// as there is room for a connection.
const ordinaryLogin = 4 << 10

var _ metering.Owner = (*subscriber)(nil)

// Meter implements metering.Owner.
func (s *subscriber) Meter() *metering.Meter { return s.meter.Load() }

// filterCost returns about how many bytes a subscription needs. The filter has the mount point.
func filterCost(filter string) int64 {
	cost := subscriptionCost + len(filter)
	_, rest, shared := topic.SplitShare(filter)
	if shared {
		cost += groupCost
	}
	if strings.ContainsAny(rest, "+#") {
		_, own := SplitTenant(rest)
		cost += len(own) + levelCost*topic.Levels(own) // the index may copy the levels
	}
	return int64(cost)
}

// loginCost returns about how many bytes a session keeps of the login of c.
func loginCost(c *conn) int64 {
	cost := sessionCost + 2*len(c.client.ID) + len(c.client.Username)
	for name, values := range c.client.Attributes {
		cost += len(name)
		for _, v := range values {
			cost += len(v)
		}
	}
	if w := c.will(); w != nil {
		return int64(cost) + metering.MessageCost(w.Message)
	}
	return int64(cost)
}

// useMeter makes m the Meter of the session, and charges it for the subscriptions. m may be nil.
// The caller holds s.
func (s *subscriber) useMeter(m *metering.Meter) {
	s.meter.Swap(m).Close()
	if m == nil {
		return
	}
	for _, filter := range s.filters.All() {
		m.Grow(metering.Session, filterCost(filter))
	}
	if revoked := s.revoked.Load(); revoked != nil {
		for _, filter := range revoked.All() {
			m.Grow(metering.Session, filterCost(filter))
		}
	}
}

// checkCost returns an error if the limits of a session leave no room for a new subscription.
func (a *sessionLimits) checkCost(sub *subscriber, filter string) error {
	_, shared := sub.filters.Count()
	if a.charged != nil && filterset.IsShared(filter) {
		if err := a.charged.CheckShared(shared + 1); err != nil {
			return err
		}
	}
	if m := sub.Meter(); m != nil {
		purpose := metering.ForStoredSession
		if m.Ephemeral {
			purpose = metering.ForCleanSubscription
		}
		if err := m.CheckMemory(purpose, filterCost(filter)); err != nil {
			return err
		}
	}
	// The filters of a tenant's stored session count in the quota for its queues.
	if a.quota != nil && sub.Ref() != 0 && a.client.Tenant != nil {
		return a.quota.Take(Demand{Queued: int64(len(filter))})
	}
	return nil
}

// checkTenantLimits is checkCost for a subscription that an operator adds to the session of a
// tenant. The caller holds the session. It may wait for the limits of the tenant.
func (s Session) checkTenantLimits(filter string) error {
	a, hold := s.sub.limits.Load(), s.b.options.Load().HoldTenant
	if s.Tenant() == "" || s.sub.filters.Has(filter) {
		return nil
	}
	if a == nil && hold != nil { // the client has not connected since the session was restored
		tenant, release := hold(s.b.ctx, s.Tenant())
		if tenant == nil {
			return mqtt.ServerUnavailable
		}
		defer release()
		a = s.b.allowance(&Client{ID: s.ID(), Partial: true, Tenant: tenant}, s.MountPoint())
		if a != nil {
			defer a.End()
		}
		if m := s.sub.Meter(); m != nil {
			m.SetLimits(a.meterLimits())
		}
	}
	if a == nil {
		return nil
	}
	return a.checkCost(s.sub, filter)
}

// lacksMemory reports whether a store without a disk must not queue bt.message for a session.
func (bt *batch) lacksMemory(sub *subscriber) bool {
	m := sub.Meter()
	if m == nil || bt.env.hasDisk {
		return false
	}
	err := m.CheckMemory(metering.ForMessage, bt.message.size())
	if a := sub.limits.Load(); err != nil && a != nil {
		a.reportThrottled(bt.o, bt.second, ActionReceive, err)
	}
	return err != nil
}

// newMeter returns the Meter for a client, or nil if no limit needs one. accounts and a may be nil.
func newMeter(accounts *metering.Accounts, c *Client, a *sessionLimits) *metering.Meter {
	limits := a.meterLimits()
	if len(limits) == 0 || accounts == nil {
		return nil
	}
	var keys []metering.Key
	for _, limit := range limits {
		keys = append(keys, limit.Key)
	}
	if t := c.Tenant; t != nil {
		keys = append(keys, metering.Key{Kind: metering.OfTenant, Name: t.Name})
	}
	m := accounts.NewMeter(keys...)
	m.SetLimits(limits)
	return m
}

// restoreMeter gives a tenant's session from the store a Meter. It has no limits until the client
// is back, so the session opens whole. accounts may be nil.
func (s *subscriber) restoreMeter(accounts *metering.Accounts, stored *store.Session) {
	tenant := s.Tenant()
	if tenant == "" || accounts == nil {
		return
	}
	m := accounts.NewMeter(metering.Key{Kind: metering.OfTenant, Name: tenant})
	m.Set(metering.Session, int64(sessionCost+2*len(stored.ClientID)))
	if stored.Will != nil {
		m.Grow(metering.Session, metering.MessageCost(stored.Will.Message))
	}
	s.useMeter(m)
}

// chargeFilter charges for a subscription that begins (sign is 1) or ends (sign is -1).
func (s *subscriber) chargeFilter(filter string, sign int64) {
	if m := s.Meter(); m != nil {
		m.Grow(metering.Session, sign*filterCost(filter))
	}
}

// loginCharges are the limits of a client from its login until its session has them.
type loginCharges struct {
	limits    *sessionLimits  // It is nil if the client has none.
	meter     *metering.Meter // It is nil if no limit needs one.
	isAdopted bool            // The session has the meter.
}

// openCharges asks the Limiter about the client, and lowers its terms to the answer. If the client
// is refused, here or later, the caller must call refund.
func (c *conn) openCharges(in *login) (loginCharges, error) {
	limits := c.b.allowance(c.client, c.ns.MountPoint)
	if limits == nil {
		return loginCharges{}, nil
	}
	charges := loginCharges{limits: limits, meter: newMeter(c.b.ledger.Memory, c.client, limits)}
	n := c.negotiation(in)
	c.Lock() // Traced.Connect reads the terms.
	defer c.Unlock()
	return charges, n.applyCaps(limits, c.will())
}

// moveTo makes the meter that of a session, which the caller holds.
func (l *loginCharges) moveTo(sub *subscriber) {
	sub.useMeter(l.meter)
	l.isAdopted = true
}

// refund undoes the charges. A session that has the meter already keeps it.
func (l *loginCharges) refund() {
	if l.limits == nil {
		return
	}
	l.limits.End()
	if l.meter != nil && l.isAdopted {
		l.meter.Set(metering.Connection, 0)
	} else {
		l.meter.Close()
	}
}

// enter counts and charges the login of c to a session, which the caller holds. It returns an
// error if that does not fit.
func (l *loginCharges) enter(c *conn, sub *subscriber, e Entry) error {
	if err := l.limits.enter(sub, e); err != nil {
		return err
	}
	m := l.meter
	if m == nil {
		return nil
	}
	login, connection := loginCost(c), int64(connectionCost)
	if t := c.client.Transport; t != nil && t.TLS != "" {
		connection += tlsCost
	}
	need, purpose := login+connection, metering.ForLogin
	if c.expiry > 0 && (e == NewSession || login > ordinaryLogin) {
		purpose = metering.ForStoredSession
	}
	// A takeover frees what the old connection has, so only the difference must fit.
	if old := sub.conn.Load(); old != nil {
		need = login - loginCost(old)
	}
	// A connection that has moved here was accepted by another broker, and is not refused.
	if need > 0 && e != AcceptedBefore {
		if err := m.CheckMemory(purpose, need); err != nil {
			return err
		}
	}
	m.Ephemeral = c.expiry == 0
	m.Set(metering.Session, login)
	m.Set(metering.Connection, connection)
	return nil
}
