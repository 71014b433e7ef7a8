package broker

import (
	"fmt"
	"time"

	"github.com/uniomq/unio/broker/internal/link"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// suspectAfter is how many connections in a row must end at a message until it is named.
const suspectAfter = 3

// sending is the state of the messages to another broker. The lock of the connection guards it.
type sending struct {
	ready     bool   // the requests for subscriptions have left, so messages may follow
	announced uint16 // packet id of Announce while it is in flight

	flights link.Flights
	earlier int // messages of earlier connections without an answer, which are not in flights
	pace    link.Pace
	// These timers make linkConn.attend send what has waited.
	retryTimer, paceTimer *time.Timer
}

// holds reports whether a new message must wait: behind one that must be sent again, while only one
// may be in flight after a refusal, at MaxInflightQoS2, or for MaxRate.
func (pe *peer) holds(bt *batch, qos byte) bool {
	if qos > 0 && pe.flights.HoldsBack(bt.now) {
		return true
	}
	// A message could follow a PUBREL at once. But Mosquitto's PUBREC would then wait behind its
	// PUBCOMP for a delayed ACK of TCP (Nagle's algorithm), which takes longer.
	if qos > 0 && pe.MaxInflightQoS2 > 0 && pe.session.InFlightQoS2() >= pe.MaxInflightQoS2 {
		return true
	}
	return pe.tooFast()
}

// tooFast reports whether one more message would exceed MaxRate. If so, it sets the timer that
// resumes the sending.
func (pe *peer) tooFast() bool {
	wait := pe.pace.Wait()
	if wait > 0 {
		pe.paceTimer.Reset(wait)
	}
	return wait > 0
}

// left is called for each message that leaves for the first time on this connection. The message
// of d is d.Message or, if that is nil, bt.message.
func (pe *peer) left(bt *batch, d *store.Delivery, size int) {
	pe.pace.Count()
	if pe.Sent != nil {
		pe.Sent(size)
	}
	sent := *d
	if sent.Message == nil && (d.QoS > 0 || bt.message.retain) {
		sent.Message = bt.kept()
	}
	if sent.Message != nil && sent.Message.Retain {
		pe.noteLeftChange(bt, &sent)
	}
	if d.QoS == 0 {
		return
	}
	pe.flights.Add(sent, bt.now)
	pe.noteUnanswered()
}

func (pe *peer) noteUnanswered() {
	pe.link.unanswered.Store(int64(pe.earlier + len(pe.flights.All())))
}

// excuses reports whether a is a refusal with a reason code that PUBACK and PUBREC must not have,
// and then completes a. Mosquitto sends 0x95 for a payload above its message_size_limit.
func (pe *peer) excuses(a *mqtt.Ack, frame []byte) bool {
	const code = 4 // the position in a packet whose length takes one byte
	if pe.Connect.Version < mqtt.V5 || len(frame) <= code || frame[1] >= 0x80 ||
		mqtt.Type(frame[0]>>4) == mqtt.PUBCOMP || !mqtt.ReasonCode(frame[code]).Failed() {
		return false
	}
	err := a.Decode(mqtt.V5, []byte{frame[0], 2, frame[2], frame[3]})
	a.Reason = mqtt.ReasonCode(frame[code])
	return err == nil
}

// repeat sends the messages again that are due, the oldest first. The caller holds the lock of c.
func (c linkConn) repeat(bt *batch) {
	pe := c.peer
	for {
		f, at := pe.flights.NextRetry()
		if f == nil {
			return
		}
		if wait := time.Until(at); wait > 0 {
			pe.retryTimer.Reset(wait)
			return
		}
		hasExpired := c.b.calendar.HasExpired(f.Message, bt.date)
		isObsolete := link.IsCopy(f.Message) && !pe.link.mailbox.record.NeedsCopy(f.Message)
		if f.WasRefused() && (hasExpired || isObsolete) {
			if !isObsolete {
				c.b.drop(c.sub, DropExpired, f.Message.Topic, f.Message.ClientID)
			}
			c.abandon(bt, f)
			pe.flights.GiveUp(bt.now)
			pe.noteUnanswered()
			continue
		}
		if pe.tooFast() {
			return
		}
		bt.scratch = append(bt.scratch[:0], f.Message.Topic...)
		p := bt.prepareKept(&f.Delivery)
		p.Dup = !f.WasRefused() // [MQTT-4.3.2-5, MQTT-4.3.3-9] after a refusal it is a new message
		c.addressPublish(p, &f.Delivery)
		bt.publishTo(c.conn, p)
		pe.pace.Count()
		pe.flights.Retried()
		if pe.Retried != nil {
			pe.Retried()
		}
	}
}

// abandon settles a refused message without a retry. The caller holds the lock of c.
func (c linkConn) abandon(bt *batch, f *link.Flight) {
	a := mqtt.Ack{Kind: mqtt.PUBACK, PacketID: f.PacketID, Reason: mqtt.UnspecifiedError}
	if f.QoS == 2 {
		a.Kind = mqtt.PUBREC
	}
	if out, _ := c.sess.Acknowledge(&a); out.Done {
		bt.count(inFlight, -1)
	}
	if ref := c.sub.Ref(); ref != 0 {
		bt.stage().Settle(ref, f.Ordinal)
	}
}

// review is called after an accepted connection has ended. It counts what is lost with it, tells
// the next connection what it must know, and returns the cause of the end.
func (c linkConn) review() error {
	c.Lock()
	defer c.Unlock()
	l, flights := c.peer.link, c.peer.flights.All()
	c.noteAnswered()
	l.mailbox.record.Disconnected()
	l.skipsAnnounce.Store(c.peer.hasJustRefusedAnnounce)
	for d := c.sess.Front(); d != nil; d = c.sess.Front() {
		c.b.drop(c.sub, DropQueueFull, d.Message.Topic, d.Message.ClientID)
		c.sess.Pop()
	}
	// Without a store, the next connection cannot repeat the messages in flight.
	if c.sub.Ref() == 0 {
		for _, f := range flights {
			if f.HadTrouble() {
				c.b.drop(c.sub, DropRefused, f.Message.Topic, f.Message.ClientID)
			}
		}
		l.unanswered.Store(0)
		return c.cause
	}
	if len(flights) == 0 {
		l.careful.Store(false)
		return c.cause
	}
	f := &flights[0]
	// A message at which several connections end without an answer may be the cause. It is then
	// sent alone, and at last named in the error.
	if l.suspect.Swap(f.Ordinal) != f.Ordinal || f.HadTrouble() {
		l.ends.Store(0)
	}
	ends := l.ends.Add(1)
	l.careful.Store(c.peer.flights.HasDue() || f.HadTrouble() || ends >= suspectAfter-1)
	if ends >= suspectAfter {
		return fmt.Errorf("%w, each time after %v", c.cause, f)
	}
	return c.cause
}

// countUnanswered returns how many messages of a stored mailbox were sent, and must be sent again.
// That includes the released ones if the other broker has lost the session.
func (b *Broker) countUnanswered(ref store.Ref, lost bool) (n int) {
	buffer := make([]store.Delivery, 0, 32)
	for last := uint64(0); ; {
		part, _ := b.store.Peek(ref, last, buffer) // the number is only for operators
		for i := range part {
			last = part[i].Ordinal
			switch {
			case part[i].State == store.Queued:
				return n
			case part[i].State == store.Sent || lost:
				n++
			}
		}
		if len(part) < cap(buffer) {
			return n
		}
	}
}
