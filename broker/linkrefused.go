package broker

import (
	"bytes"
	"math"
	"slices"

	"github.com/uniomq/unio/broker/internal/link"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A Refusal is a message that a [Link] gives up, because the other broker has refused it.
type Refusal struct {
	// Delivery has the message with its local topic. Its message may be kept.
	Delivery store.Delivery
	Reason   mqtt.ReasonCode
	Detail   string // This is the reason string of the other broker.
	// IsRepeat says that the message is a retained one, which the Link has sent unprompted.
	IsRepeat bool
}

// refusalIn returns what an answer refuses, or nil. The caller holds the lock of the connection.
func (pe *peer) refusalIn(a *mqtt.Ack) *Refusal {
	if !a.Reason.Failed() || a.Kind == mqtt.PUBCOMP || pe.Keep == nil {
		return nil
	}
	f := pe.flights.Find(a.PacketID)
	if f == nil {
		return nil
	}
	// A copy that comes back into the queue would be skipped, because the record awaits none.
	m := link.WithoutCopyMark(f.Message)
	return &Refusal{
		Delivery: store.Delivery{Message: m, QoS: f.QoS, Retain: f.Retain},
		Reason:   a.Reason, Detail: string(a.Properties.ReasonString),
		IsRepeat: link.IsCopy(f.Message),
	}
}

// keep gives a refusal, which may be nil, to Peer.Keep. The caller holds the lock of the
// connection, and settles the delivery in the same batch.
func (pe *peer) keep(bt *batch, r *Refusal) {
	if r == nil {
		return
	}
	done := pe.Keep(*r, bt.stage())
	if done == nil {
		return
	}
	before := bt.commit.then
	bt.commit.then = func(err error) {
		if before != nil {
			before(err)
		}
		done(err)
	}
}

// RoomToRequeue returns how much Requeue may add to the queue now. It leaves half of the queue to
// new messages. An empty queue has room for one message of any size. It may wait for a disk.
func (l *Link) RoomToRequeue() (room store.Waiting, isEmpty bool, _ error) {
	m := &l.mailbox
	w, err := m.b.store.Waiting(m.sub.Ref())
	limit := m.bound(m.b.options.Load()).assured()
	room = store.Waiting{Messages: math.MaxInt, Bytes: math.MaxInt64}
	if limit.Messages > 0 {
		room.Messages = limit.Messages/2 - w.Messages
	}
	if limit.Bytes > 0 {
		room.Bytes = limit.Bytes/2 - w.Bytes
	}
	return room, w.Messages == 0, err
}

// Requeue puts the deliveries of earlier refusals at the end of a stored queue, and deletes values
// of the mailbox's shard in the same transaction. It waits until that is durable.
//
// A delivery keeps its RETAIN flag only if it is still the retained message of its topic here, so
// it replaces no newer value at the other broker.
func (l *Link) Requeue(all []store.Delivery, deleted []store.Value) error {
	all = slices.Clone(all)
	for i := range all {
		if d := &all[i]; d.Retain {
			newer, err := l.mailbox.b.newerRetained(d.Message)
			if err != nil {
				return err
			}
			d.Retain = newer == nil
		}
	}
	if err := l.mailbox.enqueueAndWait(all, deleted); err != nil {
		return err
	}
	l.followWithNewerValues(all)
	return nil
}

// followWithNewerValues queues the current values of the retained deliveries that have become
// outdated during their commit, because the newer messages may have got into the queue before them.
func (l *Link) followWithNewerValues(queued []store.Delivery) {
	for len(queued) > 0 {
		var next []store.Delivery
		for _, d := range queued {
			if !d.Retain {
				continue
			}
			// A node that does not answer now has done so a moment ago.
			d.Message, _ = l.mailbox.b.newerRetained(d.Message)
			if d.Message != nil {
				next = append(next, d)
			}
		}
		if len(next) > 0 && l.mailbox.enqueueAndWait(next, nil) != nil {
			return // The mailbox is closed, or the store reports its own failure.
		}
		queued = next
	}
}

// newerRetained returns what has replaced a retained message, or nil if nothing has. For a topic
// that was cleared, that is a message without a payload.
func (b *Broker) newerRetained(m *store.Message) (newer *store.Message, err error) {
	now := b.Retained().Reporting(&err).Get(m.Topic)
	switch {
	case err != nil:
		return nil, err
	case now == nil && len(m.Payload) > 0:
		return &store.Message{Topic: m.Topic, QoS: m.QoS, Retain: true}, nil
	case now != nil && (now.Accepted > m.Accepted || !bytes.Equal(now.Payload, m.Payload)):
		return now, nil
	}
	return nil, nil
}

// enqueueAndWait adds deliveries to the stored queue whatever its limit is, deletes values, and
// waits until that is durable.
func (m *mailbox) enqueueAndWait(all []store.Delivery, deleted []store.Value) error {
	if err := m.b.Stalled(); err != nil {
		return err
	}
	if !m.b.sessions.Hold(m.sub) {
		return ErrLinkClosed
	}
	defer m.b.sessions.Release(m.sub)
	if !m.isOpen() || m.sub.Ref() == 0 {
		return ErrLinkClosed
	}
	done := make(chan error, 1)
	bt := m.b.newBatch()
	tx := bt.stage()
	for _, d := range all {
		bt.enqueueWithin(m.sub, d, store.Limit{})
	}
	for _, v := range deleted {
		tx.Delete(v.Table, v.Key)
	}
	bt.commit.mailboxes, bt.commit.term = true, m.term
	bt.commit.then = func(err error) { done <- err }
	bt.finish(nil)
	return <-done
}
