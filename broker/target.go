package broker

import "github.com/uniomq/unio/store"

// target is where the messages of a session's subscriptions go. The connection of a client is a
// target, and a Consumer is another one. Routing uses only this interface.
//
// The broker calls judge and send while it routes, and Flush after the commit. So no target shows a
// message before the store has got the transaction that the message belongs to.
type target interface {
	// judge reports whether the target may get bt.message as the delivery d. It returns delivered,
	// or why the target may not.
	judge(bt *batch, d *store.Delivery) DropCause
	// send sends bt.message to a target whose session does not keep it in the store. It returns
	// delivered, also if the message has to wait; skipped; or why the message was dropped.
	send(bt *batch, d *store.Delivery) DropCause
	// fetch sends messages that wait in the store, as long as the target has room.
	fetch(bt *batch)
	// Flush writes what send and fetch have added.
	Flush()
}

// target returns where the session's messages go now. Nil: the client is not connected.
func (s *subscriber) target() target {
	if c := s.conn.Load(); c != nil {
		return c
	}
	if m := s.mailbox.Load(); m != nil && m.consumer != nil {
		return m.consumer
	}
	return nil
}

// judge implements target.
func (c *conn) judge(bt *batch, d *store.Delivery) DropCause {
	m := &bt.message
	switch {
	case !c.mayReceive(bt, m.topic, len(m.payload), d):
		return DropUnauthorized
	case d.Group != "" && !c.fits(bt, d): // another member can get the message
		return DropTooLarge
	}
	return delivered
}

// fetch implements target.
func (c *conn) fetch(bt *batch) {
	c.Lock()
	defer c.Unlock()
	c.pump(bt)
}

// sendWaiting sends the messages that may leave now.
func (c *conn) sendWaiting() {
	bt := c.b.newBatch()
	defer bt.finish(nil)
	c.fetch(bt)
}

// mayReceiveDirectly is mayReceive for a message that needs no subscription.
func (who *identity) mayReceiveDirectly(bt *batch, name []byte, size int, qos byte) bool {
	return bt.judged(ActionReceive, bt.o.may(&Access{
		Client: who.client, Action: ActionReceive, Topic: name, QoS: qos, Size: size, Direct: true,
	}))
}

// mayReceive asks the Authorizer whether the client may get a message with this topic name and
// payload size.
func (who *identity) mayReceive(bt *batch, name []byte, size int, d *store.Delivery) bool {
	return bt.judged(ActionReceive, bt.o.may(&Access{
		Client: who.client, Action: ActionReceive, Topic: name, QoS: d.QoS, Retain: d.Retain,
		Size: size,
	}))
}
