package broker

import (
	"fmt"

	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// will is a client's will message.
type will struct {
	client *Client // whose it is
	store.Will
}

// Errors of wills for which a client is refused.
var (
	errWillTooLarge = fmt.Errorf("a will that is too large: %w", mqtt.PacketTooLarge)
	errWillQoS      = fmt.Errorf("a will at a higher QoS: %w", mqtt.QoSNotSupported)
	errWillRetain   = fmt.Errorf("a will with the retain flag: %w", mqtt.RetainNotSupported)
	errWillReserved = fmt.Errorf("a will below $SYS, $share or $CONTROL: %w", mqtt.NotAuthorized)
)

// newWill checks the will of a CONNECT. It returns nil without an error if the client is accepted
// without its will.
func (c *conn) newWill(w *mqtt.Will) (*will, error) {
	l := c.b.options.Load()
	if err := c.b.checkTopic([]byte(w.Topic)); err != nil {
		return nil, fmt.Errorf("will: %w", err)
	}
	switch {
	case l.MaxMessageSize > 0 && len(w.Payload) > int(l.MaxMessageSize):
		return nil, byOption("message_size_limit", l.MaxMessageSize, errWillTooLarge)
	case w.QoS > byte(c.lo.MaxQoS):
		return nil, byOption("max_qos", c.lo.MaxQoS, errWillQoS) // [MQTT-3.2.2-12]
	case w.Retain && l.RefuseRetained:
		return nil, byOption("retain_available", false, errWillRetain) // [MQTT-3.2.2-13]
	}
	if tooLong(c, w.Topic) {
		return nil, errMountedTooLong
	}
	w.Topic = c.lo.MountPoint + w.Topic
	a := Access{
		Client: c.client, Action: ActionWill, Topic: []byte(w.Topic), QoS: w.QoS, Retain: w.Retain,
		Size: len(w.Payload),
	}
	switch {
	case c.forges(a.Topic) && isBridgeState(c.unmount(a.Topic)): // as below
		return nil, nil
	case Reserved(a.Topic) || IsControl(a.Topic) || c.forges(a.Topic):
		return nil, errWillReserved
	case c.b.counters.judged(a.Action, l.may(&a)):
	case isBridgeState(a.Topic): // the client is a bridge, and is accepted without this will
		return nil, nil
	default:
		return nil, l.denial(a)
	}
	p := &w.Properties
	return &will{
		client: c.client,
		Will: store.Will{
			Message: &store.Message{
				Topic: w.Topic, Payload: append([]byte(nil), w.Payload...),
				Properties: p.AppendForwarded(nil),
				ClientID:   c.client.ID, Username: c.client.Username,
				Listener: c.client.StoredListener(), QoS: w.QoS, Retain: w.Retain,
			},
			Delay: p.WillDelay, Expiry: p.MessageExpiry, HasExpiry: p.Has(mqtt.PropMessageExpiry),
		},
	}, nil
}

// publishWill publishes a will [MQTT-3.1.2-8]. w may be nil. publishWill does not wait: if an
// Interceptor may have to wait, a goroutine publishes the will. [MQTT-3.1.2-14, -15, -16, -17]
//
// ref is the session of the client, if it is stored. The transaction with the will also says that
// the will is no longer pending. So it is published exactly once, even if the broker ends.
func (b *Broker) publishWill(w *will, ref store.Ref) {
	if w == nil {
		return
	}
	bt := b.newBatch()
	if ref != 0 {
		bt.stage().ClearWill(ref)
	}
	m := w.Message
	if b.options.Load().mayBlock([]byte(m.Topic), len(m.Payload)+len(m.Properties)) {
		// the session may have another will when this one is published, so it is cleared now
		bt.finish(nil)
		b.wg.Go(func() { b.publishWillIn(b.newBatch(), w, ref) })
		return
	}
	b.publishWillIn(bt, w, ref)
}

// publishWillIn publishes a will, and finishes the batch.
func (b *Broker) publishWillIn(bt *batch, w *will, ref store.Ref) {
	defer bt.finish(nil)
	defer func() {
		// no caller recovers from a panic: the connection has ended, or this is the goroutine for
		// all timers
		if v := recover(); v != nil {
			b.panicked(w.client, v, nil)
		}
	}()
	m := *w.Message
	a := Access{
		Client: w.client, Action: ActionWill, Topic: []byte(m.Topic), QoS: m.QoS, Retain: m.Retain,
		Size: len(m.Payload),
	}
	if Reserved(a.Topic) || IsControl(a.Topic) ||
		!bt.judged(a.Action, bt.o.may(&a)) {
		// checked again, because the rules or the broker may have changed since CONNECT
		lose(b, w.client.ID, DropUnauthorized, m.Topic)
		return
	}
	if w.HasExpiry { // [MQTT-3.1.3.2] the interval counts from the publication
		m.Expires = bt.date + 1000*int64(w.Expiry)
	}
	// a refusal is counted already, and the client has gone
	_ = bt.publishFrom(Source{Client: w.client, Origin: store.OriginWill, outbox: ref}, m)
}
