package broker

import (
	"bytes"
	"slices"

	"github.com/uniomq/unio/broker/internal/link"
	"github.com/uniomq/unio/broker/internal/mount"
	"github.com/uniomq/unio/store"
)

// A Quota limits what accounts may store. Any goroutine may call its methods, also with a lock
// held, so they must not wait.
type Quota interface {
	// Fits reports whether Take would accept a Demand, and changes nothing.
	Fits(Demand) bool
	// Take returns an error that wraps mqtt.QuotaExceeded if the Demand is refused.
	Take(Demand) error
}

// A Demand is what a message would add to the store.
type Demand struct {
	// Retained replaces or clears Old, the retained message of its topic. Each may be nil.
	Retained, Old *store.Message
	Unsure        bool  // only another broker knows Old
	Queued        int64 // bytes for the queues of the tenant
}

// quotas works out what a message would add to the store, and charges that to its account.
type quotas struct {
	*environment
	router   *messageRouter
	retained *retainedMessages
	cluster  *member
	// findRetained returns the retained message of a topic, and may ask another broker for it.
	findRetained func(name string) *store.Message
}

// size returns the bytes of the topic, the payload and the properties.
func (m *message) size() int64 { return int64(len(m.topic) + len(m.payload) + len(m.forwarded)) }

// demandOf returns the Demand of a retained message.
func (rm *retainedMessages) demandOf(m *store.Message) Demand {
	d := Demand{Retained: m, Unsure: rm.shards.Lacks(m.Topic)}
	if there, ok := rm.Get(m.Topic); ok {
		d.Old = there.Message
	}
	return d
}

// demand returns what bt.message needs of its publisher's Quota. Near the limit it may have to ask
// another broker, which it does with lookUp, unless that is nil.
func (qs *quotas) demand(bt *batch, q Quota, lookUp func(name string) *store.Message) (d Demand) {
	m := &bt.message
	if m.retain {
		d = qs.retained.demandOf(bt.kept())
	}
	if m.qos > 0 && (!m.retain || len(m.payload) > 0) {
		d.Queued = m.size()
	}
	// The estimate is an upper bound, so the expensive checks are needed only if it does not fit.
	if q.Fits(d) {
		return d
	}
	if d.Unsure && lookUp != nil {
		d.Old, d.Unsure = lookUp(d.Retained.Topic), false
	}
	if d.Queued > 0 && (!d.queues(m) || !qs.isQueued(bt)) {
		d.Queued = 0
	}
	return d
}

// isQueued reports whether a stored session of its tenant would get bt.message. Of the sessions of
// other brokers it knows only that they match.
func (qs *quotas) isQueued(bt *batch) bool {
	if qs.router.hasStoredMatch(bt, func(s *subscriber) bool { return s.Tenant() != "" }) {
		return true
	}
	if !qs.mode.inCluster() {
		return false
	}
	all := []*Parcel{new(Parcel)}
	all = append(all, qs.cluster.Route(bt.message.topic, bt.message.qos, all[0])...)
	owned, _ := qs.cluster.shards.Get()
	return slices.ContainsFunc(all, func(p *Parcel) bool {
		for shard := range p.Shards.All {
			if !owned.Has(shard) {
				return true
			}
		}
		return false
	})
}

// overQuota returns nil unless the Quota of the client refuses bt.message. Then lasts reports
// whether it still would. A message at QoS 0 is not refused, and only not retained. In both cases
// overQuota counts and reports the drop.
func (c *conn) overQuota(bt *batch) (lasts func() bool) {
	a, m := c.sub.limits.Load(), &bt.message
	if a == nil || a.quota == nil || m.qos == 0 && !m.retain {
		return nil
	}
	var lookUp func(string) *store.Message
	if bt.round == nil {
		lookUp = func(name string) *store.Message {
			bt.commitNow(c) // earlier messages must not wait
			bt.flush()
			c.beginWait()
			defer c.endWait()
			return c.b.Retained().Get(name)
		}
	}
	d := c.b.quotas.demand(bt, a.quota, lookUp)
	err := a.quota.Take(d)
	if err == nil {
		return nil
	}
	a.reportThrottled(bt.o, bt.second, ActionPublish, err)
	c.dropIncoming(DropRefused, m.topic)
	if m.qos == 0 {
		m.retain, m.stored = false, nil
		return nil
	}
	if c.wantsReasons() {
		bt.reasonString = err.Error()
	}
	// Queues empty by themselves, and retained messages do not. So a bridge must not wait for that.
	if m.retain && c.isRemoteLink() && a.quota.Fits(Demand{Queued: d.Queued}) {
		bt.reasonString = link.UnretainedReason + err.Error()
	}
	return c.sub.quotaRefuses(d)
}

// mayLookUpRetained reports whether overQuota may have to wait for bt.publish.
func (c *conn) mayLookUpRetained(a *sessionLimits, bt *batch) bool {
	p := &bt.publish
	return a.quota != nil && p.Retain && c.b.mode.inCluster() &&
		c.b.retained.shards.Lacks(string(c.mountTopic(bt, p.Topic)))
}

// quotaRefuses returns a function that reports whether the Quota which the session has by then
// refuses a Demand.
func (s *subscriber) quotaRefuses(d Demand) func() bool {
	return func() bool {
		a := s.limits.Load()
		return a != nil && a.quota != nil && !a.quota.Fits(d)
	}
}

// limitWill makes bt.message, a will, an ordinary message if there is no room to retain it.
func (qs *quotas) limitWill(bt *batch, c *Client) {
	m := bt.kept()
	// No quota applies if no account counts the retained message of this topic.
	if !m.Retain || bt.o.Limiter == nil || qs.ledger.KindsFor(m.Topic) == 0 {
		return
	}
	q, d := bt.o.Limiter.Quota(qs.ctx, c), qs.retained.demandOf(m)
	if q == nil {
		return
	}
	if d.Unsure && !q.Fits(d) {
		d.Old = qs.findRetained(m.Topic)
	}
	if err := q.Take(d); err != nil {
		m.Retain = false
		qs.lose(c.tenantKey(), DropRefused, m.Topic)
		if event := bt.o.Events.Throttled; event != nil {
			event(c, ActionPublish, err)
		}
	}
}

// limitProgram charges the tenant for bt.message, which the program publishes in its topics.
// unrouted has what earlier messages of the same Unit will store. It may be nil.
func (qs *quotas) limitProgram(bt *batch, unrouted unitDemands) error {
	m := &bt.message
	name, _ := SplitTenant(m.topic)
	if len(name) == 0 || bt.o.Limiter == nil || !m.retain && !m.isRefusable() {
		return nil
	}
	unit := unrouted.of(bt, string(name))
	if unit.quota == nil {
		return nil
	}
	var d Demand
	if m.retain {
		d = qs.retained.demandOf(bt.kept())
	}
	if m.isRefusable() && d.queues(m) && qs.isQueued(bt) {
		unit.queued += m.size()
		d.Queued = unit.queued
	}
	return unit.quota.Take(d)
}

// unitDemands has, by tenant, what the messages of a Unit will store when they are routed.
type unitDemands map[string]*unitDemand

type unitDemand struct {
	quota  Quota // may be nil
	queued int64
}

// A unitQuota is a Quota that can count retained messages before the broker has them.
type unitQuota interface {
	// ForUnit returns a Quota that counts the retained messages which it has accepted.
	ForUnit() Quota
}

// of returns the demand for a tenant. If all is nil, bt.message is not part of a Unit.
func (all unitDemands) of(bt *batch, tenant string) *unitDemand {
	if d := all[tenant]; d != nil {
		return d
	}
	q, known := bt.o.Limiter.TenantQuota(tenant, "")
	if all == nil {
		return &unitDemand{quota: q}
	}
	if !known && !bt.message.retain {
		return new(unitDemand)
	}
	if !known { // one Unit could retain any number, so it waits for the limits
		q = bt.o.Limiter.Quota(bt.env.ctx, &Client{Partial: true, Tenant: &Tenant{Name: tenant}})
	}
	if counting, ok := q.(unitQuota); ok {
		q = counting.ForUnit()
	}
	all[tenant] = &unitDemand{quota: q}
	return all[tenant]
}

// queues reports whether m, to which d belongs, needs room in queues. It does not if it clears a
// retained message, or replaces one that is no smaller.
func (d *Demand) queues(m *message) bool {
	return !m.retain || len(m.payload) > 0 && (d.Old == nil || d.Old.Size() < m.size())
}

// isRefusable reports whether m is a message of the program that a tenant's full queues refuse.
// Nobody could repeat the broker's own messages, whose topics begin with $.
func (m *message) isRefusable() bool {
	name, rest := SplitTenant(m.topic)
	return (m.origin == store.OriginFlow || m.origin == store.OriginEmbedder) && m.qos > 0 &&
		len(name) > 0 && !bytes.HasPrefix(rest, []byte("$"))
}

// quotaOf returns the Quota for the queue of a session, or nil.
func (o *Options) quotaOf(sub *subscriber) Quota {
	tenant := sub.Tenant()
	if tenant == "" || o.Limiter == nil || sub.mailbox.Load() != nil {
		return nil
	}
	var own Quota
	var listener string
	if a := sub.limits.Load(); a != nil {
		own, listener = a.quota, a.client.Listener
	}
	if sub.conn.Load() == nil { // the limits may have changed since its client has left
		if q, known := o.Limiter.TenantQuota(tenant, listener); known {
			return q
		}
	}
	return own
}

// wasCharged reports whether bt.message has come from a broker that has acknowledged it within the
// Quota of its tenant. That broker's counts lag, but the message must not be lost for it.
func (bt *batch) wasCharged() bool {
	switch m := &bt.message; {
	case bt.arrival == nil || m.qos == 0:
		return false
	case m.origin != store.OriginClient:
		return m.isRefusable()
	}
	return mount.PublishingTenant(bt.kept()) != "" && !publisherOf(bt.kept()).IsUncharged
}

// refusesDelivery reports whether the Quota of a session has no room for bt.message.
func (bt *batch) refusesDelivery(sub *subscriber) bool {
	q := bt.o.quotaOf(sub)
	if q == nil || bt.wasCharged() {
		return false
	}
	err := q.Take(Demand{Queued: bt.message.size()})
	if a := sub.limits.Load(); err != nil && a != nil {
		a.reportThrottled(bt.o, bt.second, ActionReceive, err)
	}
	return err != nil
}

// enqueueRetained is enqueue for a retained message. Beyond its Quota, the queue has room for one.
func (bt *batch) enqueueRetained(sub *subscriber, d store.Delivery) {
	q := bt.o.quotaOf(sub)
	fits := q == nil || q.Fits(Demand{Queued: d.Message.Size()})
	bt.enqueue(sub, d, 0)
	if !fits {
		bt.commit.tx.Commands[bt.commands()-1].Limit.Messages = 1
	}
	if m := sub.Meter(); m != nil {
		bt.commit.charge(m, d.Message.Size())
	}
}

// updateLedger notes the results of the deliveries in a transaction. cm.queued has one element for
// each Enqueue, in the same order.
func (cm *commit) updateLedger() {
	queued := cm.queued
	for i := range cm.tx.Commands {
		if cmd := &cm.tx.Commands[i]; cmd.Op == store.Enqueue {
			isQueued := !cmd.Dropped && !cmd.Void && cmd.Ordinal != 0
			cm.env.ledger.Committed(queued[0], cmd.Delivery.Message, isQueued)
			queued = queued[1:]
		}
	}
}
