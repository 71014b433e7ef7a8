// Package link has what a bridge remembers about another broker: the messages that are not accepted
// yet (Flights), its rate (Pace), which retained messages that broker may lack (Record), and which
// of its messages only answer a SUBSCRIBE (Answers).
//
// It does no I/O. A Record has a lock of its own, and the connection guards the other values.
package link

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/lib/backoff"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

const (
	// firstPause and longestPause limit the wait before a refused message is sent again.
	firstPause, longestPause = 50 * time.Millisecond, 5 * time.Second
	// carefulTime is how long messages leave one at a time after a refusal.
	carefulTime = 30 * time.Second
	// unclearRefusalTime is how long a message is repeated if the refusal does not say why.
	// repeatedRefusalTime is for the next ones with that code, if others are accepted in between.
	unclearRefusalTime, repeatedRefusalTime = time.Minute, 10 * time.Second
	// lateTime is how long a message may wait for its answer before a PINGREQ follows each second.
	lateTime = 2 * time.Second
	// An answer is missing, and not just behind other packets, if so many later PINGREQs are
	// answered. Then the message is sent again, or the connection ends.
	repeatAfter, reconnectAfter = 5, 10
	// stuckTime is after how long a message is named as the obstacle, also if all is silent.
	stuckTime = 10 * time.Second
)

// OversizeReason is the reason string with which a Unio broker refuses a payload above its limit.
const OversizeReason = "payload too large"

// UnretainedReason begins the reason string with which a Unio broker refuses a message for a limit
// of retained messages.
const UnretainedReason = "it cannot be retained: "

var errNoAck = errors.New("the remote broker does not acknowledge a message")

// A Flight is a message at QoS 1 or 2 that the other broker has not accepted yet.
type Flight struct {
	store.Delivery
	pongs   int   // So many PINGREQs had been sent when the message was sent last.
	isDue   bool  // It must be sent again.
	trouble error // This is why it had to be sent again: a reason code, errNoAck, or nil.
}

func (f *Flight) String() string {
	return fmt.Sprintf("the message on %q with %d bytes", f.Message.Topic, len(f.Message.Payload))
}

// HadTrouble reports whether the other broker has refused the message, or has not answered it.
func (f *Flight) HadTrouble() bool { return f.trouble != nil }

// WasRefused reports whether the last trouble of the message was a refusal.
func (f *Flight) WasRefused() bool { return f.trouble != nil && !errors.Is(f.trouble, errNoAck) }

// Flights are the messages that wait for the other broker's answer, in the order of the queue.
//
// A message that it refuses for now, or does not answer, stays in flight: it keeps its packet id,
// and its place in the store. No new message at QoS 1 or 2 leaves until all such messages were sent
// again and accepted, the oldest first. After that messages leave one at a time for a while,
// unless the other broker lets none overtake one that it has refused. See ADR 81.
type Flights struct {
	// KeepsOrder says that the other broker refuses all messages that follow a refused one.
	KeepsOrder bool

	all        []Flight
	firstSince time.Time // This is since when all[0] is the oldest one.
	due        int       // So many of them must be sent again.

	retries      int // The oldest message has been refused so often.
	retryAt      time.Time
	ended        int       // With KeepsOrder, so many messages have ended since the last refusal.
	carefulUntil time.Time // Until then only one message is in flight.
	// unclearCode is a code without a clear meaning for which a message was given up. hasAccepted
	// says whether the other broker has accepted a message since then.
	unclearCode mqtt.ReasonCode
	hasAccepted bool

	pings int // So many PINGREQs have no answer.
	pongs int // So many PINGRESPs have arrived.
}

// All returns the messages, the oldest first. They are valid until the next change.
func (fs *Flights) All() []Flight { return fs.all }

// Find returns the message with a packet id, or nil. It is valid until the next change.
func (fs *Flights) Find(packetID uint16) *Flight {
	if i := fs.indexOf(packetID); i >= 0 {
		return &fs.all[i]
	}
	return nil
}

func (fs *Flights) indexOf(packetID uint16) int {
	return slices.IndexFunc(fs.all, func(f Flight) bool { return f.PacketID == packetID })
}

// HasDue reports whether a message must be sent again.
func (fs *Flights) HasDue() bool { return fs.due > 0 }

// Add notes a message that has been sent for the first time. d must have its Message.
func (fs *Flights) Add(d store.Delivery, now time.Time) {
	if len(fs.all) == 0 {
		fs.firstSince = now
	}
	fs.all = append(fs.all, Flight{Delivery: d, pongs: fs.pongs + fs.pings})
}

// BeCareful lets only one message be in flight for a while.
func (fs *Flights) BeCareful(now time.Time) { fs.carefulUntil = now.Add(carefulTime) }

// HoldsBack reports whether a new message at QoS 1 or 2 must wait: behind one that must be sent
// again, or while only one may be in flight.
func (fs *Flights) HoldsBack(now time.Time) bool {
	return len(fs.all) > 0 && (fs.due > 0 || now.Before(fs.carefulUntil))
}

// Keeps handles an acknowledgement. It reports whether the message stays in flight, because the
// other broker may accept it later.
func (fs *Flights) Keeps(a *mqtt.Ack, now time.Time) bool {
	i := fs.indexOf(a.PacketID)
	// The session judges a PUBCOMP, an unknown packet id and an answer of the wrong kind.
	if i < 0 || a.Kind == mqtt.PUBCOMP || (a.Kind == mqtt.PUBACK) != (fs.all[i].QoS == 1) {
		return false
	}
	var refusedFor time.Duration
	if i == 0 {
		refusedFor = now.Sub(fs.firstSince)
	}
	if !a.Reason.Failed() || fs.isFinal(a, refusedFor) {
		fs.hasAccepted = !a.Reason.Failed()
		if fs.KeepsOrder && fs.due > 0 {
			fs.ended++
		}
		fs.remove(i, now)
		return false
	}
	fs.postpone(&fs.all[i], a.Reason, now)
	if i == 0 {
		fs.retryAt = now.Add(backoff.Delay(firstPause, longestPause, fs.retries))
		fs.retries++
	}
	return true
}

// IsFinalRefusal reports whether a refusal is about the message itself, so that waiting does not
// help. reason is its reason string.
func IsFinalRefusal(code mqtt.ReasonCode, reason string) bool {
	switch code {
	case mqtt.QuotaExceeded:
		return reason == OversizeReason || strings.HasPrefix(reason, UnretainedReason)
	case mqtt.PacketIdentifierInUse, mqtt.MessageRateTooHigh, mqtt.ServerBusy,
		mqtt.ServerUnavailable, mqtt.UnspecifiedError, mqtt.ImplementationSpecificError:
		return false
	default:
		return true
	}
}

// isFinal is IsFinalRefusal, and also true for a refusal without a clear cause that has lasted.
func (fs *Flights) isFinal(a *mqtt.Ack, refusedFor time.Duration) bool {
	if a.Reason != mqtt.UnspecifiedError && a.Reason != mqtt.ImplementationSpecificError {
		return IsFinalRefusal(a.Reason, string(a.Properties.ReasonString))
	}
	if refusedFor >= unclearRefusalTime {
		fs.unclearCode = a.Reason
		return true
	}
	return refusedFor >= repeatedRefusalTime && fs.unclearCode == a.Reason && fs.hasAccepted
}

func (fs *Flights) remove(i int, now time.Time) {
	if fs.all[i].isDue {
		fs.due--
	}
	if i == 0 {
		fs.firstSince, fs.retries = now, 0
	}
	if i == 0 && len(fs.all) > 1 { // The usual case does not move the others.
		fs.all[0] = Flight{}
		fs.all = fs.all[1:]
	} else {
		fs.all = slices.Delete(fs.all, i, i+1)
	}
}

// postpone notes that a message must be sent again.
func (fs *Flights) postpone(f *Flight, trouble error, now time.Time) {
	if !f.isDue {
		fs.due++
	}
	f.isDue, f.trouble, fs.ended = true, trouble, 0
	if !fs.KeepsOrder {
		fs.BeCareful(now)
	}
}

// NextRetry returns the oldest message that is due, and the time from which it may be sent again.
// It returns nil if none is due, or while another one still waits for its answer. With KeepsOrder,
// one more may wait for each that has ended, so their number doubles in each round trip.
func (fs *Flights) NextRetry() (f *Flight, at time.Time) {
	if fs.due == 0 || len(fs.all)-fs.due > fs.ended {
		return nil, time.Time{}
	}
	return &fs.all[fs.oldestDue()], fs.retryAt
}

func (fs *Flights) oldestDue() int {
	return slices.IndexFunc(fs.all, func(f Flight) bool { return f.isDue })
}

// Retried notes that the message of NextRetry has been sent again.
func (fs *Flights) Retried() {
	f := &fs.all[fs.oldestDue()]
	f.isDue, f.pongs = false, fs.pongs+fs.pings
	fs.due--
}

// GiveUp removes the message of NextRetry.
func (fs *Flights) GiveUp(now time.Time) { fs.remove(fs.oldestDue(), now) }

// Pinged notes a PINGREQ.
func (fs *Flights) Pinged() { fs.pings++ }

// Ponged notes a PINGRESP. One without a PINGREQ does not count.
func (fs *Flights) Ponged() {
	if fs.pings > 0 {
		fs.pings--
		fs.pongs++
	}
}

// AwaitsPong reports whether a PINGREQ has no answer yet.
func (fs *Flights) AwaitsPong() bool { return fs.pings > 0 }

// IsOvertakenByPong reports whether a PINGREQ has been answered before an older message.
func (fs *Flights) IsOvertakenByPong() bool { return len(fs.all) > 0 && fs.pongs > fs.all[0].pongs }

// HasMissedFirstAnswers reports whether so many PINGREQs are answered that the answers to the first
// packets of the connection would have come.
func (fs *Flights) HasMissedFirstAnswers() bool { return fs.pongs >= reconnectAfter }

// AwaitsLateAnswer reports whether an answer is late, so that PINGREQs must show if it is missing.
func (fs *Flights) AwaitsLateAnswer(now time.Time) bool {
	return fs.isLate(now) && fs.due < len(fs.all)
}

func (fs *Flights) isLate(now time.Time) bool {
	return len(fs.all) > 0 && now.Sub(fs.firstSince) >= lateTime
}

// FindMissing finds the messages whose answers will not come, and makes them due. It counts
// PINGRESPs and not seconds, because on a slow line an answer may be behind much else. MQTT 5.0
// repeats a message only on a new connection [MQTT-4.4.0-1], so there the error must end this one.
func (fs *Flights) FindMissing(version mqtt.Version, now time.Time) error {
	for i := range fs.all {
		switch f := &fs.all[i]; {
		case f.isDue:
		case version < mqtt.V5 && fs.pongs-f.pongs >= repeatAfter:
			fs.postpone(f, errNoAck, now)
		case fs.pongs-f.pongs >= reconnectAfter:
			fs.postpone(f, errNoAck, now)
			return fmt.Errorf("the remote broker does not acknowledge %v", f)
		}
	}
	return nil
}

// Obstacle returns why no message reaches the other broker, or nil.
func (fs *Flights) Obstacle(now time.Time) error {
	if !fs.isLate(now) {
		return nil
	}
	switch f := &fs.all[0]; {
	case f.WasRefused():
		return fmt.Errorf("the remote broker rejected %v: %w", f, f.trouble)
	case f.HadTrouble() || now.Sub(fs.firstSince) >= stuckTime:
		return fmt.Errorf("the remote broker does not acknowledge %v", f)
	default:
		return nil
	}
}
