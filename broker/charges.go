package broker

import (
	"context"
	"time"

	"github.com/uniomq/unio/broker/internal/packetsize"
	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// charges decides what a connection with a Meter may do now. Its buffers and its CPU time are
// charged to a tenant, an address or a client, and are limited (ADR 111). sessioncost.go charges
// for its session.
type charges struct {
	meter  *metering.Meter
	limits *sessionLimits // It is nil if a reload has removed them.
}

// charges may be called only if c.Meter is not nil.
func (c *conn) charges() charges { return charges{c.Meter, c.sub.limits.Load()} }

// A chargedOutput is the output of a connection, whose lock is held.
type chargedOutput interface {
	// Buffered returns how many bytes wait for the socket.
	Buffered() int
	// WantRoom asks for another attempt when the socket has taken them.
	WantRoom()
	// sendWaiting is such an attempt. It takes the lock.
	sendWaiting()
}

// admitPacket decides about a packet before it is decoded. mustWait leaves it for a later batch.
// handled is the number of packets that bt has had.
func (ch charges) admitPacket(
	bt *batch, v mqtt.Version, frame []byte, handled int,
) (mustWait bool, err error) {
	if err := ch.meter.CheckBacklog(packetsize.Decoded(v, frame)); err != nil || ch.limits == nil {
		return false, err
	}
	if ch.outrunsStore(frame) {
		ch.limits.wait = minWait
		return true, nil
	}
	// The rest applies only to an account whose CPU time is limited.
	if !ch.meter.TakesTurns() {
		return false, nil
	}
	ch.limits.wait = 0
	// The batch has used up its time slice. Its first packet is exempt, so that it makes progress.
	if handled > 0 && time.Since(bt.now) > metering.Slice {
		return true, nil
	}
	if bt.round == nil {
		return false, nil
	}
	kind := mqtt.Type(frame[0] >> 4)
	// An event loop leaves to a worker the filters that costly access rules must check, and all
	// packets of an account that may not use the loop now.
	hasManyChecks := ch.limits.ruleCost > 1 && (kind == mqtt.SUBSCRIBE || kind == mqtt.UNSUBSCRIBE)
	return hasManyChecks || handled == 0 && !ch.meter.MayUseLoop(bt.now), nil
}

// outrunsStore reports whether a packet must wait until the store has caught up with its account.
// So transactions of one account neither fill the memory, nor make those of others wait for long.
func (ch charges) outrunsStore(frame []byte) bool {
	kind := mqtt.Type(frame[0] >> 4)
	switch {
	case kind == mqtt.PUBLISH && frame[0]&(publishQoS|publishRetain) == 0:
		// It rarely needs the store, so it waits only at half of the limit for buffers.
		return ch.meter.OutrunsStore(2)
	case kind == mqtt.PUBLISH || kind == mqtt.SUBSCRIBE || kind == mqtt.UNSUBSCRIBE:
		return ch.meter.OutrunsStore(writeShare)
	}
	return false
}

// limitsFanOut reports whether fansOut can be true.
func (ch charges) limitsFanOut() bool { return ch.limits != nil && ch.meter.TakesTurns() }

// fansOut reports whether a message with so many matches would keep an event loop for too long.
func (ch charges) fansOut(matches int) bool {
	return (1+matches)*ch.limits.ruleCost > loopDeliveries
}

// chargeLoop charges for the time of an event loop, and for the outputs that it has yet to flush.
func (ch charges) chargeLoop(began time.Time, outputs int) {
	ch.meter.UsedLoop(began, time.Since(began)+time.Duration(max(outputs, 0))*writeCost)
}

// chargeInput charges for the bytes that the reader keeps until the next read. It returns an error
// if they have grown beyond a limit.
func (ch charges) chargeInput(bytes int64) error {
	before := ch.meter.Set(metering.Input, bytes)
	// An input that is small, or has not grown, is never refused.
	if bytes <= max(before, metering.SmallBuffer) {
		return nil
	}
	return ch.meter.CheckBuffered()
}

// chargeCommit counts a transaction of the reader until the store has finished it. grown is what
// its batch has added to queues and outputs.
func (ch charges) chargeCommit(cm *commit, grown int64) {
	if cm.tx.Deferrable {
		return // A charge would last while the store defers, and hold up the client.
	}
	bytes := grown + commandCost*int64(len(cm.tx.Commands))
	for i := range cm.tx.Commands {
		if cmd := &cm.tx.Commands[i]; cmd.Op == store.Enqueue {
			bytes += cmd.Delivery.Message.Size() // The store may write a copy for each session.
		}
	}
	cm.charge(ch.meter, bytes)
}

// admitDelivery returns why bt.message cannot wait for the client, or delivered if it can. waiting
// is how many bytes wait already.
func (ch charges) admitDelivery(bt *batch, waiting int64, qos byte) DropCause {
	err := ch.meter.CheckBacklog(waiting + bt.message.size())
	if err == nil {
		return delivered
	}
	if ch.limits != nil {
		ch.limits.reportThrottled(bt.o, bt.second, ActionReceive, err)
	}
	if qos == 0 {
		return DropBufferFull
	}
	return DropQueueFull
}

// awaitsStore reports whether retained messages must not be put into the queue of the session until
// the store has caught up. If so, there is another attempt later.
func (ch charges) awaitsStore(out chargedOutput) bool {
	if ch.limits == nil || !ch.meter.OutrunsStore(writeShare) {
		return false
	}
	ch.limits.retryAfter(out, bufferPoll)
	return true
}

// postpones reports whether stored and retained messages must stay where they are for now. If so,
// there is another attempt later.
func (ch charges) postpones(bt *batch, out chargedOutput) bool {
	if !ch.meter.AllowsBacklog(int64(out.Buffered())) {
		out.WantRoom()
		return true
	}
	err := ch.meter.CheckBuffered()
	if ch.limits == nil || err == nil {
		return false
	}
	ch.limits.reportThrottled(bt.o, bt.second, ActionReceive, err)
	ch.limits.retryAfter(out, bufferPoll)
	return true
}

// isOverdrawn reports whether the reader must stop, because its answers would add to buffered bytes
// for which there is no memory.
func (ch charges) isOverdrawn(buffered int) bool {
	return buffered > metering.SmallBuffer && ch.meter.CheckBuffered() != nil
}

// willTimeout is how long a will waits for the store at most. Its session is held meanwhile.
const willTimeout = 5 * time.Second

// awaitWillTurn returns the turn in which the will is published, when the store has caught up with
// the account.
func (ch charges) awaitWillTurn(ctx context.Context) metering.Turn {
	deadline := time.Now().Add(willTimeout)
	for {
		turn := ch.meter.AwaitTurn()
		// With 1, unfinished transactions may take the account's whole limit for buffers.
		if !ch.meter.OutrunsStore(1) || time.Now().After(deadline) || ctx.Err() != nil {
			return turn
		}
		turn.End()
		clock.Sleep(ctx, bufferPoll)
	}
}

// release gives back what a connection has held, when nothing is read any more. Its output gives
// back its own bytes. inMemory says that the store keeps the session's packet ids there.
func (ch charges) release(state *session.Session, inMemory bool) {
	state.StopCharging()
	ch.meter.Set(metering.Connection, 0)
	ch.meter.Set(metering.Input, 0)
	if inMemory {
		ch.meter.Grow(metering.Session, state.Inbound.Size())
	}
}

// writeCost is about how long an event loop needs to flush one output at the end of its round.
const writeCost = 5 * time.Microsecond

// One part in writeShare of the limit for buffers may wait for the store.
const writeShare = 16

// commandCost is about how many bytes one command of a transaction needs.
const commandCost = 256

// uncommitted is what a transaction counts for a Meter.
type uncommitted struct {
	meter *metering.Meter
	bytes int64
}

// charge counts bytes for m as not yet committed, until refund is called at the end of the commit.
func (cm *commit) charge(m *metering.Meter, bytes int64) {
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

// loopDeliveries is how many deliveries one message may cause in an event loop, with cheap rules.
const loopDeliveries = 256

// bufferPoll is the time after which a delivery that waits for buffers is tried again.
const bufferPoll = 100 * time.Millisecond
