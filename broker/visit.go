package broker

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A Visit is a request of an authenticated client that has no connection, such as one over HTTP.
// Rules, rates and Interceptors apply. Its methods may wait, and a refusal wraps a mqtt.ReasonCode.
type Visit struct {
	b      *Broker
	client *Client
}

// Visit returns a Visit of the client.
func (b *Broker) Visit(c *Client) Visit { return Visit{b, c} }

// MaxPayload returns the size beyond which Publish refuses a payload.
func (v Visit) MaxPayload() int64 {
	o := v.b.options.Load()
	return int64(min(o.MaxPacketSize, cmp.Or(o.MaxMessageSize, o.MaxPacketSize)))
}

// Publish returns when the message is durable. It uses the topic, payload, properties, QoS and
// retain flag of m.
func (v Visit) Publish(ctx context.Context, m store.Message) error {
	c := v.client
	name, _, err := v.b.options.Load().delays.Split([]byte(m.Topic))
	if err != nil {
		return err
	}
	a := v.b.allowance(c, "")
	if a != nil {
		defer a.End()
	}
	switch err := v.b.options.Load().checkTopic(name); {
	case err != nil:
		return err
	case Reserved(name) || IsControl(name) || v.forges(name):
		return fmt.Errorf("a topic of the broker: %w", mqtt.NotAuthorized)
	case v.b.options.Load().reservedByFeed(c.TenantName(), string(v.unmount(name))):
		return fmt.Errorf("%s: %w", whyOnlyForReading, mqtt.TopicNameInvalid)
	case m.Retain && v.b.options.Load().RefuseRetained:
		return byOption("retain_available", false, errRetain)
	case int64(len(m.Payload)) > v.MaxPayload():
		return mqtt.PacketTooLarge
	case a.exceeds(CapPacketSize, m.Size()):
		return a.Exceeded(CapPacketSize)
	}
	if err := v.b.options.Load().mountResponseOf(c, &m); err != nil {
		return err
	}
	if a != nil {
		if _, err := a.Take(ActionPublish, v.size(&m), time.Now(), NoWait); err != nil {
			return err
		}
	}
	if err := v.Authorize(ctx, Access{
		Action: ActionPublish, Topic: name, QoS: m.QoS, Retain: m.Retain, Size: len(m.Payload),
	}); err != nil {
		return err
	}
	m.ClientID, m.Username = c.ID, c.Username
	m.Listener = v.b.options.Load().storedListener(c)
	select {
	case err := <-v.route(a, m):
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// forges reports whether the client of a tenant may not publish to a topic, because the tenant's
// other clients would take the message for one of the broker.
func (v Visit) forges(name []byte) bool {
	if v.client.Tenant == nil {
		return false
	}
	name = v.unmount(name)
	return Reserved(name) || IsControl(name) ||
		!WithoutRules(Access{Client: v.client, Action: ActionPublish, Topic: name})
}

// size returns the bytes for which the client's rates are charged: about those of a PUBLISH.
func (v Visit) size(m *store.Message) int {
	return len(v.unmount([]byte(m.Topic))) + len(m.Payload) + len(m.Properties)
}

// route asks the Interceptors about m, checks the capacity and the quota, and routes m. The channel
// gets the refusal, or the result of the commit. a may be nil.
func (v Visit) route(a *sessionLimits, m store.Message) <-chan error {
	bt := v.b.newBatch()
	defer bt.finish(nil)
	if a != nil && a.caps[CapMessageExpiry] > 0 {
		m.Expires = bt.date + 1000*a.caps[CapMessageExpiry]
	}
	v.b.counters.count(publishReceived+metric(m.QoS), 1)
	v.b.counters.count(payloadReceived, int64(len(m.Payload)))
	taken, err := bt.accept(Source{Client: v.client}, m)
	switch {
	case err != nil || taken:
	case v.b.capacity.refuses(bt) || v.b.Stalled() != nil:
		err = errStoreLacksCapacity
	default:
		if a != nil && a.quota != nil {
			err = a.quota.Take(v.b.quotas.demand(bt, a.quota, v.b.Retained().Get))
		}
		if err == nil {
			v.b.router.publish(bt)
		} else {
			a.reportThrottled(bt.o, bt.second, ActionPublish, err)
		}
	}
	return bt.outcome(err)
}

// Charge counts a message against the client's rates, for a caller that publishes it in another
// way. It returns an error if the message is beyond a rate or too large, or if too much
// of its tenant waits for the store. The Response Topic of a tenant's client is checked, and
// changed, as in a PUBLISH.
func (v Visit) Charge(m *store.Message) error {
	if err := v.b.options.Load().mountResponseOf(v.client, m); err != nil {
		return err
	}
	a := v.b.allowance(v.client, TenantPrefix(v.client.TenantName()))
	if a == nil {
		return nil
	}
	defer a.End()
	if a.exceeds(CapPacketSize, m.Size()) {
		return a.Exceeded(CapPacketSize)
	}
	if meter := newMeter(v.b.ledger.Memory, v.client, a); meter != nil {
		defer meter.Close()
		if err := meter.CheckWrites(); err != nil {
			return err
		}
	}
	_, err := a.Take(ActionPublish, v.size(m), time.Now(), NoWait)
	return err
}

// Retained returns what a subscription to a topic would get, or nil.
func (v Visit) Retained(ctx context.Context, name string) (m *store.Message, err error) {
	q := Access{Action: ActionSubscribe, Topic: []byte(name)}
	if err := v.b.options.Load().checkTopic(q.Topic); err != nil {
		return nil, err
	}
	a := v.b.allowance(v.client, "")
	if a != nil {
		defer a.End()
	}
	if err := v.may(ctx, a, q); err != nil {
		return nil, err
	}
	m = v.b.Retained().Reporting(&err).Get(name)
	if m != nil {
		q.Size = len(m.Payload)
	}
	q.Action, q.Retain = ActionReceive, true // also without a message, which must not show
	if denial := v.may(ctx, a, q); denial != nil {
		return nil, denial
	}
	if err != nil || m == nil {
		return nil, err
	}
	bt := v.b.newBatch()
	defer bt.finish(nil)
	if !v.b.sessions.mayStillPublish(bt, m, v.client) {
		return nil, nil
	}
	return m, nil
}

// Authorize returns an error unless the client may do something. The topic has the mount point.
func (v Visit) Authorize(ctx context.Context, q Access) error {
	q.Client = v.client
	seen := q
	seen.Topic = v.unmount(q.Topic)
	if by, ok := q.Client.Auth.(Consultant); ok && q.Action != ActionReceive && !by.Knows(seen) {
		if err := by.Consult(ctx, seen); err != nil {
			return err
		}
	}
	if !v.b.counters.judged(q.Action, v.b.options.Load().may(&q)) {
		return mqtt.NotAuthorized
	}
	return nil
}

// unmount returns a topic as the client sees it.
func (v Visit) unmount(name []byte) []byte {
	if t := v.client.Tenant; t != nil {
		return bytes.TrimPrefix(name, []byte(TenantPrefix(t.Name)))
	}
	return v.b.mounts.Unmount(v.client.Listener, name)
}

// may is Authorize within the rates of a, which may be nil.
func (v Visit) may(ctx context.Context, a *sessionLimits, q Access) error {
	if a != nil {
		if _, err := a.Take(q.Action, q.Size, time.Now(), NoWait); err != nil {
			return err
		}
	}
	return v.Authorize(ctx, q)
}
