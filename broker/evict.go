package broker

import (
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// Evict ends the connection of a client that has connected to another broker. If the client has no
// stored session there, that of this broker ends, too. key is the store.Key of the client. Evict
// waits until that is durable.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
func (b *Broker) Evict(key string, stored bool) error {
	return b.cluster.evict(key, stored)
}

// evict closes the connection of a client that has connected to another broker. Unless stored says
// that the client goes on with its stored session, evict also removes that, and waits for the
// store.
func (m *member) evict(key string, stored bool) error {
	if !m.endEvicted(m.sessions.Find(key)) || stored {
		return nil
	}
	var ended store.Ref
	if sub := m.sessions.HoldKey(key); sub != nil { // An earlier CONNECT may be storing it.
		defer m.sessions.Release(sub)
		ended = m.endEvictedSession(sub)
	}
	if ended == 0 {
		// The session may have ended earlier, with a removal that is not durable yet.
		ended = m.mode.removals(key).Find(key)
	}
	if ended == 0 {
		return nil
	}
	bt := m.newBatch()
	done := bt.stageRemoval(key, ended)
	bt.finish(nil)
	return <-done
}

// endEvictedSession ends a stored session in memory, and returns its Ref. It returns 0 if the
// session stays, or is not stored. The caller holds sub.
func (m *member) endEvictedSession(sub *subscriber) store.Ref {
	if sub.Ref() == 0 || !m.endEvicted(sub) {
		return 0
	}
	if c := sub.conn.Load(); c != nil {
		m.sessions.leave(sub, c)
	}
	if !sub.state.HasEnded() {
		m.sessions.beginRemoval(sub)
	}
	return sub.Ref()
}

// endEvicted closes the connection of a session, which may be nil. It returns false if the session
// stays: it is that of a mailbox, or its client has come back meanwhile.
func (m *member) endEvicted(sub *subscriber) bool {
	if sub == nil {
		return true
	}
	c := sub.conn.Load()
	// A parked session is a closed mailbox that the program keeps, and no client can use its id.
	if sub.mailbox.Load() != nil || m.router.isParked(sub) || c != nil && c.holdsClaim() {
		return false
	}
	if c != nil {
		c.readRest(m.ctx) // it may have DISCONNECT
		c.Close(mqtt.SessionTakenOver)
	}
	return true
}

// claim returns the number of the connection's claim to its client id; 0: it has none.
func (c *conn) claim() uint64 {
	if c.extra == nil {
		return 0
	}
	return c.extra.claim
}

// holdsClaim reports whether no later connection of the cluster has the client id.
func (c *conn) holdsClaim() bool { return c.b.cluster.Holds(c.sessionKey(), c.claim()) }
