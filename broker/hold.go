package broker

import "time"

// holdLogin waits as long as Options.HoldLogin asks for. The client then gets the options that its
// listener has now.
func (c *conn) holdLogin() {
	o := c.b.options.Load()
	if o.HoldLogin == nil {
		return
	}
	if over := o.HoldLogin(); over != nil {
		limit := time.NewTimer(o.ConnectTimeout / 2)
		defer limit.Stop()
		select {
		case <-over:
		case <-limit.C:
		case <-c.b.ctx.Done():
		}
	}
	c.ns = c.ns.current()
}
