package broker

import (
	"bytes"

	"github.com/uniomq/unio/store"
)

// The broker at the other end of a bridge retains what it gets last. So a message that may follow
// its own successor there loses its RETAIN flag. See ADR 175.

// simultaneous is the time in milliseconds within which the messages of two clients may be retained
// in one order, and queued in the other.
const simultaneous = 1000

// isReplaced reports whether another client has changed the topic of bt.message since that was
// retained. In a cluster nobody can tell yet, because a message is retained after it was routed.
func (bt *batch) isReplaced() bool {
	m := &bt.message
	if !m.isRetained {
		return false
	}
	current := bt.env.retainedValue(m.stored.Topic)
	if current == nil {
		return len(m.payload) > 0
	}
	return current != m.stored
}

// isOvertaken reports whether the bridge of c may have got the retained message of a topic before
// d, which has waited with an older one.
func (c *conn) isOvertaken(d *store.Delivery) bool {
	old := d.Message
	entry, found := c.b.retained.Get(old.Topic)
	if !found {
		return false
	}
	current := entry.Message
	// If the bridge has brought the value, it needs the flag to see that there was a conflict.
	if bytes.Equal(current.Payload, old.Payload) || c.b.sessionOf(current) == c.sub.key {
		return false
	}
	passesQueue, gap := current.QoS == 0 && d.QoS > 0, current.Accepted-old.Accepted
	if c.b.mode.inCluster() { // There d may be the newer one, which is not retained yet.
		return passesQueue && gap > 0
	}
	return passesQueue || current.ClientID != old.ClientID && max(gap, -gap) < simultaneous
}
