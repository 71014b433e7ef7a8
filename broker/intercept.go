package broker

import (
	"context"
	"errors"
	"fmt"

	"github.com/uniomq/unio/broker/internal/delay"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// A message comes into the broker in a PUBLISH, as a will, or from the program that the broker is
// part of. The Interceptors decide about all of these messages.

// Source says where a message comes from.
type Source struct {
	Client *Client // the client that has published the message, or whose will it is; nil: no client
	Origin store.Origin
	Hops   uint8 // how many brokers the message has come through

	waiting context.Context // nil: the Interceptor must not wait
}

// MayWait reports whether a [Blocking] Interceptor may wait for this message. If so, ctx ends when
// the broker shuts down, and [Gone] takes it.
func (s Source) MayWait() (ctx context.Context, ok bool) { return s.waiting, s.waiting != nil }

// intercept asks the Interceptors about a message. It returns Success, or the code that refuses the
// message. taken says that an Interceptor has taken the message, so the broker must not route it. c
// is the connection from which the message was read, or nil. size is that of its packet, or of its
// payload and properties.
func (bt *batch) intercept(
	c *conn, from Source, p *mqtt.Publish, size int,
) (code mqtt.ReasonCode, taken bool) {
	for _, i := range bt.o.Interceptors {
		if !concerns(i, p.Topic) {
			continue
		}
		from.waiting = nil
		if mayBlock(i, p.Topic, size) { // earlier messages must not wait for this Interceptor
			if bt.round == nil && c != nil {
				from.waiting = connContext{c}
			} else if bt.round == nil {
				from.waiting = bt.env.ctx
			}
			bt.commitNow(c)
			bt.flush()
		} else {
			// the Interceptor may need some time; earlier messages are written before
			bt.round.Flush()
		}
		waits := c != nil && from.waiting != nil
		if waits {
			c.beginWait()
		}
		err := i.Intercept(from, p)
		if waits {
			c.endWait()
		}
		switch {
		case errors.Is(err, ErrTaken):
			// ErrTaken together with a reason code for a failure also ends the connection.
			if code := reason(err, mqtt.Success); code.Failed() && c != nil {
				bt.lockAndCloseAfter(c, code)
			} else if code.Failed() && from.Origin == store.OriginClient {
				return code, false // a Visit has no connection to end
			}
			return mqtt.Success, true
		case err != nil:
			switch {
			case c != nil:
				c.dropIncoming(DropRefused, p.Topic)
			case from.Client != nil:
				bt.env.lose(from.Client.tenantKey(), DropRefused, string(p.Topic))
			default:
				bt.env.lose("", DropRefused, string(p.Topic))
			}
			bt.undecided = errors.Is(err, ErrUndecided)
			return reason(err, mqtt.NotAuthorized), false
		}
	}
	return mqtt.Success, false
}

// concerns reports whether an Interceptor is asked about a topic.
func concerns(i Interceptor, topic []byte) bool {
	s, ok := i.(Selective)
	return !ok || s.Concerns(topic)
}

// largeMessage is the size in bytes beyond which every Blocking may wait.
const largeMessage = 4 << 10

// mayBlock reports whether an Interceptor may wait when it is asked about a message with a topic
// and a size.
func mayBlock(i Interceptor, topic []byte, size int) bool {
	b, ok := i.(Blocking)
	return ok && (size > largeMessage || b.MayBlock()) && b.Concerns(topic)
}

// concerns reports whether one of the Interceptors is asked about a topic.
func (o *Options) concerns(topic []byte) bool {
	for _, i := range o.Interceptors {
		if concerns(i, topic) {
			return true
		}
	}
	return false
}

// mayBlock reports whether one of the Interceptors may wait when it is asked about a message.
func (o *Options) mayBlock(topic []byte, size int) bool {
	for _, i := range o.Interceptors {
		if mayBlock(i, topic, size) {
			return true
		}
	}
	return false
}

// publishIfStorable routes a message of the program, or refuses it if it must be stored and the
// store has no space. It is for a caller that sends a refused message again.
func (b *Broker) publishIfStorable(bt *batch, from Source, m store.Message) error {
	taken, err := bt.accept(from, m)
	if err != nil || taken {
		return err
	}
	if !b.HasRoom() && b.capacity.mustStore(bt) {
		return errStoreLacksCapacity
	}
	return b.publishAccepted(bt, from)
}

// publishAccepted routes bt.message, unless a mailbox or a tenant has no room for it.
func (b *Broker) publishAccepted(bt *batch, from Source) error {
	// nobody would send a will again, so a full mailbox gets it, too
	if from.Origin != store.OriginWill && b.capacity.fullMailboxes.Load() > 0 &&
		b.capacity.overflows(bt) {
		return errNoCapacity
	}
	// The tenant of the topic is charged, unless this is a will or another node has accepted it.
	if from.Origin != store.OriginWill && from.Origin != store.OriginNode {
		if err := b.quotas.limitProgram(bt, nil); err != nil {
			return err
		}
	}
	// If it cannot wait for a stalled store, only connected clients get the message.
	bt.message.unstored = !b.capacity.mayDefer(bt)
	b.router.publish(bt)
	return nil
}

var (
	errNoCapacity         = fmt.Errorf("no room for the message: %w", mqtt.QuotaExceeded)
	errStoreLacksCapacity = fmt.Errorf("no room for the message: %w", mqtt.ServerUnavailable)
)

// accept decides about a will, or about a message of the program that the broker is part of. It
// asks the Interceptors, unless the message is from another node, which has asked them already. If
// the broker accepts the message, it becomes bt.message, which is the waiting one if it has a
// delay. taken says that an Interceptor has taken it, so the broker must not route it.
func (bt *batch) accept(from Source, m store.Message) (taken bool, err error) {
	if bt.o.delays == nil || from.Origin == store.OriginNode {
		return bt.acceptNow(from, m)
	}
	target, seconds, err := bt.o.delays.Split([]byte(m.Topic))
	// Only the broker itself may give a message the topic of one that waits.
	if delay.IsWaiting(m.Topic) {
		err = delay.ErrWaiting
	}
	if err != nil {
		return false, bt.refuseDelayed(from, m.Topic, err)
	}
	if seconds == delay.None {
		return bt.acceptNow(from, m)
	}
	m.Topic = string(target)
	if taken, err := bt.acceptNow(from, m); taken || err != nil {
		return taken, err
	}
	waiting, err := bt.admitWaiting(&bt.message, seconds)
	if err != nil {
		return false, bt.refuseDelayed(from, m.Topic, err)
	}
	// The new copy has the present date, from which the delay counts.
	bt.message.topic, bt.message.retain, bt.message.stored = waiting, false, nil
	return false, nil
}

// acceptNow is accept for a topic in which $delayed/ has no meaning.
func (bt *batch) acceptNow(from Source, m store.Message) (taken bool, err error) {
	m.Origin, m.Hops = from.Origin, from.Hops
	if m.Accepted == 0 {
		m.Accepted = bt.date
	}
	if bt.keepsAddress(m.Retain) && m.Address == nil {
		m.Address = bt.addressOf(from.Client)
	}
	bt.addAttributes(&m, from.Client)
	bt.loadStored(&m)
	bt.message.publisher = from.Client
	if from.Origin != store.OriginNode && bt.o.concerns(bt.message.topic) {
		p, err := bt.message.packet()
		if err != nil {
			return false, err
		}
		if code, taken := bt.intercept(nil, from, p, len(m.Payload)+len(m.Properties)); taken {
			return true, nil
		} else if code.Failed() {
			return false, fmt.Errorf("refused by an interceptor: %w", code)
		}
		bt.load(p)
	}
	return false, nil
}

// packet returns the PUBLISH with which a client would have sent the message.
func (m *message) packet() (*mqtt.Publish, error) {
	out := mqtt.Publish{
		Topic: m.topic, Payload: m.payload, Forwarded: m.forwarded, QoS: m.qos, Retain: m.retain,
	}
	if m.qos > 0 {
		out.PacketID = 1 // decoding fails without a packet id
	}
	if m.hasExpiry {
		out.Properties.SetMessageExpiry(m.expiry)
	}
	p := new(mqtt.Publish)
	err := p.Decode(mqtt.V5, out.Append(nil, mqtt.V5))
	p.PacketID = 0
	return p, err
}

// ErrTooManyHops is the error for a message that has come through more than store.MaxHops brokers.
var ErrTooManyHops = errors.New("broker: the message has come through too many brokers")

// Publish routes a message of the program that the broker is part of. It uses the QoS and the
// retain flag of m. It asks the Interceptors, so it may wait for a [Blocking] one. If an
// Interceptor refuses the message, the error wraps a mqtt.ReasonCode. Publish also returns an error
// if the message is invalid.
//
// If m.Origin is zero, it counts as store.OriginEmbedder. Publish does not ask the Interceptors
// about a message with store.OriginNode, because another node has accepted it already.
func (b *Broker) Publish(m *store.Message) error {
	if err := checkOfProgram(m); err != nil {
		return err
	}
	bt := b.newBatch()
	defer bt.finish(nil)
	from := programSource(m)
	taken, err := bt.accept(from, *m)
	if err != nil || taken {
		return err
	}
	return b.publishAccepted(bt, from)
}

// PublishAndWait is [Broker.Publish], and returns when a client would get its PUBACK: the message
// is durable wherever it must be stored. If the store has no room for it, the error wraps
// mqtt.ServerUnavailable. If the store fails or ctx ends, the message may still arrive. An
// Interceptor must not call it.
func (b *Broker) PublishAndWait(ctx context.Context, m *store.Message) error {
	if err := checkOfProgram(m); err != nil {
		return err
	}
	publish := func() <-chan error {
		bt := b.newBatch()
		defer bt.finish(nil)
		return bt.outcome(b.publishIfStorable(bt, programSource(m), *m))
	}
	select {
	case err := <-publish():
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// checkOfProgram returns why a message of the program is invalid, or nil.
func checkOfProgram(m *store.Message) error {
	if err := topic.ValidName(m.Topic); err != nil {
		return err
	}
	if m.Hops > store.MaxHops {
		return ErrTooManyHops
	}
	return nil
}

// outcome returns a channel that gets one result: refusal if it is not nil, and otherwise that of
// storing what the batch has routed.
func (bt *batch) outcome(refusal error) <-chan error {
	done := make(chan error, 1)
	if refusal != nil || bt.commit == nil && len(bt.parcels) == 0 {
		done <- refusal
		return done
	}
	bt.stage()
	bt.commit.then = func(err error) { done <- err }
	return done
}

// programSource returns where a message comes from that the program publishes.
func programSource(m *store.Message) Source {
	// OriginClient is the zero value, so the program has named no origin.
	if m.Origin == store.OriginClient {
		return Source{Origin: store.OriginEmbedder, Hops: m.Hops}
	}
	return Source{Origin: m.Origin, Hops: m.Hops}
}

// PublishTo sends a message of the program that the broker is part of to one client. The client
// gets a copy for each of its subscriptions that match the topic, except shared ones. PublishTo
// reports whether there was such a subscription. The message is not retained. PublishTo does not
// ask the Interceptors, so an Interceptor may call it.
func (b *Broker) PublishTo(clientID string, m *store.Message) (bool, error) {
	if err := topic.ValidName(m.Topic); err != nil {
		return false, err
	}
	bt := b.newBatch()
	defer bt.finish(nil)
	bt.loadStored(m)
	return clientID != "" && b.router.offerToAll(bt, clientID) > 0, nil
}
