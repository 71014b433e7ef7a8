package broker

import "github.com/uniomq/unio/mqtt"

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
