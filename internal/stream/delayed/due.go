package delayed

import (
	"context"
	"errors"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/internal/stream/pace"
	"github.com/uniomq/unio/internal/tenant"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

const (
	// suspendedPause is how often a tenant that is suspended, or cannot be read, is read again.
	suspendedPause = 2 * time.Second
	// holdTimeout bounds the wait for the tenants of one round.
	holdTimeout = time.Second
)

// maxPerRound is how many messages join their lines before requests and new messages get a
// turn.
func maxPerRound() int { return sizes.Choose("due messages", 4096, 1) }

// publishDue publishes the messages that are due. While the store has no room they wait, because
// the broker would refuse many of them.
func (s *schedule) publishDue(ctx context.Context, w *writes) error {
	instant := time.Now()
	if (clock.Skew(instant) - s.skew).Abs() >= clock.Tolerance {
		return errClockSet
	}
	var due []string
	s.withTable(func(t *table) {
		t.lineUp(clock.Shown(instant).UnixMilli(), maxPerRound())
		due = t.unpaused(instant)
	})
	tenants := s.m.newHeldTenants(ctx)
	defer tenants.release()
	for _, name := range due {
		if tenants.mustWait(name) {
			s.pause(name, suspendedPause)
		} else if err := s.publishBatch(w, name, tenants.hold(name)); err != nil {
			return err
		}
	}
	began := time.Now()
	err := w.wait()
	if time.Since(began) > pace.Patience {
		s.gaveUpOnNodes = time.Now()
	}
	return err
}

func (s *schedule) pause(tenant string, d time.Duration) {
	s.withTable(func(t *table) { t.lines[tenant].pausedUntil = time.Now().Add(d) })
}

// publishBatch publishes the first messages of a tenant's line, while their subscribers have room.
func (s *schedule) publishBatch(w *writes, tenant string, owner heldTenant) error {
	batch := pace.MaxBatch
	for i := 0; i < batch; i++ {
		var e *entry
		waiting := 0
		s.withTable(func(t *table) {
			if l := t.lines[tenant]; l != nil {
				e, waiting = l.dueHeap[0], l.Len()
			}
		})
		if e == nil || !s.m.o.TakesMessages() {
			return nil
		}
		stored, d, err := s.load(e.Ordinal)
		if err != nil {
			return err
		}
		isPaced := s.isPaced(e)
		if isPaced {
			batch = min(batch, pace.Batch(s.pacer, &d.Message, 1))
		}
		if i >= batch {
			return nil
		}
		if isPaced && s.pacer.MustWait(&d.Message) {
			s.pause(tenant, pace.Poll)
			return nil
		}
		if err := w.makeRoom(); err != nil {
			return err
		}
		unit := broker.Unit{
			Settle: []store.Delivery{stored},
			Backlog: isPaced && i+waiting >= batch &&
				time.Since(s.gaveUpOnNodes) > pace.UnpacedTime,
		}
		err = s.publish(w, unit, d, e.tenant, owner)
		if errors.Is(err, resources.ErrBrokerFull) { // The room has run out just now.
			return nil
		}
		if err != nil {
			return err
		}
		s.withTable(func(t *table) { t.remove(e) })
	}
	return nil
}

// isPaced reports whether a message may still wait for its subscribers.
func (s *schedule) isPaced(e *entry) bool {
	late := clock.Now().Sub(time.UnixMilli(e.Due))
	return min(late, time.Since(s.began)) < pace.BurstPatience
}

// publish publishes a message in the Unit that removes it from the log, or counts it as dropped.
// After an error the message is still in the log.
func (s *schedule) publish(
	w *writes, unit broker.Unit, d *broker.Delayed, tenant string, owner heldTenant,
) error {
	m := s.m
	onlySettle := broker.Unit{Settle: unit.Settle}
	id := d.Message.ClientID
	if owner.err != nil || id != "" && m.o.Banned(tenant, id, d.Message.Username) {
		m.drop(d, broker.DropUnauthorized)
		return w.commit(onlySettle)
	}
	accepted := m.delays.AcceptDue(d, owner.tenant)
	if accepted == nil { // The broker has counted the drop.
		m.outcomes[dropped].Add(1)
		return w.commit(onlySettle)
	}
	unit.Publish = []*store.Message{accepted}
	unit.Sync = true // Otherwise a crash seconds later repeats it for all who do not store it.
	switch err := w.try(unit); {
	case err == nil:
		m.outcomes[published].Add(1)
		return nil
	case errors.Is(err, broker.ErrMailboxClosed), errors.Is(err, resources.ErrBrokerFull):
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
