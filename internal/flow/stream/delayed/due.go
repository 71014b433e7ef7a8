package delayed

import (
	"context"
	"errors"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/tenant"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

const (
	// maxPerRound is how many messages are published before requests and new messages get a turn.
	maxPerRound = 1024
	// parkedPeriod is how often the tenants with parked messages are read again.
	parkedPeriod = 2 * time.Second
	// holdTimeout bounds the wait for the tenants of one round.
	holdTimeout = time.Second
)

// publishDue publishes the messages that are due. While the store has no room they wait, because
// the broker would refuse many of them.
func (s *schedule) publishDue(ctx context.Context, w *writes) error {
	instant := time.Now()
	if (clock.Skew(instant) - s.skew).Abs() >= clock.Tolerance {
		return errClockSet
	}
	now := clock.Shown(instant).UnixMilli()
	tenants := s.m.newHeldTenants(ctx)
	defer tenants.release()
	s.resumeTenants(tenants)
	for range maxPerRound {
		var e *entry
		var isParked bool
		s.withTable(func(t *table) {
			e = t.first()
			isParked = e != nil && t.parked[e.tenant] != nil
		})
		if e == nil || e.Due > now || !s.m.o.Broker.HasRoom() {
			break
		}
		if isParked || tenants.mustWait(e.tenant) {
			s.withTable(func(t *table) { t.park(e) })
			continue
		}
		if err := s.publish(w, e, tenants.hold(e.tenant)); err != nil {
			return err
		}
	}
	return nil
}

// resumeTenants unparks the messages of the tenants that are active again.
func (s *schedule) resumeTenants(tenants *heldTenants) {
	if time.Since(s.parkedChecked) < parkedPeriod {
		return
	}
	s.parkedChecked = time.Now()
	var names []string
	s.withTable(func(t *table) { names = t.parkedTenants() })
	for _, name := range names {
		if !tenants.mustWait(name) {
			s.withTable(func(t *table) { t.unpark(name) })
		}
	}
}

// publish publishes a message in the Unit that removes it from the log, or counts it as dropped.
func (s *schedule) publish(w *writes, e *entry, owner heldTenant) error {
	m := s.m
	stored, d, err := s.load(e.Ordinal)
	if err != nil {
		return err
	}
	if err := w.makeRoom(); err != nil {
		return err
	}
	s.withTable(func(t *table) { t.remove(e) })
	onlySettle := broker.Unit{Settle: []store.Delivery{stored}}
	id := d.Message.ClientID
	if owner.err != nil || id != "" && m.o.Banned(e.tenant, id, d.Message.Username) {
		m.drop(d, broker.DropUnauthorized)
		return w.commit(onlySettle)
	}
	accepted := m.delays.AcceptDue(d, owner.tenant)
	if accepted == nil { // The broker has counted the drop.
		m.outcomes[dropped].Add(1)
		return w.commit(onlySettle)
	}
	err = w.try(broker.Unit{Settle: onlySettle.Settle, Publish: []*store.Message{accepted}})
	switch {
	case err == nil:
		m.outcomes[published].Add(1)
		return nil
	case errors.Is(err, broker.ErrMailboxClosed):
		return err
	case errors.Is(err, mqtt.QuotaExceeded):
		m.drop(d, broker.DropStoreFull)
	default:
		m.drop(d, broker.DropRefused)
	}
	return w.commit(onlySettle)
}

func (m *Messages) drop(d *broker.Delayed, cause broker.DropCause) {
	m.outcomes[dropped].Add(1)
	m.delays.Drop(d, cause)
}

// heldTenants holds the tenants that one round of publishing needs.
type heldTenants struct {
	m        *Messages
	ctx      context.Context
	byName   map[string]heldTenant
	releases []func()
}

// heldTenant is the result of Tenants.Hold. It is zero for a topic outside of all tenants.
type heldTenant struct {
	tenant *broker.Tenant
	err    error
}

func (m *Messages) newHeldTenants(ctx context.Context) *heldTenants {
	ctx, cancel := context.WithTimeout(ctx, holdTimeout)
	return &heldTenants{
		m: m, ctx: ctx, byName: make(map[string]heldTenant), releases: []func(){cancel},
	}
}

func (h *heldTenants) hold(name string) heldTenant {
	held, known := h.byName[name]
	if known || name == "" || !h.m.settings.Load().hasTenants {
		return held
	}
	var release func()
	held.tenant, release, held.err = h.m.o.Tenants.Hold(h.ctx, name)
	if held.err == nil {
		h.releases = append(h.releases, release)
	}
	h.byName[name] = held
	return held
}

// mustWait reports whether a tenant is suspended, or cannot be read now.
func (h *heldTenants) mustWait(name string) bool {
	err := h.hold(name).err
	return err != nil && !errors.Is(err, tenant.ErrUnknown)
}

func (h *heldTenants) release() {
	for _, release := range h.releases {
		release()
	}
}
