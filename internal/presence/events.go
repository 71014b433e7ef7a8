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
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/store"
)

// maxEvents is how many events wait. Further ones are lost, and counted.
const maxEvents = 1 << 15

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
	queue   chan event
	lost    atomic.Int64
}

func (e *events) add(one event) {
	select {
	case e.queue <- one:
	default:
		e.lost.Add(1)
	}
}

func (e *events) run(ctx context.Context, node func() string) {
	for ctx.Err() == nil || len(e.queue) > 0 {
		select {
		case <-ctx.Done():
		case one := <-e.queue:
			if e.publish(cmp.Or(node(), "unio"), one) != nil {
				e.lost.Add(1)
			}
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
