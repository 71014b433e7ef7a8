package broker

import (
	"sync/atomic"

	"github.com/uniomq/unio/mqtt"
)

// countUp adds one to n, and reports false if n has reached the limit already. A limit of 0 or less
// means no limit.
func countUp(n *atomic.Int64, limit int) bool {
	for {
		now := n.Load()
		if limit > 0 && now >= int64(limit) {
			return false
		}
		if n.CompareAndSwap(now, now+1) {
			return true
		}
	}
}

// atCapacity returns an error if there are too many connections for one more client. The broker
// calls it before it authenticates the client. It returns nil if the client may take over the
// session of a connected one, because then the number of connections may stay the same. takeSlot
// decides about that later.
func (c *conn) atCapacity() error {
	var err error
	if n := c.b.options.Load().MaxConnections; n > 0 &&
		c.b.counters.connections.Load() >= int64(n) {
		err = c.b.fullBroker()
	} else if n := c.ns.MaxConnections; n > 0 && c.ns.count.Load() >= int64(n) {
		err = c.fullListener()
	}
	// If the login chooses the tenant, the key of the session is not known yet.
	if err != nil && !c.ns.TenantFromLogin && c.b.sessions.connOf(c.sessionKey()) == nil {
		return err
	}
	return nil
}

func (e *environment) fullBroker() error {
	return byOption("global_max_connections", e.options.Load().MaxConnections, ErrMaxConnections)
}

func (c *conn) fullListener() error {
	return byOption("max_connections", c.ns.MaxConnections, ErrMaxConnections)
}

// takeSlot counts an accepted client for MaxConnections, of the broker and of its listener. It
// returns an error if there are too many. If the client takes over the session from old, it also
// takes the places of old. Otherwise old is nil. The caller holds the session, which guards
// hasSlot.
func (c *conn) takeSlot(old *conn) error {
	b := c.b
	if old != nil && !old.hasSlot {
		old = nil
	}
	moves := old != nil && old.ns.usage != c.ns.usage
	if (old == nil || moves) && !countUp(&c.ns.count, c.ns.MaxConnections) {
		return c.fullListener()
	}
	if old == nil && !countUp(&b.counters.connections, b.options.Load().MaxConnections) {
		c.ns.count.Add(-1)
		return b.fullBroker()
	}
	if moves {
		old.ns.count.Add(-1)
	}
	if old != nil {
		old.hasSlot = false
		old.countVersion(-1)
	}
	c.hasSlot = true
	c.countVersion(1)
	return nil
}

// countVersion adds n to the clients of the listener that have the version of c.
func (c *conn) countVersion(n int64) { c.ns.versions[c.version-mqtt.V31].Add(n) }

// releaseSlot ends what takeSlot began, unless another connection has taken over the places.
func (c *conn) releaseSlot() {
	if c.hasSlot {
		c.hasSlot = false
		c.countVersion(-1)
		c.ns.count.Add(-1)
		c.b.counters.connections.Add(-1)
	}
}
