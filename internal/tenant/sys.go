package tenant

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store"
)

// sysDelay is the wait between a subscription to $SYS and the messages for it. It also bounds how
// often subscriptions make the broker publish.
const sysDelay = 200 * time.Millisecond

// sysCounters are the topics of a tenant's counters, under Mosquitto's names.
var sysCounters = [...]string{
	broker.UseReceived:      "$SYS/broker/publish/messages/received",
	broker.UseReceivedBytes: "$SYS/broker/publish/bytes/received",
	broker.UseSent:          "$SYS/broker/publish/messages/sent",
	broker.UseSentBytes:     "$SYS/broker/publish/bytes/sent",
}

// onSubscribed schedules a tenant's $SYS topics after one of its clients has subscribed to them.
func (ts *Tenants) onSubscribed(c *broker.Client, filter string, _ byte) {
	if held := heldTenantOf(c.Tenant); held != nil {
		if _, unprefixed := broker.SplitTenant(filter); strings.HasPrefix(unprefixed, "$SYS/") {
			ts.mu.Lock()
			defer ts.mu.Unlock()
			ts.sysDue[held] = true
			signal(ts.sysWake)
		}
	}
}

// publishSys sends tenants their $SYS topics: after a subscription, and each sys_interval. They are
// not retained, so an idle tenant stores nothing.
func (ts *Tenants) publishSys(ctx context.Context) {
	for {
		cfg := ts.config.Load()
		var tick <-chan time.Time
		if cfg.SysInterval > 0 && cfg.HasTenants() {
			tick = time.After(clock.UntilBeat(time.Now(), cfg.SysInterval))
		}
		var due []*heldTenant
		select {
		case <-ctx.Done():
			return
		case <-tick:
			due = ts.loadedTenants()
		case <-ts.sysWake:
			// The delay lets the SUBACK go first.
			clock.Sleep(ctx, sysDelay)
			ts.mu.Lock()
			due = slices.Collect(maps.Keys(ts.sysDue))
			clear(ts.sysDue)
			ts.mu.Unlock()
		}
		for i := 0; tick != nil && i < len(due); i++ {
			ts.sendSys(due[i])
		}
	}
}

// sendSys sends all $SYS topics of a tenant.
func (ts *Tenants) sendSys(held *heldTenant) {
	ts.mu.Lock()
	connected := len(held.clients)
	ts.mu.Unlock()
	ts.sendSysValue(held, "$SYS/broker/clients/connected", int64(connected))
	for use, topic := range sysCounters {
		ts.sendSysValue(held, topic, held.Used(broker.Use(use)))
	}
}

// sendSysValue delivers a number to the tenant's subscribers on this node only, because each node
// has its own figures.
func (ts *Tenants) sendSysValue(held *heldTenant, topic string, n int64) {
	b := ts.opts.Broker
	topic = broker.TenantPrefix(held.Name) + topic
	clients := make(map[string]bool)
	for _, filter := range b.MatchingFilters(topic) {
		name, unprefixed := broker.SplitTenant(filter)
		if name == held.Name && strings.HasPrefix(unprefixed, "$") {
			for _, s := range b.Subscribers(filter) {
				clients[s.Session.ID()] = s.Session.Client() != nil
			}
		}
	}
	for id, connected := range clients {
		if connected {
			m := &store.Message{Topic: topic, Payload: strconv.AppendInt(nil, n, 10)}
			// The error is ignored, because the topic is known to be valid.
			_, _ = b.PublishTo(id, m)
		}
	}
}
