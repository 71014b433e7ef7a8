package flow

import (
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/sparkplug"
	"github.com/uniomq/unio/internal/lib/value"
	"github.com/uniomq/unio/store"
)

// birthWatchTime is how long births are remembered after the last dry run that needs them.
const birthWatchTime = 30 * time.Minute

// birthWatches remember the births of Sparkplug that arrive after a dry run. So an operator can
// request a rebirth, try the statement again, and save a flow that knows the birth from its start.
// Each tenant has at most one watch, and so has the broker itself.
type birthWatches struct {
	mu       sync.Mutex
	byTenant map[string]*birthWatch
}

// birthWatch is a subscription to births that queues nothing.
type birthWatch struct {
	filters  []string
	seen     births // It is never stored.
	consumer *broker.Consumer
	expiry   *time.Timer
}

// start begins to watch some filters, or extends the tenant's watch if it has the same ones.
func (all *birthWatches) start(
	ctx context.Context, s *birthIndex, tenant string, filters []string,
) (err error) {
	if all.extend(tenant, filters) {
		return nil
	}
	w := &birthWatch{filters: filters, seen: births{limit: s.birthLimitOf(tenant)}}
	w.consumer, err = s.o.Broker.Consume(ctx, broker.MailboxOptions{
		ID: "$service/births/" + rand.Text(), Once: true, Filters: subscriptions(filters...),
		Match: func(m *store.Message, _ *broker.Memo) bool {
			if sparkplug.BirthTopic(m.Topic) == m.Topic {
				w.seen.noteInMemory(m, declaredMetrics(m, &value.Budget{Brief: true}))
			}
			return false
		},
	})
	if err != nil {
		return err
	}
	all.mu.Lock()
	replaced := all.byTenant[tenant]
	if all.byTenant == nil {
		all.byTenant = make(map[string]*birthWatch)
	}
	all.byTenant[tenant] = w
	w.expiry = time.AfterFunc(birthWatchTime, func() { all.stop(tenant) })
	all.mu.Unlock()
	replaced.close()
	return nil
}

// extend postpones the end of a tenant's watch, and reports whether there is one with the filters.
func (all *birthWatches) extend(tenant string, filters []string) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	w := all.byTenant[tenant]
	return w != nil && slices.Equal(w.filters, filters) && w.expiry.Reset(birthWatchTime)
}

// seenBy returns the births in a tenant's watch, or nil if it has no watch.
func (all *birthWatches) seenBy(tenant string) *births {
	all.mu.Lock()
	defer all.mu.Unlock()
	if w := all.byTenant[tenant]; w != nil {
		return &w.seen
	}
	return nil
}

// stop ends the watch of a tenant, if it has one.
func (all *birthWatches) stop(tenant string) {
	all.mu.Lock()
	w := all.byTenant[tenant]
	delete(all.byTenant, tenant)
	all.mu.Unlock()
	w.close()
}

// stopAll ends all watches.
func (all *birthWatches) stopAll() {
	all.mu.Lock()
	ended := all.byTenant
	all.byTenant = nil
	all.mu.Unlock()
	for _, w := range ended {
		w.close()
	}
}

// close ends the subscription. w may be nil.
func (w *birthWatch) close() {
	if w != nil {
		w.expiry.Stop()
		w.consumer.Close(true)
	}
}
