package broker

import (
	"context"
	"errors"
	"fmt"

	"github.com/uniomq/unio/broker/internal/ledger"
	"github.com/uniomq/unio/broker/internal/ownership"
	"github.com/uniomq/unio/broker/internal/partition"
	"github.com/uniomq/unio/broker/internal/systopic"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// will is a client's will message.
type will struct {
	client *Client // whose it is
	store.Will
	record uint64 // This is its number in willRecords, or 0 if they do not have it.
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
func (who *identity) newWill(
	ctx context.Context, ws *willPublisher, sent *mqtt.Will,
) (*will, error) {
	o := ws.options.Load()
	if err := who.checkWill(o, sent); err != nil {
		return nil, err
	}
	a := Access{
		Client: who.client, Action: ActionWill, Topic: o.delays.Target([]byte(sent.Topic)),
		QoS: sent.QoS, Retain: sent.Retain,
	}
	if err := who.consult(ctx, a); err != nil {
		return nil, err
	}
	w := *sent // A move repeats the CONNECT as it was sent.
	w.Topic = who.ns.MountPoint + w.Topic
	if err := o.mountResponse(who.client, &w.Properties); err != nil {
		return nil, fmt.Errorf("will: %w", err)
	}
	a.Topic, a.Size = o.delays.Target([]byte(w.Topic)), len(w.Payload)
	isAllowed, err := who.authorizeWill(ws.environment, a)
	isDenied := errors.Is(err, errDenied[ActionWill])
	if isDenied && o.AcceptsDeniedWill != nil && o.AcceptsDeniedWill(a) {
		return ws.keep(who.client, &w), nil // acceptWill decides again when it is due.
	}
	if err != nil && who.ns.DropDeniedWill {
		ws.lose(who.client.tenantKey(), DropUnauthorized, w.Topic)
		return nil, nil
	}
	if !isAllowed {
		return nil, err
	}
	return ws.keep(who.client, &w), nil
}

// checkWill returns an error for a will that the protocol or a limit forbids.
func (who *identity) checkWill(o *Options, w *mqtt.Will) error {
	if err := o.checkTopic([]byte(w.Topic)); err != nil {
		return fmt.Errorf("will: %w", err)
	}
	switch {
	case o.MaxMessageSize > 0 && int64(len(w.Payload)) > int64(o.MaxMessageSize):
		return byOption("message_size_limit", o.MaxMessageSize, errWillTooLarge)
	case w.QoS > byte(who.ns.MaxQoS):
		return byOption("max_qos", who.ns.MaxQoS, errWillQoS) // [MQTT-3.2.2-12]
	case w.Retain && o.RefuseRetained:
		return byOption("retain_available", false, errWillRetain) // [MQTT-3.2.2-13]
	case tooLong(who.ns, w.Topic):
		return errMountedTooLong
	}
	if _, _, err := o.delays.Split([]byte(who.ns.MountPoint + w.Topic)); err != nil {
		return WithReason(fmt.Errorf("will: %w", err), err.Error())
	}
	return nil
}

// authorizeWill decides about the topic of a will. An error refuses the client. A bridge that may
// not publish its state gets none, and is accepted without its will.
func (who *identity) authorizeWill(e *environment, a Access) (isAllowed bool, _ error) {
	o := e.options.Load()
	switch {
	case who.forges(a.Topic) && systopic.IsBridgeState(who.unmount(a.Topic)):
		return false, nil
	case Reserved(a.Topic) || IsControl(a.Topic) || who.forges(a.Topic) ||
		who.isOnlyForReading(o, a.Topic):
		return false, errWillReserved
	case e.counters.judged(a.Action, o.may(&a)):
		return true, nil
	case systopic.IsBridgeState(a.Topic):
		return false, nil
	}
	return false, o.denial(a)
}

// keep returns a copy of an accepted will in the form in which it is stored.
func (ws *willPublisher) keep(of *Client, w *mqtt.Will) *will {
	p := &w.Properties
	m := &store.Message{
		Topic: w.Topic, Payload: append([]byte(nil), w.Payload...),
		Properties: p.AppendForwarded(nil),
		ClientID:   of.ID, Username: of.Username, Listener: ws.options.Load().storedListener(of),
		QoS: w.QoS, Retain: w.Retain,
	}
	// The address is kept only if a quota by address will count the retained message.
	if ip := of.IP(); w.Retain && ip.IsValid() &&
		ws.ledger.KindsFor(w.Topic).Has(ledger.ByAddress) {
		m.Address = new(ip)
	}
	return &will{client: of, Will: store.Will{
		Message: m, Delay: p.WillDelay, Expiry: p.MessageExpiry,
		HasExpiry: p.Has(mqtt.PropMessageExpiry),
	}}
}

// storedWill returns the will of a client that this broker has not seen.
func storedWill(w *store.Will) *will {
	c := partialClient(w.Message)
	c.HasWill = true
	return &will{client: c, Will: *w}
}

// willPublisher asks the hooks about wills whose connections have ended, and routes them.
type willPublisher struct {
	*environment
	router   *messageRouter
	capacity *capacity
	quotas   *quotas
	retained *partition.Index
}

// publishWill publishes a will [MQTT-3.1.2-8]. w may be nil. publishWill does not wait: if an
// Interceptor may have to wait, a goroutine publishes the will. [MQTT-3.1.2-14, -15, -16, -17]
//
// sub is the session of the client. If it is stored, the transaction with the will also says that
// the will is no longer pending. So it is published exactly once, even if the broker ends.
func (ws *willPublisher) publishWill(w *will, sub *subscriber) {
	if w == nil {
		return
	}
	ref := sub.Ref()
	arrived := ws.mode.beginWill(w.client.ID)
	// clearedIn is the term in which an earlier transaction has cleared the will, or nil.
	publish := func(bt *batch, clearedIn *ownership.Term) {
		bt.author = author{sub.key, w.connection()}
		switch m := ws.acceptWill(w); {
		case m == nil:
		// In a cluster such a will goes through the outbox of a stored session's shard.
		case m.QoS > 0 || ws.mode.inCluster():
			ws.routeWill(bt, w.client, sub, m, ref)
			if clearedIn != nil {
				bt.finishWillIn(clearedIn, m)
			}
		default:
			ws.routeWill(bt, w.client, sub, m, 0)
		}
		bt.deleteWillRecord(w)
		if arrived != nil {
			bt.afterOutbox(ws.mode.termOf(sub), arrived)
		}
		bt.finish(nil)
	}
	bt := ws.newBatch()
	if ref != 0 {
		bt.stage().ClearWill(ref)
	}
	if ws.mayBlockOn(w) {
		// the session may have another will when this one is published, so it is cleared now
		bt.finish(nil)
		clearedIn := ws.mode.termOf(sub)
		ws.wg.Go(func() { publish(ws.newBatch(), clearedIn) })
		return
	}
	publish(bt, nil)
}

// finishWillIn ties a will that the batch has routed to the term in which it was cleared. After
// that term, the next owner may have published it, or may not have it any more. So it is counted as
// dropped, and not published.
func (bt *batch) finishWillIn(t *ownership.Term, m *store.Message) {
	env, cm := bt.env, bt.commit
	if cm == nil { // nobody has subscribed
		return
	}
	cm.term = t
	cm.then = func(err error) {
		if err != nil {
			env.lose(env.sessionOf(m), DropStoreFull, m.Topic)
		}
	}
}

// mayBlockOn reports whether a hook may wait when it is asked about a will.
func (ws *willPublisher) mayBlockOn(w *will) bool {
	m, o := w.Message, ws.options.Load()
	return o.mayBlock(o.delays.Target([]byte(m.Topic)), len(m.Payload)+len(m.Properties)) ||
		ws.quotaMayWait(w) || w.outlivesTenant(o)
}

// outlivesTenant reports whether the Tenant of the will's client may be out of date.
func (w *will) outlivesTenant(o *Options) bool {
	c := w.client
	return c.Tenant != nil && (c.Partial || w.Delay > 0) && o.HoldTenant != nil
}

// acceptWill asks the hooks about a will, which may be nil. It returns the message that must be
// routed, or nil.
func (ws *willPublisher) acceptWill(w *will) *store.Message {
	if w == nil {
		return nil
	}
	bt := ws.newBatch()
	defer bt.finish(nil)
	defer ws.containPanic(w.client)
	m := *w.Message
	m.Accepted = 0 // In a cluster it has held the number of the will's connection, not a date.
	a := Access{
		Client: w.client, Action: ActionWill, Topic: bt.o.delays.Target([]byte(m.Topic)),
		QoS: m.QoS, Retain: m.Retain, Size: len(m.Payload),
	}
	if w.outlivesTenant(bt.o) {
		if t, release := bt.o.HoldTenant(ws.ctx, w.client.Tenant.Name); t != nil {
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
		ws.lose(w.client.tenantKey(), DropUnauthorized, m.Topic)
		return nil
	}
	if w.HasExpiry { // [MQTT-3.1.3.2] the interval counts from the publication
		m.Expires = bt.date + 1000*int64(w.Expiry)
	}
	taken, err := bt.accept(Source{Client: w.client, Origin: store.OriginWill}, m)
	if taken || err != nil {
		return nil // a refusal is counted already, and the client has gone
	}
	ws.quotas.limitWill(bt, w.client)
	return bt.kept()
}

// routeWill routes what acceptWill has returned. Nobody would send it again, so a full mailbox gets
// it, too. c and from may be nil. from and outbox are as in message. The caller may set bt.author.
func (ws *willPublisher) routeWill(
	bt *batch, c *Client, from *subscriber, m *store.Message, outbox store.Ref,
) {
	m.Origin = store.OriginWill
	if c == nil {
		c = storedWill(&store.Will{Message: m}).client
	}
	defer ws.containPanic(c)
	defer func() { bt.author = author{} }()
	bt.loadStored(m)
	bt.message.outbox, bt.message.publisher, bt.message.from = outbox, c, from
	// While the store is stalled, only a limited amount may wait for it. Beyond that, only
	// connected clients get the will.
	bt.message.unstored = !ws.capacity.mayDefer(bt)
	ws.router.publish(bt)
}

// quotaMayWait reports whether the quota for a retained will may have to wait: for the limits of a
// tenant whose client is gone, or for the broker that has the topic's retained message.
func (ws *willPublisher) quotaMayWait(w *will) bool {
	m := w.Message
	return m.Retain && ws.options.Load().Limiter != nil && ws.ledger.KindsFor(m.Topic) != 0 &&
		(w.client.Partial && w.client.Tenant != nil || ws.retained.Lacks(m.Topic))
}
