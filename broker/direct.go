package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/uniomq/unio/broker/internal/router"
	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/internal/lib/limits/queueroom"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// A Direct is a message for one connected client, which needs no subscription. Its topics are those
// that the client sees, without its mount point.
type Direct struct {
	Topic   string
	Payload []byte
	// Properties are as mqtt.Properties.AppendForwarded writes them.
	Properties []byte
	QoS        byte
	// AnswerTopic, if it is set, makes the caller wait for the client's next message to this topic
	// after it was sent the Direct. If both have Correlation Data, that must be equal.
	AnswerTopic string
	// Timeout is how long the caller waits. A message that has not left by then expires.
	Timeout time.Duration
}

// A Receipt says what is known of a [Direct].
type Receipt struct {
	// Sent says that it was added to the connection's output.
	Sent bool
	// Acknowledged says that the client has acknowledged it without an error.
	Acknowledged bool
	// Answer is the client's answer, without the mount point in its topic, or nil.
	Answer *store.Message
}

var (
	// ErrNotConnected says that a client is not connected to this broker. Nothing was sent.
	ErrNotConnected = errors.New("broker: the client is not connected")
	// ErrDenied says that a client does not get a message: its rules or a hook forbid it, or it has
	// answered with a reason code for a failure, which the error then wraps, too.
	ErrDenied = errors.New("the message is denied")
	// ErrUnconfirmed says that the timeout or the connection has ended first. The client may have
	// got the message, or may still get it.
	ErrUnconfirmed = errors.New("broker: the client has not confirmed the message")
)

// maxDirects is how many callers may wait for one connection.
const maxDirects = 64

var (
	errTooManyDirects = fmt.Errorf("%d callers wait for this client already: %w", maxDirects,
		mqtt.QuotaExceeded)
	errNoRoomForDirect = fmt.Errorf("the client's queue or the broker is full: %w",
		mqtt.QuotaExceeded)
	errDirectTooLarge = fmt.Errorf("the client accepts no packet of this size: %w",
		mqtt.PacketTooLarge)
	errDirectDenied = fmt.Errorf("%w: the client may not receive it", ErrDenied)
)

// SendDirect sends a message to the session's client, and to nobody else. It waits for the answer
// if d has an AnswerTopic, and otherwise for the acknowledgement, unless the QoS is 0. The message
// is not retained, and no Interceptor sees it. If the connection ends while it is in flight, a
// stored session sends it again. One that has not left ends with the connection.
//
// The Receipt is valid with each error. Only after [ErrUnconfirmed] may the client still act on the
// message. An error for a limit wraps a mqtt.ReasonCode.
func (s Session) SendDirect(ctx context.Context, d Direct) (Receipt, error) {
	c := s.sub.conn.Load()
	if c == nil || !c.ns.hasClients() {
		return Receipt{}, ErrNotConnected
	}
	if err := d.check(c.ns); err != nil {
		return Receipt{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, d.Timeout)
	defer cancel()
	w := newDirect(&d, c.ns.MountPoint)
	c.sendDirect(w)
	select {
	case <-w.windowOpened:
		c.sendDirect(w)
	case <-w.done:
	case <-ctx.Done():
	}
	select {
	case <-w.done:
	case <-ctx.Done():
	}
	c.Lock()
	defer c.Unlock()
	c.endDirect(w, ErrUnconfirmed)
	if w.isHeld {
		c.b.drop(c.sub, DropExpired, w.message.Topic, "")
	}
	return w.receipt, w.err
}

// check returns why a client of a namespace cannot be sent d, or nil.
func (d *Direct) check(ns *namespace) error {
	for _, name := range []string{d.Topic, ns.MountPoint + d.Topic} {
		if err := topic.ValidName(name); err != nil {
			return fmt.Errorf("%w: %w", err, mqtt.TopicNameInvalid)
		}
	}
	if d.QoS > byte(ns.MaxQoS) {
		return byOption("max_qos", ns.MaxQoS, errQoS)
	}
	return nil
}

// direct is a Direct whose caller waits. The lock of the connection guards it.
type direct struct {
	message     *store.Message
	timeout     time.Duration
	answerTopic string // It has the mount point, and is empty if no answer is expected.
	correlation []byte
	packetID    uint16 // It is 0 unless the message is in flight.

	// isHeld says that the message waits outside the session's queue, because the client's window
	// was full. A stored queue cannot give up a message behind others, so one that has ended there
	// would keep its place for as long as the client hangs.
	// TODO: One that ends behind a queue that is long but moves keeps its place until its turn.
	isHeld bool
	// windowOpened gets a value when the client acknowledges a message while isHeld is set.
	windowOpened chan struct{}

	receipt Receipt
	err     error
	isDone  bool
	done    chan struct{} // It is closed when receipt and err are final.
}

func newDirect(d *Direct, mountPoint string) *direct {
	w := &direct{
		timeout: d.Timeout, windowOpened: make(chan struct{}, 1), done: make(chan struct{}),
	}
	w.message = &store.Message{
		Topic: mountPoint + d.Topic, Payload: d.Payload, Properties: d.Properties, QoS: d.QoS,
		Origin: store.OriginEmbedder,
	}
	if d.AnswerTopic != "" {
		var p mqtt.Properties
		_ = p.DecodeForwarded(d.Properties) // Without valid properties, any answer counts.
		w.answerTopic, w.correlation = mountPoint+d.AnswerTopic, p.CorrelationData
	}
	return w
}

// directGroup is the store.Delivery.Group of a Direct in a stored queue. Releases up to 0.5.0 take
// a group of one byte for a feed without a prefix, and send the message unchanged.
const directGroup = "!"

// awaits reports whether w waits for a delivery to leave. The store may have copied the message.
func (w *direct) awaits(d *store.Delivery) bool {
	m, own := d.Message, w.message
	isCopy := d.Group == directGroup && m.Expires == own.Expires && m.Topic == own.Topic &&
		bytes.Equal(m.Payload, own.Payload) && bytes.Equal(m.Properties, own.Properties)
	return !w.receipt.Sent && !w.isHeld && (m == own || isCopy)
}

// findDirect returns the Direct that waits for a delivery to leave, or nil. The caller holds the
// lock of c.
func (c *conn) findDirect(d *store.Delivery) *direct {
	for _, w := range c.directs() {
		if w.awaits(d) {
			return w
		}
	}
	return nil
}

// isAbandonedDirect reports whether a queued delivery is a Direct that has certainly not left, and
// whose caller does not wait for this connection. The caller holds the lock of c.
func (c *conn) isAbandonedDirect(d *store.Delivery) bool {
	return d.Group == directGroup && !d.Uncertain && c.findDirect(d) == nil
}

// directs returns those whose callers wait, the oldest first. The caller holds the lock of c.
func (c *conn) directs() []*direct {
	if c.waits == nil {
		return nil
	}
	return c.waits.directs
}

// sendDirect begins the delivery of a Direct, or ends it with the reason why it cannot. It is
// called a second time for one that was held.
func (c *conn) sendDirect(w *direct) {
	bt := c.b.newBatch()
	defer bt.finish(nil)
	if w.message.Accepted == 0 {
		w.message.Accepted = bt.date
		if w.message.QoS > 0 { // At QoS 0 it never waits in a queue.
			w.message.Expires = bt.date + w.timeout.Milliseconds()
		}
	}
	bt.loadStored(w.message)
	isStored := w.message.QoS > 0 && c.sub.Ref() != 0
	if c.beginDirect(bt, w, isStored) && isStored {
		c.storeDirect(bt, w)
	}
}

// beginDirect adds w to those that wait, and reports whether its message may go on now. Unless that
// must go through the stored queue, it also sends it, or queues it in memory.
func (c *conn) beginDirect(bt *batch, w *direct, isStored bool) bool {
	c.Lock()
	defer c.Unlock()
	d := store.Delivery{Message: w.message, QoS: w.message.QoS}
	switch {
	case w.isDone:
		return false
	case w.isHeld:
		w.isHeld = false
	default:
		if err := c.refuseDirect(bt, &d); err != nil {
			c.endDirect(w, err)
			return false
		}
		c.withWaits().directs = append(c.directs(), w)
		c.marks.Or(markAwaited)
		w.isHeld = d.QoS > 0 && c.sess.Room() == 0
		if w.isHeld {
			return false
		}
	}
	bt.grown += w.message.Size()
	switch {
	case isStored:
	case d.QoS == 0:
		isSent := c.sendKept(bt, &d)
		c.noteDirectLeft(bt, &d, isSent)
	case queueroom.Exceeds(queueroom.With(c.waitingInMemory(), d.Message.Size()),
		c.memoryBound(bt.o).limit):
		c.endDirect(w, errNoRoomForDirect)
	default:
		c.sess.Push(&d, &c.b.unstoredQueues)
		c.pump(bt)
	}
	return true
}

// refuseDirect returns why c cannot be sent bt.message now, or nil. The caller holds the lock of c.
func (c *conn) refuseDirect(bt *batch, d *store.Delivery) error {
	switch {
	case c.phase != session.Live:
		return ErrNotConnected
	case len(c.directs()) >= maxDirects:
		return errTooManyDirects
	case !c.mayReceiveDirectly(bt, bt.message.topic, len(bt.message.payload), d.QoS):
		c.b.drop(c.sub, DropUnauthorized, d.Message.Topic, "")
		return errDirectDenied
	case !c.fits(bt, d):
		return errDirectTooLarge
	case c.b.memory.IsExhausted() || d.QoS == 0 && c.Load() >= bt.maxBuffered():
		return errNoRoomForDirect
	}
	return nil
}

// storeDirect stages bt.message for the stored queue of c, within the same limits as any other.
func (c *conn) storeDirect(bt *batch, w *direct) {
	end := func(err error) {
		c.Lock()
		defer c.Unlock()
		c.endDirect(w, err)
	}
	to := match{Key: c.sub, Options: w.message.QoS}
	if !c.b.hasCapacity() || c.b.stalled() != nil ||
		c.sub.Receiver().Offer(bt, to, router.Turn{}).Result != router.Delivered {
		end(errNoRoomForDirect)
		return
	}
	cm := bt.commit
	cm.tx.Commands[0].Delivery.Group = directGroup
	cm.term = c.b.mode.termOf(c.sub)
	cm.then = func(err error) {
		if err != nil {
			end(ErrUnconfirmed) // The session's next owner may have the message.
		} else if cm.tx.Commands[0].Dropped {
			end(errNoRoomForDirect)
		}
	}
}

// endDirect gives w its result, unless it has one. The caller holds the lock of c.
func (c *conn) endDirect(w *direct, err error) {
	if w.isDone {
		return
	}
	w.isDone, w.err = true, err
	close(w.done)
	if i := slices.Index(c.directs(), w); i >= 0 {
		c.waits.directs = slices.Delete(c.waits.directs, i, i+1)
	}
	if len(c.directs()) == 0 {
		c.marks.And(^uint32(markAwaited))
	}
}

// endDirects lets all callers go, because the connection has ended. The caller holds the lock of c.
func (c *conn) endDirects() {
	for len(c.directs()) > 0 {
		c.endDirect(c.directs()[0], ErrUnconfirmed)
	}
}

// isAwaited reports whether the caller of a Direct waits for c. It needs no lock.
func (c *conn) isAwaited() bool { return c.marks.Load()&markAwaited != 0 }

// noteDirectLeft is called when a delivery has been sent or dropped, if it may be that of a Direct.
// The caller holds the lock of c.
func (c *conn) noteDirectLeft(bt *batch, d *store.Delivery, isSent bool) {
	w := c.findDirect(d)
	if w == nil {
		return
	}
	w.receipt.Sent = isSent
	switch {
	case !isSent && c.b.calendar.HasExpired(d.Message, bt.date):
		c.endDirect(w, ErrUnconfirmed)
	case !isSent:
		c.endDirect(w, errDirectDenied)
	case d.QoS > 0:
		w.packetID = d.PacketID
	case w.answerTopic == "":
		c.endDirect(w, nil)
	}
}

// noteDirectAck is called for the acknowledgement that completes a delivery. The caller holds the
// lock of c.
func (c *conn) noteDirectAck(a *mqtt.Ack) {
	for _, w := range c.directs() {
		if w.isHeld && len(w.windowOpened) == 0 {
			w.windowOpened <- struct{}{} // It has room, because only this function sends.
		}
	}
	i := slices.IndexFunc(c.directs(), func(w *direct) bool { return w.packetID == a.PacketID })
	if i < 0 {
		return
	}
	w := c.directs()[i]
	w.packetID = 0
	// A PUBREC has accepted the message, whatever its PUBCOMP says.
	if a.Reason.Failed() && a.Kind != mqtt.PUBCOMP {
		c.endDirect(w, fmt.Errorf("%w by the client: %w", ErrDenied, a.Reason))
		return
	}
	w.receipt.Acknowledged = true
	if w.answerTopic == "" {
		c.endDirect(w, nil)
	}
}

// noteDirectAnswer gives a message of the client to the oldest caller whose answer it is, if any.
// The message is routed as usual, too.
func (c *conn) noteDirectAnswer(bt *batch, p *mqtt.Publish) {
	c.Lock()
	defer c.Unlock()
	i := slices.IndexFunc(c.directs(), func(w *direct) bool {
		correlation := p.Properties.CorrelationData
		isCorrelated := !p.Properties.Has(mqtt.PropCorrelationData) || len(w.correlation) == 0 ||
			bytes.Equal(correlation, w.correlation)
		return w.receipt.Sent && w.answerTopic == string(p.Topic) && isCorrelated
	})
	if i < 0 {
		return
	}
	w := c.directs()[i]
	w.receipt.Answer = &store.Message{
		Topic: string(c.unmount(p.Topic)), Payload: bytes.Clone(p.Payload),
		Properties: p.Properties.AppendForwarded(nil), QoS: p.QoS, Retain: p.Retain,
		ClientID: c.client.ID, Username: c.client.Username, Accepted: bt.date,
	}
	c.endDirect(w, nil)
}
