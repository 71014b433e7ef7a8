package broker

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/lib/backoff"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A message that the other broker refuses for now, or does not answer, stays in flight: it keeps
// its packet id, and its place in the store. No new message at QoS 1 or 2 leaves until all such
// messages were sent again and accepted, the oldest first. After that the Link sends one message at
// a time for a while, because only then can no message overtake one that is refused. See ADR 81.

const (
	// firstPause and longestPause limit the wait before a refused message is sent again.
	firstPause, longestPause = 50 * time.Millisecond, 5 * time.Second
	// carefulTime is how long messages leave one at a time after a refusal.
	carefulTime = 30 * time.Second
	// unclearRefusalTime is how long a message is repeated if the refusal does not say why.
	// repeatedRefusalTime is for the next ones with that code, if others are accepted in between.
	unclearRefusalTime, repeatedRefusalTime = time.Minute, 10 * time.Second
	// lateTime is how long a message may wait for its answer before the Link looks into it.
	lateTime = 2 * time.Second
	// The Link then sends a PINGREQ each second. An answer is missing, and not just behind other
	// packets, if so many later PINGREQs are answered. Then it sends again, or connects again.
	repeatAfter, reconnectAfter = 5, 10
	// stuckTime is after how long a message is named as the obstacle, also if all is silent.
	stuckTime = 10 * time.Second
	// suspectAfter is how many connections in a row must end at a message until it is named.
	suspectAfter = 3
)

var errNoAck = errors.New("the remote broker does not acknowledge a message")

// flight is a message at QoS 1 or 2 that the other broker has not accepted yet.
type flight struct {
	store.Delivery
	pongs   int   // sending.pongs when it was sent last
	due     bool  // it must be sent again
	trouble error // why it had to be sent again: a reason code, or errNoAck; nil: it had not
}

func (f *flight) String() string {
	return fmt.Sprintf("the message on %q with %d bytes", f.Message.Topic, len(f.Message.Payload))
}

// sending is the state of the messages to another broker. The lock of the connection guards it.
type sending struct {
	ready     bool   // the requests for subscriptions have left, so messages may follow
	announced uint16 // packet id of Announce while it is in flight

	flights []flight  // in the order of the queue
	first   time.Time // since when flights[0] is the first one
	due     int       // how many of them must be sent again
	earlier int       // messages of earlier connections without an answer, which are not in flights

	retries int // The oldest message has been refused so often.
	retryAt time.Time
	careful time.Time // until then only one message is in flight
	// a code without a clear meaning for which a message was given up, and whether the other broker
	// has accepted a message since then
	unclearCode mqtt.ReasonCode
	accepted    bool

	paceAt      time.Time   // when the next message is due at the rate of MaxRate
	retry, pace *time.Timer // make linkConn.attend call pump

	pings, pongs int // PINGREQs without an answer, and PINGRESPs
}

// holds reports whether a new message must wait: behind one that must be sent again, while only one
// may be in flight after a refusal, at MaxInflightQoS2, or for MaxRate.
func (pe *peer) holds(bt *batch, qos byte) bool {
	if qos > 0 && len(pe.flights) > 0 && (pe.due > 0 || bt.now.Before(pe.careful)) {
		return true
	}
	// A message could follow a PUBREL at once. But Mosquitto's PUBREC would then wait behind its
	// PUBCOMP for a delayed ACK of TCP (Nagle's algorithm), which takes longer.
	if qos > 0 && pe.MaxInflightQoS2 > 0 && pe.session.InFlightQoS2() >= pe.MaxInflightQoS2 {
		return true
	}
	return pe.tooFast()
}

// spacing returns the time between two messages at MaxRate, and how much earlier a message may
// leave, to make up for timers that are late. No second has more than MaxRate messages.
func (pe *peer) spacing() (interval, early time.Duration) {
	burst := pe.MaxRate / 25
	interval = time.Second / time.Duration(pe.MaxRate-burst)
	return interval, time.Duration(burst) * interval
}

// tooFast reports whether one more message would exceed MaxRate. If so, it sets the timer that
// resumes the sending.
func (pe *peer) tooFast() bool {
	if pe.MaxRate <= 0 {
		return false
	}
	_, early := pe.spacing()
	wait := time.Until(pe.paceAt.Add(-early))
	if wait > 0 {
		pe.pace.Reset(wait)
	}
	return wait > 0
}

// count counts a PUBLISH for MaxRate.
func (pe *peer) count() {
	if pe.MaxRate > 0 {
		if now := time.Now(); pe.paceAt.Before(now) {
			pe.paceAt = now
		}
		interval, _ := pe.spacing()
		pe.paceAt = pe.paceAt.Add(interval)
	}
}

// left is called for each message that leaves for the first time on this connection. The message
// of d is d.Message or, if that is nil, bt.message.
func (pe *peer) left(bt *batch, d *store.Delivery, size int) {
	pe.count()
	pe.link.mailbox.forgetDropped(bt, d)
	if pe.Sent != nil {
		pe.Sent(size)
	}
	if d.QoS == 0 {
		return
	}
	f := flight{Delivery: *d, pongs: pe.pongs}
	if f.Message == nil {
		f.Message = bt.kept()
	}
	if len(pe.flights) == 0 {
		pe.first = bt.now
	}
	pe.flights = append(pe.flights, f)
	pe.noteUnanswered()
}

// land removes flight i.
func (pe *peer) land(i int, now time.Time) {
	if pe.flights[i].due {
		pe.due--
	}
	if i == 0 {
		pe.first, pe.retries = now, 0
	}
	if i == 0 && len(pe.flights) > 1 { // without moving the others
		pe.flights[0] = flight{}
		pe.flights = pe.flights[1:]
	} else {
		pe.flights = slices.Delete(pe.flights, i, i+1)
	}
	pe.noteUnanswered()
}

func (pe *peer) noteUnanswered() { pe.link.unanswered.Store(int64(pe.earlier + len(pe.flights))) }

// postpone notes that a message must be sent again.
func (pe *peer) postpone(f *flight, trouble error, now time.Time) {
	if !f.due {
		pe.due++
	}
	f.due, f.trouble, pe.careful = true, trouble, now.Add(carefulTime)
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

// keeps handles an acknowledgement. It reports whether the message stays in flight, because the
// other broker may accept it later.
func (pe *peer) keeps(a *mqtt.Ack, now time.Time) bool {
	i := slices.IndexFunc(pe.flights, func(f flight) bool { return f.PacketID == a.PacketID })
	// The session judges a PUBCOMP, an unknown packet id and an answer of the wrong kind.
	if i < 0 || a.Kind == mqtt.PUBCOMP || (a.Kind == mqtt.PUBACK) != (pe.flights[i].QoS == 1) {
		return false
	}
	var refused time.Duration
	if i == 0 {
		refused = now.Sub(pe.first)
	}
	if !a.Reason.Failed() || pe.isFinal(a, refused) {
		pe.accepted = !a.Reason.Failed()
		pe.land(i, now)
		return false
	}
	pe.postpone(&pe.flights[i], a.Reason, now)
	if i == 0 {
		pe.retryAt = now.Add(backoff.Delay(firstPause, longestPause, pe.retries))
		pe.retries++
	}
	return true
}

// isFinal reports whether a refusal is about the message itself, so that waiting does not help.
// refused is for how long the message has been refused.
func (pe *peer) isFinal(a *mqtt.Ack, refused time.Duration) bool {
	switch a.Reason {
	case mqtt.QuotaExceeded:
		// A Unio broker refuses a payload above its limit with this reason string.
		return string(a.Properties.ReasonString) == DropOversize.String()
	case mqtt.PacketIdentifierInUse, mqtt.MessageRateTooHigh, mqtt.ServerBusy,
		mqtt.ServerUnavailable:
		return false
	case mqtt.UnspecifiedError, mqtt.ImplementationSpecificError:
		if refused >= unclearRefusalTime {
			pe.unclearCode = a.Reason
			return true
		}
		return refused >= repeatedRefusalTime && pe.unclearCode == a.Reason && pe.accepted
	default:
		return true
	}
}

// repeat sends the oldest message again that is due, when no other one waits for its answer. The
// caller holds the lock of c.
func (c linkConn) repeat(bt *batch) {
	pe := c.peer
	for pe.due > 0 && pe.due == len(pe.flights) {
		if wait := time.Until(pe.retryAt); wait > 0 {
			pe.retry.Reset(wait)
			return
		}
		f := &pe.flights[0]
		refused := !errors.Is(f.trouble, errNoAck)
		if refused && c.b.calendar.HasExpired(f.Message, bt.date) {
			c.abandon(bt, f)
			pe.land(0, bt.now)
			continue
		}
		if pe.tooFast() {
			return
		}
		bt.scratch = append(bt.scratch[:0], f.Message.Topic...)
		p := bt.prepareKept(&f.Delivery)
		p.Dup = !refused // [MQTT-4.3.2-5, MQTT-4.3.3-9] after a refusal it is a new message
		c.addressPublish(p, &f.Delivery)
		bt.publishTo(c.conn, p)
		pe.count()
		f.due, f.pongs = false, pe.pongs
		pe.due--
		if pe.Retried != nil {
			pe.Retried()
		}
	}
}

// abandon drops a refused message that has expired. The caller holds the lock of c.
func (c linkConn) abandon(bt *batch, f *flight) {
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
	c.b.drop(c.sub, DropExpired, f.Message.Topic, f.Message.ClientID)
}

// findMissing finds the messages whose answers will not come. The error ends the connection.
func (pe *peer) findMissing(now time.Time) error {
	for i := range pe.flights {
		switch f := &pe.flights[i]; {
		// Only before 5.0 may a message be repeated on the same connection.
		case f.due:
		case pe.Connect.Version < mqtt.V5 && pe.pongs-f.pongs >= repeatAfter:
			pe.postpone(f, errNoAck, now)
		case pe.pongs-f.pongs >= reconnectAfter: // [MQTT-4.4.0-1] 5.0 repeats only then
			pe.postpone(f, errNoAck, now)
			return fmt.Errorf("the remote broker does not acknowledge %v", f)
		}
	}
	return nil
}

// late reports whether the oldest message has been in flight for long.
func (pe *peer) late(now time.Time) bool {
	return len(pe.flights) > 0 && now.Sub(pe.first) >= lateTime
}

// obstacle returns why no message reaches the other broker, or nil.
func (pe *peer) obstacle(now time.Time) error {
	if !pe.late(now) {
		return nil
	}
	switch f := &pe.flights[0]; {
	case f.trouble == nil && now.Sub(pe.first) < stuckTime:
		return nil
	case f.trouble == nil || errors.Is(f.trouble, errNoAck):
		return fmt.Errorf("the remote broker does not acknowledge %v", f)
	default:
		return fmt.Errorf("the remote broker rejected %v: %w", f, f.trouble)
	}
}

// review is called after an accepted connection has ended. It counts what is lost with it, tells
// the next connection what it must know, and returns the cause of the end.
func (c linkConn) review() error {
	c.Lock()
	defer c.Unlock()
	pe, l := c.peer, c.peer.link
	for d := c.sess.Front(); d != nil; d = c.sess.Front() {
		c.b.drop(c.sub, DropQueueFull, d.Message.Topic, d.Message.ClientID)
		c.sess.Pop()
	}
	// Without a store, the next connection cannot repeat the messages in flight.
	if c.sub.Ref() == 0 {
		for i := range pe.flights {
			if f := &pe.flights[i]; f.trouble != nil {
				c.b.drop(c.sub, DropRefused, f.Message.Topic, f.Message.ClientID)
			}
		}
		l.unanswered.Store(0)
		return c.cause
	}
	if len(pe.flights) == 0 {
		l.careful.Store(false)
		return c.cause
	}
	f := &pe.flights[0]
	// A message at which several connections end without an answer may be the cause. It is then
	// sent alone, and at last named in the error.
	if l.suspect.Swap(f.Ordinal) != f.Ordinal || f.trouble != nil {
		l.ends.Store(0)
	}
	ends := l.ends.Add(1)
	l.careful.Store(pe.due > 0 || f.trouble != nil || ends >= suspectAfter-1)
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
