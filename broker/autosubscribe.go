package broker

import (
	"context"
	"fmt"

	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/topic"
)

// automatic returns what Options.AutoSubscribe has for the client.
func (c *conn) automatic() []mqtt.Subscription {
	if of := c.b.options.Load().AutoSubscribe; of != nil {
		return of(c.client)
	}
	return nil
}

// autoSubscribe adds those that the session lacks. Events report a refusal.
func (c *conn) autoSubscribe(bt *batch) {
	for _, s := range c.automatic() {
		if filter := c.mountFilter(s.Filter); bt.accepts(s.Filter) && !c.sub.filters.has(filter) {
			_, _ = c.subscribe(bt, filter, s.Options, 0)
			bt.why = "" // there is no SUBACK for it
		}
	}
}

var errUnannounced = fmt.Errorf("other nodes have not confirmed its subscriptions: %w",
	mqtt.ServerUnavailable)

// announceAutomatic waits until all brokers of a cluster send here what autoSubscribe will ask for.
// So CONNACK promises as much as a SUBACK. Call withdraw after autoSubscribe, also after an error.
func (c *conn) announceAutomatic(
	ctx context.Context, sub *subscriber,
) (withdraw func(), err error) {
	b := c.b
	if !b.mode.sharesStore() {
		return func() {}, nil
	}
	var filters []string
	stored, shard := sub.ref() != 0, sub.ref().Shard()
	for _, s := range c.automatic() {
		if filter := c.mountFilter(s.Filter); topic.ValidFilter(filter) == nil &&
			!sub.filters.has(filter) {
			b.cluster.Subscribed(filter, stored, shard)
			filters = append(filters, filter)
		}
	}
	if len(filters) > 0 {
		known := make(chan struct{})
		b.cluster.Announced(func() { close(known) })
		select {
		case <-known:
		case <-ctx.Done():
			err = errUnannounced
		}
	}
	return func() {
		for _, filter := range filters {
			b.cluster.Unsubscribed(filter, stored, shard)
		}
	}, err
}
