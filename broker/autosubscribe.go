package broker

import (
	"math"

	"github.com/uniomq/unio/mqtt"
)

// automatic returns what Options.AutoSubscribe has for the client.
func (who *identity) automatic(o *Options) []mqtt.Subscription {
	if of := o.AutoSubscribe; of != nil {
		return of(who.client)
	}
	return nil
}

// autoSubscribe adds the subscriptions of Options.AutoSubscribe that the session lacks. Only events
// report a refusal. It waits until they are stored and known to all brokers, so CONNACK promises as
// much as a SUBACK.
func (c *conn) autoSubscribe(bt *batch) error {
	added := false
	for _, s := range c.automatic(c.b.options.Load()) {
		filter := c.mountFilter(s.Filter)
		if !bt.acceptsFilter(s.Filter) || c.sub.filters.Has(filter) {
			continue
		}
		if found := lookUpFeed(c, s, nil); !found.isOrdinary() {
			_ = found.subscribe(c, bt, s, 0) // There is no SUBACK for it.
			bt.reasonString = ""
			continue
		}
		code, retained := c.subscribe(bt, filter, s.Options, 0)
		added, bt.reasonString = added || !code.Failed(), "" // there is no SUBACK for it
		if retained {
			c.Lock()
			if cursor := c.backlog().Find(filter); cursor != nil {
				// The search normally skips what is retained after the subscription, because the
				// client gets that live. Before CONNACK it gets nothing live.
				cursor.Serial = math.MaxUint64
			}
			c.Unlock()
		}
	}
	// There is nothing to wait for unless the store or other brokers must learn of them.
	if !added || bt.commit == nil && !bt.announces {
		return nil
	}
	done := make(chan error, 1)
	bt.stage()
	bt.commit.then = func(err error) { done <- err }
	bt.commitNow(nil)
	bt.flush()
	select {
	case err := <-done:
		return err
	case <-c.b.ctx.Done():
		return mqtt.ServerShuttingDown
	}
}
