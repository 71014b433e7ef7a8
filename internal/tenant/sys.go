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

// sysPause bounds how often subscriptions make the broker publish.
const sysPause = 200 * time.Millisecond

// sysCounters are the topics of a tenant's counters, under Mosquitto's names.
var sysCounters = [...]string{
	broker.UseReceived:      "$SYS/broker/publish/messages/received",
	broker.UseReceivedBytes: "$SYS/broker/publish/bytes/received",
	broker.UseSent:          "$SYS/broker/publish/messages/sent",
	broker.UseSentBytes:     "$SYS/broker/publish/bytes/sent",
}

func (ts *Tenants) subscribed(c *broker.Client, filter string, _ byte) {
	if l := liveOf(c.Tenant); l != nil {
		if _, own := broker.SplitTenant(filter); strings.HasPrefix(own, "$SYS/") {
			ts.mu.Lock()
			defer ts.mu.Unlock()
			ts.sysDue[l] = true
			signal(ts.sysWake)
		}
	}
}

// publishSys sends tenants their $SYS topics: after a subscription, and each sys_interval. They are
// not retained, so an idle tenant stores nothing.
func (ts *Tenants) publishSys(ctx context.Context) {
	for {
		cfg := ts.inForce.Load()
		var beat <-chan time.Time
		if cfg.SysInterval > 0 && cfg.HasTenants() {
			beat = time.After(clock.UntilBeat(time.Now(), cfg.SysInterval))
		}
		var due []*live
		select {
		case <-ctx.Done():
			return
		case <-beat:
			due = ts.held()
		case <-ts.sysWake:
			clock.Sleep(ctx, sysPause) // SUBACK goes first
			ts.mu.Lock()
			due = slices.Collect(maps.Keys(ts.sysDue))
			clear(ts.sysDue)
			ts.mu.Unlock()
		}
		for i := 0; beat != nil && i < len(due); i++ {
			ts.sendSys(due[i])
		}
	}
}

func (ts *Tenants) sendSys(l *live) {
	ts.mu.Lock()
	connected := len(l.clients)
	ts.mu.Unlock()
	ts.send(l, "$SYS/broker/clients/connected", int64(connected))
	for use, topic := range sysCounters {
		ts.send(l, topic, l.Used(broker.Use(use)))
	}
}

// send delivers a number to the subscribers on this node only, because each node has its own.
func (ts *Tenants) send(l *live, topic string, n int64) {
	b, topic := ts.o.Broker, broker.TenantPrefix(l.Name)+topic
	clients := make(map[string]bool)
	for _, filter := range b.MatchingFilters(topic) {
		if name, own := broker.SplitTenant(filter); name == l.Name && strings.HasPrefix(own, "$") {
			for _, s := range b.Subscribers(filter) {
				clients[s.Session.ID()] = s.Session.Client() != nil
			}
		}
	}
	for id, connected := range clients {
		if connected {
			m := &store.Message{Topic: topic, Payload: strconv.AppendInt(nil, n, 10)}
			_, _ = b.PublishTo(id, m) // the topic is valid
		}
	}
}
