package routing

import "time"

// Stall makes the node believe that it has not run for some time. So it has not noticed either that
// it was cut off.
func (n *Node) Stall(d time.Duration) {
	n.coordinator.locked(func() {
		n.view.pause.lastTick = time.Now().Add(-d)
		c := n.view.clock
		c.mu.Lock()
		c.lastRunning = c.atLocked(n.view.pause.lastTick)
		c.mu.Unlock()
		n.gaps.isolatedFrom, n.gaps.wasIsolated = time.Time{}, false
	})
}

// Skew moves the node's clock forward.
func (n *Node) Skew(d time.Duration) {
	n.view.clock.observe(n.view.clock.now() + uint64(d.Microseconds()))
}

// IsPulse reports whether a frame is one of those that nodes send all the time: see pulse.go.
func IsPulse(frame []byte) bool {
	return frame[0] == framePing || frame[0] == frameBusyPing || frame[0] == framePong
}

// KeepsWillOf reports whether the node has a will of a client.
func (n *Node) KeepsWillOf(key string) (keeps bool) {
	n.wills.locked(func() { keeps = n.wills.byKey[key] != nil })
	return keeps
}
