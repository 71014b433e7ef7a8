package broker

import (
	"time"

	"github.com/uniomq/unio/internal/lib/charge"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// chargedConn is a connection with a Meter: its buffers and its CPU time are charged to a tenant,
// an address or a client, and are limited (ADR 111). sessioncost.go charges for its session.
type chargedConn struct{ *conn }

// awaitReaderTurn waits until the reader may handle packets outside of an event loop.
func (c chargedConn) awaitReaderTurn() {
	c.beginWait()
	defer c.endWait()
	c.Meter.AwaitReaderTurn()
}

// awaitWillTurn returns the turn in which the will is published, when the store has caught up with
// the account.
func (c chargedConn) awaitWillTurn() charge.Turn {
	for end := time.Now().Add(willPatience); ; {
		turn := c.Meter.AwaitTurn()
		if !c.Meter.OutrunsStore(1) || time.Now().After(end) || c.b.ctx.Err() != nil {
			return turn
		}
		turn.End()
		clock.Sleep(c.b.ctx, bufferPoll)
	}
}

// willPatience is how long a will waits for the store at most. Its session is held meanwhile.
const willPatience = 5 * time.Second

// writeCost is about how long an event loop needs to flush one output at the end of its round.
const writeCost = 5 * time.Microsecond

// consumeInLoop is consume in an event loop. It charges for the time.
func (c chargedConn) consumeInLoop(p []byte, r *round) (deferred bool, err error) {
	began, unflushed := time.Now(), len(r.dirty)
	deferred, err = c.consume(p, r)
	writes := time.Duration(max(len(r.dirty)-unflushed, 0))
	c.Meter.UsedLoop(began, time.Since(began)+writes*writeCost)
	return deferred, err
}

// yields reports whether the next packet must be left for a later batch. handled is the number of
// packets that bt has had.
func (c chargedConn) yields(bt *batch, frame []byte, handled int) bool {
	a := c.sub.allowed.Load()
	switch {
	case a == nil:
		return false
	case c.outrunsStore(frame):
		a.wait = minWait
		return true
	case !c.Meter.TakesTurns():
		return false
	}
	a.wait = 0
	if handled > 0 && time.Since(bt.now) > charge.Slice {
		return true
	}
	if bt.round == nil {
		return false
	}
	kind := mqtt.Type(frame[0] >> 4)
	manyChecks := a.ruleCost > 1 && (kind == mqtt.SUBSCRIBE || kind == mqtt.UNSUBSCRIBE)
	return manyChecks || handled == 0 && !c.Meter.MayUseLoop(bt.now)
}

// One part in writeShare of the limit for buffers may wait for the store.
const writeShare = 16

// outrunsStore reports whether a packet must wait until the store has caught up with its account.
// So transactions of one account neither fill the memory, nor make those of others wait for long.
func (c chargedConn) outrunsStore(frame []byte) bool {
	kind := mqtt.Type(frame[0] >> 4)
	switch {
	case kind == mqtt.PUBLISH && frame[0]&(publishQoS|publishRetain) == 0:
		return c.Meter.OutrunsStore(2) // it rarely needs the store
	case kind == mqtt.PUBLISH || kind == mqtt.SUBSCRIBE || kind == mqtt.UNSUBSCRIBE:
		return c.Meter.OutrunsStore(writeShare)
	}
	return false
}

// commandCost is about how many bytes one command of a transaction needs.
const commandCost = 256

// chargeCommit counts a transaction of the reader until the store has finished it.
func (c chargedConn) chargeCommit(bt *batch, cm *commit) {
	if cm.tx.Deferrable {
		bt.useMemory(c.conn) // A charge would last while the store defers, and hold up the client.
		return
	}
	bytes := bt.grown + commandCost*int64(len(cm.tx.Commands))
	for i := range cm.tx.Commands {
		if cmd := &cm.tx.Commands[i]; cmd.Op == store.Enqueue {
			bytes += cmd.Delivery.Message.Size() // the store may write a copy for each session
		}
	}
	cm.charge(c.Meter, bytes)
	bt.useMemory(c.conn)
}

// uncommitted is what a transaction counts for a Meter.
type uncommitted struct {
	meter *charge.Meter
	bytes int64
}

func (cm *commit) charge(m *charge.Meter, bytes int64) {
	m.AddUncommitted(bytes)
	cm.charges = append(cm.charges, uncommitted{m, bytes})
}

func (cm *commit) refund() {
	for _, u := range cm.charges {
		u.meter.AddUncommitted(-u.bytes)
	}
	clear(cm.charges)
	cm.charges = cm.charges[:0]
}

// awaitsStore reports whether retained messages must not be put into the queue of the session until
// the store has caught up. If so, pump is called later. The caller holds the lock of c.
func (c chargedConn) awaitsStore() bool {
	a := c.sub.allowed.Load()
	if a == nil || !c.Meter.OutrunsStore(writeShare) {
		return false
	}
	a.fetchAfter(c.conn, bufferPoll)
	return true
}

// loopDeliveries is how many deliveries one message may cause in an event loop, with cheap rules.
const loopDeliveries = 256

// fansOut reports whether a message to a topic would keep an event loop for too long.
func (c chargedConn) fansOut(bt *batch, name []byte) bool {
	a := c.sub.allowed.Load()
	if a == nil || !c.Meter.TakesTurns() {
		return false
	}
	bt.matches.Reset()
	c.b.router.index.Match(c.mountTopic(bt, name), &bt.matches)
	checks := 1 + len(bt.matches.Subs) + len(bt.matches.Groups)
	return checks*a.ruleCost > loopDeliveries
}

// chargeInput charges for what the reader keeps until the next read. It returns an error if that
// has grown beyond a limit.
func (c chargedConn) chargeInput() error {
	size := int64(c.Held()) + c.sess.Inbound.Size()
	before := c.Meter.Set(charge.Input, size)
	if size <= max(before, charge.SmallBuffer) {
		return nil
	}
	err := c.Meter.CheckBuffered()
	if err != nil {
		c.dismissInput()
	}
	return err
}

// refuses returns why bt.message cannot wait for the client, or delivered if it can. The caller
// holds the lock of c.
func (c chargedConn) refuses(bt *batch, qos byte) DropCause {
	err := c.Meter.CheckBacklog(int64(c.Buffered()) + c.sess.Outbound.Size() + bt.message.size())
	if err == nil {
		return delivered
	}
	if a := c.sub.allowed.Load(); a != nil {
		a.tell(bt.o, bt.second, ActionReceive, err)
	}
	if qos == 0 {
		return DropBufferFull
	}
	return DropQueueFull
}

// bufferPoll is the time after which a delivery that waits for buffers is tried again.
const bufferPoll = 100 * time.Millisecond

// postpones reports whether stored and retained messages must stay where they are for now. If so,
// pump is called later. The caller holds the lock of c.
func (c chargedConn) postpones(bt *batch) bool {
	if !c.Meter.AllowsBacklog(int64(c.Buffered())) {
		c.WantRoom()
		return true
	}
	a := c.sub.allowed.Load()
	err := c.Meter.CheckBuffered()
	if a == nil || err == nil {
		return false
	}
	a.tell(bt.o, bt.second, ActionReceive, err)
	a.fetchAfter(c.conn, bufferPoll)
	return true
}

// isOverdrawn reports whether the reader must stop, because answers would add to an output for
// which there is no room. The caller holds the lock of c.
func (c chargedConn) isOverdrawn() bool {
	return c.Buffered() > charge.SmallBuffer && c.Meter.CheckBuffered() != nil
}

// release gives back what a connection has held, when nothing is read any more. Its output gives
// back its own bytes. The caller holds the lock of c.
func (c chargedConn) release() {
	c.sess.StopCharging()
	c.Meter.Set(charge.Connection, 0)
	c.Meter.Set(charge.Input, 0)
	if !c.b.hasDisk {
		c.Meter.Grow(charge.Session, c.sess.Inbound.Size()) // the store keeps the packet ids
	}
}
