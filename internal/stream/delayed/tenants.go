package delayed

import (
	"context"
	"errors"
	"fmt"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/store"
)

// removeTenant is a step of the deletion of a tenant.
func (m *Messages) removeTenant(ctx context.Context, name string) error {
	if !m.settings.Load().persistence {
		return nil
	}
	if _, err := ask(ctx, m.askPurge, name); err != nil {
		return fmt.Errorf("delete its delayed messages: %w", err)
	}
	return nil
}

// purge removes the messages of one tenant from the log, also if that is retired. Otherwise they
// would come back with the option, for a new tenant with the same name.
func (m *Messages) purge(ctx context.Context, tenants []string) ([]int, error) {
	if len(tenants) != 1 {
		return nil, errors.New("expected one tenant")
	}
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), fanout.Timeout)
	defer stop()
	removed, err := m.removeAll(ctx,
		func(tenant string, _ publisher) bool { return tenant == tenants[0] })
	return []int{removed}, err
}

// A selector picks messages by the tenant of their topic, and by their publisher.
type selector func(tenant string, from publisher) bool

// removeAll removes some messages from the log, which this node owns, also if that is retired.
func (m *Messages) removeAll(ctx context.Context, selects selector) (int, error) {
	m.mu.Lock()
	s := m.schedule
	m.mu.Unlock()
	_, exists := m.o.Broker.Session(broker.DelayedLog, "")
	switch {
	case s != nil:
		return s.cancel(ctx, 0, func(t *table) (all []*entry) {
			for _, e := range t.byOrdinal {
				if selects(e.tenant, e.from.Value()) {
					all = append(all, e)
				}
			}
			return all
		})
	case m.o.Retired.Has(broker.DelayedLog):
		return m.o.Retired.Thin(ctx, broker.DelayedLog,
			func(l *broker.Log) (int, error) { return m.removeFrom(l, selects) })
	case exists: // It is about to be opened or retired, and the caller tries again.
		return 0, errNotOpen
	}
	return 0, nil
}

// removeFrom is removeAll for a log that has no schedule.
func (m *Messages) removeFrom(l *broker.Log, selects selector) (removed int, _ error) {
	for span := (store.Span{To: l.Size().Newest}); ; {
		page, err := l.Read(span, make([]store.Delivery, 0, pageSize()))
		if err != nil || len(page) == 0 {
			return removed, err
		}
		span.After = page[len(page)-1].Ordinal
		unit := broker.Unit{Sync: true}
		for _, stored := range page {
			d, err := m.delays.Read(stored.Message)
			if err != nil { // The schedule reports it.
				continue
			}
			tenant, _ := broker.SplitTenant(d.Message.Topic)
			if selects(tenant, publisherOf(d).Value()) {
				unit.Settle = append(unit.Settle, stored)
			}
		}
		if len(unit.Settle) == 0 {
			continue
		}
		if err := part.CommitAndWait(l, unit); err != nil {
			return removed, err
		}
		removed += len(unit.Settle)
	}
}
