package broker

import (
	"math"
	"slices"

	"github.com/uniomq/unio/broker/internal/link"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A clearing at QoS 0 does not wait behind the stored queue of a Link. If the connection ends, the
// next one may send an older value of the topic from that queue, and no retained message is left
// here to replace it. So the clearing also leaves a copy in the queue, which is sent only if it may
// be needed.
//
// The clearing itself must not wait there. Later messages at QoS 0 would overtake it, and
// subscribers would take a topic for cleared that has been set again.

// queuedRetained tells whether retained messages may wait in the stored queue of a Link. The lock
// of the connection guards it.
type queuedRetained struct {
	// inheritedEnd is the ordinal of the last message that was queued before the connection.
	inheritedEnd uint64
	// unsent counts those that have come since then, also while they are being committed. It stays
	// too high after the store has dropped one, which costs only copies that are not sent.
	unsent int
}

// noteTaken is called for each delivery that leaves the queue.
func (q *queuedRetained) noteTaken(d *store.Delivery) {
	isNew := d.State == store.Queued && d.Ordinal > q.inheritedEnd
	if q.unsent > 0 && isNew && d.Retain && !isCopy(d.Message) {
		q.unsent--
	}
}

// queueClearing stages the copy of bt.message, a clearing that a mailbox has got without its store,
// if that may have overtaken a value.
func (bt *batch) queueClearing(s match) {
	d := bt.delivery
	// At QoS 1, the copy could take effect before the PUBREL of a value at QoS 2.
	d.QoS, d.PacketID = mqtt.SubscribeOptions(s.Options).QoS(), 0
	if d.QoS == 0 || s.Key.Ref() == 0 || bt.message.unstored {
		return
	}
	var box *mailbox
	s.Key.changePeer(func(c linkConn) {
		q := &c.peer.queued
		if q.unsent > 0 || c.cursor < q.inheritedEnd || c.peer.awaitsAnswer(bt.message.topic) {
			box = &c.peer.link.mailbox
		}
	})
	if box == nil {
		return
	}
	// A full queue needs room for one copy for each of its values.
	bound := box.bound(bt.o)
	limit := bound.limit
	limit.Messages = 2 * min(limit.Messages, math.MaxInt/2)
	limit.Bytes = 2 * min(limit.Bytes, math.MaxInt64/2)
	d.Message = markAsCopy(bt.kept())
	bt.enqueueWithin(s.Key, d, bt.withinRoom(s.Key, bound.floor, d.Message, limit))
	bt.commit.mailboxes = true
}

// awaitsAnswer reports whether a retained message of a topic is in flight.
func (pe *peer) awaitsAnswer(name []byte) bool {
	return slices.ContainsFunc(pe.flights.All(),
		func(f link.Flight) bool { return f.Retain && f.Message.Topic == string(name) })
}

// needsClearing reports whether the copy of a clearing must be sent, now that it is its turn.
func (pe *peer) needsClearing(d *store.Delivery) bool {
	name := []byte(d.Message.Topic)
	switch pe.overtakers.Newest(name) {
	case link.Unknown:
		return d.Ordinal <= pe.queued.inheritedEnd
	case link.ClearingByShortcut: // The next connection would repeat a value without an answer.
		return pe.awaitsAnswer(name)
	default: // A newer message has come.
		return false
	}
}
