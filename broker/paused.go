package broker

import (
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/mqtt"
)

// After a pause, a node holds messages until it knows what has happened in the cluster meanwhile.

// routesCheck is how often a message asks whether it must still wait for the routes.
const routesCheck = 50 * time.Millisecond

// mayRoute makes a PUBLISH at QoS 1 or 2 wait while this broker may not know all subscriptions,
// because it has stood still. One that needs the outbox first waits for the client's earlier
// messages, so that it does not overtake them. On an event loop it returns hold instead of waiting,
// and the packet is handled later.
func (m *member) mayRoute(c *conn, bt *batch, needsOutbox bool) (hold bool, err error) {
	if needsOutbox {
		if hold, err := awaitDirect(c, bt); hold || err != nil {
			return hold, err
		}
	}
	if !m.HasStaleRoutes() {
		return false, nil
	}
	if !bt.readyToWait(c) {
		return true, nil
	}
	c.beginWait()
	defer c.endWait()
	for m.HasStaleRoutes() {
		if !clock.Sleep(c.b.ctx, routesCheck) {
			return false, mqtt.ServerShuttingDown
		}
	}
	return false, nil
}

// mayRetain makes a retained PUBLISH wait after a pause, until the cluster has confirmed that the
// connection still has its client id. On an event loop it returns hold instead of waiting.
func (m *member) mayRetain(c *conn, bt *batch) (hold bool, err error) {
	// the message may have lain in its socket while this broker was paused
	if c.claim() != 0 && m.WasPaused() {
		if !bt.readyToWait(c) {
			return true, nil
		}
		if err := m.Confirm(c.b.ctx, c.sessionKey(), c.claim()); err != nil {
			return false, err
		}
	}
	return false, nil
}

// readyToWait sends what the batch has. It reports false on an event loop, where nothing may wait.
func (bt *batch) readyToWait(c *conn) bool {
	if bt.round != nil {
		return false
	}
	bt.commitNow(c)
	bt.flush()
	return true
}
