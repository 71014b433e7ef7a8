package presence

import (
	"cmp"
	"context"
	"encoding/json"
	"net"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/pipe"
	"github.com/uniomq/unio/internal/lib/turns"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/store"
)

// Events wait in memory. Those beyond these limits are lost, and counted.
const (
	maxEvents = 1 << 15 // about clients without a tenant
	// maxTenantBytes is the pool for the events of all tenants, or else a 32nd of memory_limit.
	maxTenantBytes = 64 << 20
)

type event struct {
	client *broker.Client
	up     bool
	cause  error
	at     time.Time
}

// events publishes connects and disconnects with the topics and fields of EMQX.
type events struct {
	broker  *broker.Broker
	reasons *reason.Finder
	queue   pipe.Pipe[event]
	lost    atomic.Int64

	// what waits in the queue
	ofBroker  atomic.Int64 // events
	ofTenants turns.Shares // bytes
}

// size returns about how much memory an event keeps after its client has left.
func (one *event) size() int64 {
	const overhead = 1 << 10
	return int64(overhead + len(one.client.ID) + len(one.client.Username))
}

func (e *events) add(one event) {
	if !e.take(&one) {
		e.lost.Add(1)
	} else if !e.queue.Put(one) {
		e.release(&one)
	}
}

// take reports whether the share of an event's tenant has space for it, and charges it if so.
func (e *events) take(one *event) bool {
	if tenant := one.client.TenantName(); tenant != "" {
		return e.ofTenants.Take(tenant, one.size())
	}
	if e.ofBroker.Add(1) > maxEvents {
		e.ofBroker.Add(-1)
		return false
	}
	return true
}

func (e *events) release(one *event) {
	if tenant := one.client.TenantName(); tenant != "" {
		e.ofTenants.Add(tenant, -one.size())
	} else {
		e.ofBroker.Add(-1)
	}
}

// run publishes events until ctx has ended and none is left.
func (e *events) run(ctx context.Context, node func() string) {
	context.AfterFunc(ctx, e.queue.Close)
	for all := e.queue.Take(nil); len(all) > 0; all = e.queue.Take(nil) {
		for i := range all {
			if e.publish(cmp.Or(node(), "unio"), all[i]) != nil {
				e.lost.Add(1)
			}
			e.release(&all[i])
			all[i] = event{}
		}
	}
}

func (e *events) publish(node string, one event) error {
	c, at, kind := one.client, clock.Date(one.at).UnixMilli(), "connected"
	fields := map[string]any{
		"clientid": c.ID, "username": c.Username, "ipaddress": c.IP(), "ts": at,
		"proto_name": "MQTT", "proto_ver": int(c.Version), "connected_at": c.ConnectedAtMilli(),
	}
	if local, ok := c.LocalAddr.(*net.TCPAddr); ok {
		fields["sockport"] = local.Port
	}
	if one.up {
		fields["keepalive"], fields["clean_start"] = c.KeepAlive, c.CleanStart
	} else {
		kind = "disconnected"
		fields["reason"], fields["disconnected_at"] = e.reasons.OfEnd(one.cause).Cause, at
	}
	payload, err := json.Marshal(fields)
	if err != nil {
		return err
	}
	if c.Tenant != nil { // tenants know nothing of nodes
		node = "unio"
	}
	topics := broker.TenantPrefix(c.TenantName()) + "$SYS/brokers/" + node
	return e.broker.Publish(&store.Message{
		Topic: topics + "/clients/" + c.ID + "/" + kind, Payload: payload, QoS: 1,
	})
}
