package broker

import (
	"errors"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/mqtt"
)

// This file applies the rates of an Allowance.

const (
	// minWait lets a fast client do more than one message per wake-up.
	minWait = 5 * time.Millisecond
	// maxWait is shorter than any keep alive, and lets a client notice new limits.
	maxWait = 500 * time.Millisecond
	// reportInterval is the number of seconds between two Events.Throttled about the same.
	reportInterval = 10
)

// take charges an action of size bytes to the client's rates, and reports a limit that acts to
// Events.Throttled. A wait that it returns is between minWait and maxWait.
func (a *sessionLimits) take(
	bt *batch, action Action, size int, p Patience,
) (time.Duration, error) {
	wait, err := a.Take(action, size, bt.now, p)
	if err != nil {
		a.reportThrottled(bt.o, bt.second, action, err)
	}
	if wait > 0 {
		wait = min(max(wait, minWait), maxWait)
	}
	return wait, err
}

func (a *sessionLimits) reportThrottled(o *Options, second int64, action Action, cause error) {
	if next := a.nextReport[action].Load(); second >= next && o.Events.Throttled != nil &&
		a.nextReport[action].CompareAndSwap(next, second+reportInterval) {
		o.Events.Throttled(a.client, action, cause)
	}
}

// overflowed reports that the queue of the session is full, if that is because of its cap.
func (s *subscriber) overflowed(o *Options) {
	if a := s.limits.Load(); a != nil && s.queueLimit(o) != o.queueLimit() {
		a.reportThrottled(o, clock.Steady(time.Now()).Unix(), ActionReceive, a.Exceeded(CapQueue))
	}
}

// pace charges for bt.publish. The packet may have to wait, end the connection, or be refused.
// Before v5 a refusal would look like an acknowledgement, so the packet waits instead.
func (a *sessionLimits) pace(bt *batch, v mqtt.Version, size int) (refused bool, err error) {
	p := MayWait
	if v < mqtt.V5 && bt.publish.QoS > 0 {
		p = MustWait
	}
	a.wait, err = a.take(bt, ActionPublish, size, p)
	switch {
	case a.wait > 0:
		return false, errMayWait
	case err == nil || errors.Is(err, mqtt.MessageRateTooHigh):
		return false, err
	}
	return true, nil
}

// awaitTurn stops the reader after pace. Meanwhile TCP slows down the client. It reports whether
// the input is still to be handled.
func (c *conn) awaitTurn() bool {
	a := c.sub.limits.Load()
	due := a == nil
	if !due {
		defer time.AfterFunc(a.wait, func() {
			c.Lock()
			defer c.Unlock()
			due = true
			c.Unpause()
		}).Stop()
	}
	c.pause(func() bool { return !due || c.overloaded() })
	// The pause has ended early, but the input that is left must still keep to the rate.
	if a != nil && !c.Stopped() && c.closeCause() != nil { // a write has failed
		clock.Sleep(c.b.ctx, a.wait)
	}
	if c.Stopped() || c.b.ctx.Err() != nil {
		c.dropInput()
		return false
	}
	return true
}

// dropInput counts the QoS 0 messages that were read, and will not be handled. The client sends
// the others again.
func (c *conn) dropInput() {
	defer c.Keep(nil, 0)
	var p mqtt.Publish
	for in := c.Join(nil); len(in) > 0; {
		frame, rest, err := c.version.Split(in, mqtt.MaxPacketSize)
		in = rest
		if frame == nil || err != nil {
			return
		}
		if mqtt.Type(frame[0]>>4) == mqtt.PUBLISH && p.Decode(c.version, frame) == nil &&
			p.QoS == 0 {
			c.dropIncoming(DropRefused, p.Topic)
		}
	}
}

// isOverRate reports whether a delivery of size bytes must wait; then pump is called later.
// Otherwise it is charged. The caller holds the lock of c.
func (c *conn) isOverRate(bt *batch, size int) bool {
	a := c.sub.limits.Load()
	return a != nil && a.holds(c, bt, size)
}

// holds reports whether a delivery must wait for the client's rate, and then sets a timer to send
// it later. Otherwise it charges the delivery.
func (a *sessionLimits) holds(out chargedOutput, bt *batch, size int) bool {
	if a.caps[CapDeliveries] == 0 {
		return false
	}
	wait, _ := a.take(bt, ActionReceive, size, MustWait) // which has reported it
	if wait > 0 {
		a.retryAfter(out, wait)
	}
	return wait > 0
}

// retryAfter sends what waits for an output after some time, unless a timer is going to do that.
func (a *sessionLimits) retryAfter(out chargedOutput, wait time.Duration) {
	if a.isRetryDue.Swap(true) {
		return
	}
	time.AfterFunc(wait, func() {
		a.isRetryDue.Store(false)
		out.sendWaiting()
	})
}

// chargeWill counts the will of a connection that has ended for the client's rates, unless the
// broker has ended it for reasons of its own. a and w may be nil.
func (a *sessionLimits) chargeWill(c *conn, w *will) {
	if a == nil || a.charged == nil || w == nil || c.handedOver() {
		return
	}
	cause := c.closeCause()
	if !errors.Is(cause, mqtt.AdministrativeAction) && !errors.Is(cause, mqtt.ServerShuttingDown) {
		a.charged.ChargeWill(int(w.Message.Size()))
	}
}

// dropsOverRate reports whether bt.message, at QoS 0, exceeds the client's rate of deliveries, and
// must be dropped. Otherwise it is charged.
func (c *conn) dropsOverRate(bt *batch) bool {
	a := c.sub.limits.Load()
	return a != nil && a.sheds(bt)
}

func (a *sessionLimits) sheds(bt *batch) bool {
	if a.caps[CapDeliveries] == 0 {
		return false
	}
	_, err := a.take(bt, ActionReceive, len(bt.message.payload), NoWait)
	return err != nil
}

// maySubscribe charges for a subscription. a may be nil.
func (a *sessionLimits) maySubscribe(bt *batch, sub *subscriber, filter string) error {
	if a == nil {
		return nil
	}
	if !sub.filters.Has(filter) {
		if n, _ := sub.filters.Count(); a.exceeds(CapSubscriptions, int64(n)+1) {
			return a.Exceeded(CapSubscriptions)
		}
		if err := a.checkCost(sub, filter); err != nil {
			return err
		}
	}
	_, err := a.Take(ActionSubscribe, 0, bt.now, NoWait)
	return err
}
