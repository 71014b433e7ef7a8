package broker

import (
	"bytes"
	"slices"

	"github.com/uniomq/unio/broker/internal/backlog"
	"github.com/uniomq/unio/broker/internal/link"
	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A Link sends copies of the retained messages of its filters, after the messages that have waited
// for the connection. If the other broker has kept the session, it has got their changes through
// the queue. Then a Link sends only those at QoS 0, those that Peer.ResendsRetained selects, and
// the rest of a first transfer. Each connection begins where the last one was interrupted, and
// ends with what comes before that place, so all messages get their turn on a link that keeps
// dropping. It leaves out the values that it has just sent from the queue.
//
// A value that is dropped during a connection gets a search of its own, and is sent as a copy, too.

// noteValue updates sentValues for a retained message that is being sent.
func (pe *peer) noteValue(bt *batch, d *store.Delivery) {
	switch m := d.Message; {
	case m == nil:
		pe.sentValues.Forget(string(bt.message.topic))
	case d.Ordinal == 0 || isCopy(m) || pe.overtakers.IsOutdated([]byte(m.Topic), true):
		pe.sentValues.Forget(m.Topic)
	default:
		pe.sentValues.Note(m)
	}
}

// forgetDropped ends LeaveOut for the topic of a retained message that is being sent.
func (m *mailbox) forgetDropped(bt *batch, d *store.Delivery) {
	if len(m.transfer.Dropped) == 0 || !d.Retain {
		return
	}
	name := string(bt.message.topic)
	if d.Message != nil {
		name = d.Message.Topic
	}
	if _, isDropped := m.transfer.Dropped[name]; isDropped {
		delete(m.transfer.Dropped, name)
		m.stageTransfer(bt)
	}
}

// recallTransfer sets m.transfer to what the store has.
func (m *mailbox) recallTransfer() {
	// A store reports its own failure, and a start checks the format.
	if data, found, _ := m.b.store.Get(format.BridgeTransferTable, m.o.ID); found {
		_ = format.BridgeTransfer.Unmarshal(data, &m.transfer)
	}
}

// stageTransfer has m.transfer stored.
func (m *mailbox) stageTransfer(bt *batch) {
	if !m.o.Stored {
		return
	}
	if len(m.transfer.Filters)+len(m.transfer.Dropped) == 0 {
		bt.stage().Delete(format.BridgeTransferTable, m.o.ID)
		return
	}
	if data, err := format.BridgeTransfer.Marshal(m.transfer); err == nil {
		// If the id is too long for a key, only a restart in the transfer is not made up for.
		_ = bt.stage().Put(format.BridgeTransferTable, m.o.ID, data)
	}
}

// expectRetained starts the searches for retained messages. hasQueue says that messages wait in the
// store.
func (c linkConn) expectRetained(hasQueue bool) {
	pe := c.peer
	box := &pe.link.mailbox
	bt := c.b.newBatch()
	defer bt.finish(nil)
	c.Lock()
	defer c.Unlock()
	if hasQueue {
		pe.queueEnd = box.newest.Load()
		pe.queued.inheritedEnd = pe.queueEnd
	}
	place, filters := pe.link.place, box.o.Filters
	isInterrupted := func(s store.Subscription) bool { return s.Filter == place.Filter }
	first := max(slices.IndexFunc(filters, isInterrupted), 0)
	for _, s := range slices.Concat(filters[first:], filters[:first]) {
		o := mqtt.SubscribeOptions(s.Options)
		if o.RetainHandling() != 0 {
			continue
		}
		if !pe.sessionPresent {
			box.transfer.Begin(s.Filter)
		}
		from, isOpen := box.transfer.Filters[s.Filter]
		cursor := c.searchRetained(s.Filter, o, s.ID)
		cursor.IsTransferred = !isOpen
		if from != "" {
			cursor.BeginAt(from, true)
		} else if isInterrupted(s) {
			cursor.BeginAt(place.Position, cursor.IsTransferred)
		}
	}
	if hasQueue && !c.backlog().IsEmpty() {
		pe.sentValues = link.NewSentValues()
	}
	if !pe.sessionPresent && len(box.transfer.Filters) > 0 {
		box.stageTransfer(bt)
	}
}

// noteMissedRetained lets a connected Link make up for the delivery of a retained value that was
// dropped for lack of room. It does nothing for other sessions.
func (s *subscriber) noteMissedRetained(m *store.Message, d *store.Delivery) {
	s.changePeer(func(c linkConn) { c.noteMissedRetained(m, d) })
}

// noteMissedRetained is that of the session for a caller that holds the lock of c.
func (c linkConn) noteMissedRetained(m *store.Message, d *store.Delivery) {
	if c.phase != session.Live || len(m.Payload) == 0 {
		return
	}
	if c.backlog() == nil {
		c.peer.queueEnd = c.peer.link.mailbox.newest.Load()
		c.peer.paceTimer.Reset(0) // The queue may be empty by now, and no answer due.
	}
	search := backlog.Subscription{
		Options: mqtt.SubscribeOptions(d.QoS).Bridged(), ID: d.SubscriptionID,
		Serial: c.searchSerial(),
	}
	c.withBacklog().AddMissed(search, m)
}

// noteQueuedRetained is called for a new retained message that goes through the stored queue.
func (pe *peer) noteQueuedRetained(name []byte) {
	// A copy that is being committed could get behind the message.
	delete(pe.copies, string(name))
	pe.overtakers.NoteQueued(name)
	pe.queued.unsent++
}

// defersRetained keeps retained messages behind the queue, whose older values would replace them.
// They also wait for the answers to earlier copies, so the queue never has many of those.
func (pe *peer) defersRetained(c *conn) bool {
	hasCopy := func(f link.Flight) bool { return isCopy(f.Message) }
	if c.sub.Ref() != 0 && slices.ContainsFunc(pe.flights.All(), hasCopy) {
		return true
	}
	if c.cursor >= pe.queueEnd {
		return false
	}
	// The last messages of the queue may have expired.
	var buffer [1]store.Delivery
	if len(c.b.store.Next(c.sub.Ref(), c.cursor, buffer[:0])) == 0 {
		pe.queueEnd = 0
	}
	return pe.queueEnd > 0
}

func (pe *peer) resends(m *store.Message) bool {
	return pe.ResendsRetained != nil && pe.ResendsRetained(m.Topic)
}

// sentRetained notes how far the transfers have come. Only a first one is stored.
func (pe *peer) sentRetained(bt *batch, searches *backlog.Backlog) {
	clear(pe.copies)
	if searches.IsEmpty() {
		pe.sentValues = nil
	}
	pe.link.place = searches.Place()
	box := &pe.link.mailbox
	box.roomForCopies.Store(0)
	hasMoved := false
	for filter, from := range box.transfer.Filters {
		switch position, isOpen := searches.Untransferred(filter); {
		case !isOpen:
			delete(box.transfer.Filters, filter)
			hasMoved = true
		// Without a store, the messages in flight are lost with the connection.
		case position != from && box.o.Stored:
			box.transfer.Filters[filter] = position
			hasMoved = true
		}
	}
	if hasMoved {
		box.stageTransfer(bt)
	}
}

// resentMark is the encoded property of a copy: see news.go.
var resentMark = func() []byte {
	var mark mqtt.Properties
	mark.User = []mqtt.UserProperty{{Name: []byte(resentProperty)}}
	mark.Set(mqtt.PropUser)
	return mark.AppendForwarded(nil)
}()

func isCopy(m *store.Message) bool { return bytes.HasSuffix(m.Properties, resentMark) }

func (pe *peer) retainedCopy(m *store.Message, isQueued bool) *store.Message {
	if isQueued {
		if pe.copies == nil {
			pe.copies = make(map[string]bool)
		}
		pe.copies[m.Topic] = true
		pe.link.mailbox.roomForCopies.Store(int32(len(pe.copies)))
	}
	return markAsCopy(m)
}

func markAsCopy(m *store.Message) *store.Message {
	marked := *m
	marked.Properties = slices.Concat(m.Properties, resentMark)
	return &marked
}

// isOutdatedCopy reports whether a delivery from the queue is a copy that must not be sent: an
// operator has dropped its message, a newer one has come, or an earlier connection has left it. The
// copy of a clearing has rules of its own.
func (pe *peer) isOutdatedCopy(d *store.Delivery) bool {
	m := d.Message
	if d.State == store.Released || !isCopy(m) {
		return false
	}
	// The other broker may know the packet id of a delivery in any other state.
	isUnsent := d.State == store.Queued && !d.Uncertain
	if len(m.Payload) == 0 {
		return isUnsent && !pe.needsClearing(d)
	}
	return pe.link.mailbox.transfer.LeavesOut(m) || isUnsent && !pe.copies[m.Topic]
}
