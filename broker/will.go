package broker

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/uniomq/unio/broker/internal/ledger"
	"github.com/uniomq/unio/broker/internal/ownership"
	"github.com/uniomq/unio/broker/internal/systopic"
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

// willKey is the key of the *mqtt.Will in the context of an Authenticator.
type willKey struct{}

// WillTopic returns the topic of the will in a client's CONNECT, as the client has sent it. ctx is
// the context that the Authenticator got. The result is empty if the client has no will.
func WillTopic(ctx context.Context) string {
	if w, ok := ctx.Value(willKey{}).(*mqtt.Will); ok {
		return w.Topic
	}
	return ""
}

// newWill checks the will of a CONNECT. It returns nil without an error if the client is accepted
// without its will.
func (c *conn) newWill(ctx context.Context, w *mqtt.Will) (*will, error) {
	l := c.b.options.Load()
	if err := c.b.checkTopic([]byte(w.Topic)); err != nil {
		return nil, fmt.Errorf("will: %w", err)
	}
	switch {
	case l.MaxMessageSize > 0 && len(w.Payload) > int(l.MaxMessageSize):
		return nil, byOption("message_size_limit", l.MaxMessageSize, errWillTooLarge)
	case w.QoS > byte(c.ns.MaxQoS):
		return nil, byOption("max_qos", c.ns.MaxQoS, errWillQoS) // [MQTT-3.2.2-12]
	case w.Retain && l.RefuseRetained:
		return nil, byOption("retain_available", false, errWillRetain) // [MQTT-3.2.2-13]
	}
	if tooLong(c, w.Topic) {
		return nil, errMountedTooLong
	}
	if _, _, err := l.delays.Split([]byte(c.ns.MountPoint + w.Topic)); err != nil {
		return nil, WithReason(fmt.Errorf("will: %w", err), err.Error())
	}
	if err := c.consult(ctx, Access{
		Client: c.client, Action: ActionWill, Topic: l.delays.Target([]byte(w.Topic)),
		QoS: w.QoS, Retain: w.Retain,
	}); err != nil {
		return nil, err
	}
	w = new(*w) // a move repeats the CONNECT as it was sent
	w.Topic = c.ns.MountPoint + w.Topic
	if err := l.mountResponse(c.client, &w.Properties); err != nil {
		return nil, fmt.Errorf("will: %w", err)
	}
	a := Access{
		Client: c.client, Action: ActionWill, Topic: l.delays.Target([]byte(w.Topic)),
		QoS: w.QoS, Retain: w.Retain, Size: len(w.Payload),
	}
	var denial error
	switch {
	case c.forges(a.Topic) && systopic.IsBridgeState(c.unmount(a.Topic)): // as below
		return nil, nil
	case Reserved(a.Topic) || IsControl(a.Topic) || c.forges(a.Topic) ||
		onlyForReading(c.b.options.Load(), c, a.Topic):
		denial = errWillReserved
	case c.b.counters.judged(a.Action, l.may(&a)):
	case systopic.IsBridgeState(a.Topic): // the client is a bridge, and is accepted without this will
		return nil, nil
	default:
		denial = l.denial(a)
	}
	if denial != nil && c.ns.DropDeniedWill {
		c.b.lose(c.client.tenantKey(), DropUnauthorized, w.Topic)
		return nil, nil
	}
	if denial != nil {
		return nil, denial
	}
	p := &w.Properties
	var address *netip.Addr
	ip := c.client.IP()
	if w.Retain && ip.IsValid() && c.b.ledger.KindsFor(w.Topic).Has(ledger.ByAddress) {
		address = new(ip)
	}
	return &will{
		client: c.client,
		Will: store.Will{
			Message: &store.Message{
				Topic: w.Topic, Payload: append([]byte(nil), w.Payload...),
				Properties: p.AppendForwarded(nil),
				ClientID:   c.client.ID, Username: c.client.Username,
				Listener: l.storedListener(c.client),
				QoS:      w.QoS, Retain: w.Retain, Address: address,
			},
			Delay: p.WillDelay, Expiry: p.MessageExpiry, HasExpiry: p.Has(mqtt.PropMessageExpiry),
		},
	}, nil
}

// storedWill returns the will of a client that this broker has not seen.
func storedWill(w *store.Will) *will {
	c := partialClient(w.Message)
	c.HasWill = true
	return &will{client: c, Will: *w}
}

// publishWill publishes a will [MQTT-3.1.2-8]. w may be nil. publishWill does not wait: if an
// Interceptor may have to wait, a goroutine publishes the will. [MQTT-3.1.2-14, -15, -16, -17]
//
// sub is the session of the client. If it is stored, the transaction with the will also says that
// the will is no longer pending. So it is published exactly once, even if the broker ends.
func (b *Broker) publishWill(w *will, sub *subscriber) {
	if w == nil {
		return
	}
	ref := sub.Ref()
	arrived, anyQoS := b.mode.beginWill(w.client.ID)
	// clearedIn is the term in which an earlier transaction has cleared the will, or nil.
	publish := func(bt *batch, clearedIn *ownership.Term) {
		bt.author = author{sub.key, w.connection()}
		switch m := b.acceptWill(w); {
		case m == nil:
		case m.QoS > 0 || anyQoS:
			bt.routeWill(w.client, sub, m, ref)
			if clearedIn != nil {
				bt.finishWillIn(clearedIn, m)
			}
		default:
			bt.routeWill(w.client, sub, m, 0)
		}
		if arrived != nil {
			bt.afterOutbox(b.mode.termOf(sub), arrived)
		}
		bt.finish(nil)
	}
	bt := b.newBatch()
	if ref != 0 {
		bt.stage().ClearWill(ref)
	}
	if b.mayBlockOn(w) {
		// the session may have another will when this one is published, so it is cleared now
		bt.finish(nil)
		clearedIn := b.mode.termOf(sub)
		b.wg.Go(func() { publish(b.newBatch(), clearedIn) })
		return
	}
	publish(bt, nil)
}

// finishWillIn ties a will that the batch has routed to the term in which it was cleared. After
// that term, the next owner may have published it, or may not have it any more. So it is counted as
// dropped, and not published.
func (bt *batch) finishWillIn(t *ownership.Term, m *store.Message) {
	b, cm := bt.b, bt.commit
	if cm == nil { // nobody has subscribed
		return
	}
	cm.term = t
	cm.then = func(err error) {
		if err != nil {
			b.lose(b.sessionOf(m), DropStoreFull, m.Topic)
		}
	}
}

// mayBlockOn reports whether a hook may wait when it is asked about a will.
func (b *Broker) mayBlockOn(w *will) bool {
	m, o := w.Message, b.options.Load()
	return o.mayBlock(o.delays.Target([]byte(m.Topic)), len(m.Payload)+len(m.Properties)) ||
		b.quotaMayWait(w) || w.outlivesTenant(o)
}

// outlivesTenant reports whether the Tenant of the will's client may be out of date.
func (w *will) outlivesTenant(o *Options) bool {
	c := w.client
	return c.Tenant != nil && (c.Partial || w.Delay > 0) && o.HoldTenant != nil
}

// acceptWill asks the hooks about a will, which may be nil. It returns the message that must be
// routed, or nil.
func (b *Broker) acceptWill(w *will) *store.Message {
	if w == nil {
		return nil
	}
	bt := b.newBatch()
	defer bt.finish(nil)
	defer b.containPanic(w.client)
	m := *w.Message
	m.Accepted = 0 // See will.setConnection.
	a := Access{
		Client: w.client, Action: ActionWill, Topic: bt.o.delays.Target([]byte(m.Topic)),
		QoS: m.QoS, Retain: m.Retain, Size: len(m.Payload),
	}
	if w.outlivesTenant(bt.o) {
		if t, release := bt.o.HoldTenant(b.ctx, w.client.Tenant.Name); t != nil {
			defer release()
			if t != w.client.Tenant {
				a.Client = storedWill(&w.Will).client
				a.Client.Tenant = t
			}
		}
	}
	if Reserved(a.Topic) || IsControl(a.Topic) ||
		!bt.judged(a.Action, bt.o.may(&a)) {
		// checked again, because the rules or the broker may have changed since CONNECT
		b.lose(w.client.tenantKey(), DropUnauthorized, m.Topic)
		return nil
	}
	if w.HasExpiry { // [MQTT-3.1.3.2] the interval counts from the publication
		m.Expires = bt.date + 1000*int64(w.Expiry)
	}
	taken, err := bt.accept(Source{Client: w.client, Origin: store.OriginWill}, m)
	if taken || err != nil {
		return nil // a refusal is counted already, and the client has gone
	}
	bt.limitWill(w.client)
	return bt.kept()
}

// routeWill routes what acceptWill has returned. Nobody would send it again, so a full mailbox gets
// it, too. c and from may be nil. from and outbox are as in message. The caller may set bt.author.
func (bt *batch) routeWill(c *Client, from *subscriber, m *store.Message, outbox store.Ref) {
	m.Origin = store.OriginWill
	if c == nil {
		c = storedWill(&store.Will{Message: m}).client
	}
	defer bt.b.containPanic(c)
	defer func() { bt.author = author{} }()
	bt.use(m)
	bt.message.outbox, bt.message.publisher, bt.message.from = outbox, c, from
	bt.message.unstored = !bt.b.capacity.mayDefer(bt)
	bt.b.router.publish(bt)
}
