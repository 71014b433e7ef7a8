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
	"github.com/uniomq/unio/internal/lib/limits/fairpool"
	"github.com/uniomq/unio/internal/lib/pipe"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/store"
)

// Events wait in memory. Those beyond these limits are lost, and counted.
const (
	// maxEvents is the number of waiting events about clients without a tenant.
	maxEvents = 1 << 15
	// maxTenantBytes is the memory for the waiting events of all tenants together. A 32nd of
	// memory_limit applies instead if that is less.
	maxTenantBytes = 64 << 20
)

// event is one connect or disconnect of a client.
type event struct {
	client *broker.Client
	// connected is true for a connect, and false for a disconnect.
	connected bool
	// cause is why the client was disconnected. It is nil for a connect.
	cause error
	// at is when the client connected or disconnected.
	at time.Time
}

// eventPublisher publishes an MQTT message for each connect and disconnect, with the topics and
// fields that the broker EMQX uses.
type eventPublisher struct {
	// broker is the MQTT broker of this node.
	broker *broker.Broker
	// queue holds the events that wait to be published.
	queue pipe.Pipe[event]
	// lost counts the events that did not fit into the queue, or that the broker refused.
	lost atomic.Int64

	// queuedWithoutTenant is the number of events in queue whose clients have no tenant.
	queuedWithoutTenant atomic.Int64
	// queuedTenantBytes has the bytes that each tenant's events take in queue.
	queuedTenantBytes fairpool.Shares
}

// size returns about how much memory an event keeps after its client has left.
func (ev *event) size() int64 {
	const overhead = 1 << 10
	return int64(overhead + len(ev.client.ID) + len(ev.client.Username))
}

// enqueue queues an event, or counts it as lost if there is no space for it.
func (e *eventPublisher) enqueue(ev event) {
	if !e.reserve(&ev) {
		e.lost.Add(1)
	} else if !e.queue.Put(ev) {
		e.release(&ev)
	}
}

// reserve reports whether the queue has space for an event, and charges the event if so.
func (e *eventPublisher) reserve(ev *event) bool {
	if tenant := ev.client.TenantName(); tenant != "" {
		return e.queuedTenantBytes.Take(tenant, ev.size())
	}
	if e.queuedWithoutTenant.Add(1) > maxEvents {
		e.queuedWithoutTenant.Add(-1)
		return false
	}
	return true
}

// release undoes reserve.
func (e *eventPublisher) release(ev *event) {
	if tenant := ev.client.TenantName(); tenant != "" {
		e.queuedTenantBytes.Add(tenant, -ev.size())
	} else {
		e.queuedWithoutTenant.Add(-1)
	}
}

// run publishes events until ctx has ended and none is left.
func (e *eventPublisher) run(ctx context.Context, node func() string) {
	context.AfterFunc(ctx, e.queue.Close)
	for batch := e.queue.Take(nil); len(batch) > 0; batch = e.queue.Take(nil) {
		for i := range batch {
			if e.publish(cmp.Or(node(), "unio"), batch[i]) != nil {
				e.lost.Add(1)
			}
			e.release(&batch[i])
			batch[i] = event{}
		}
	}
}

// publish publishes an event below the $SYS topics of the node.
func (e *eventPublisher) publish(node string, ev event) error {
	c := ev.client
	at := clock.Date(ev.at).UnixMilli()
	kind := "connected"
	fields := map[string]any{
		"clientid": c.ID, "username": c.Username, "ipaddress": c.IP(), "ts": at,
		"proto_name": "MQTT", "proto_ver": int(c.Version), "connected_at": c.ConnectedAtMilli(),
	}
	if local, ok := c.LocalAddr.(*net.TCPAddr); ok {
		fields["sockport"] = local.Port
	}
	if ev.connected {
		fields["keepalive"] = c.KeepAlive
		fields["clean_start"] = c.CleanStart
	} else {
		kind = "disconnected"
		fields["reason"] = reason.WordOfEMQX(c, ev.cause)
		fields["disconnected_at"] = at
	}
	payload, err := json.Marshal(fields)
	if err != nil {
		return err
	}
	// Tenants must not learn the names of nodes.
	if c.Tenant != nil {
		node = "unio"
	}
	topics := broker.TenantPrefix(c.TenantName()) + "$SYS/brokers/" + node
	return e.broker.Publish(&store.Message{
		Topic: topics + "/clients/" + c.ID + "/" + kind, Payload: payload, QoS: 1,
	})
}
