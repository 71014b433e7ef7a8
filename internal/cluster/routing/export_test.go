package routing

import "time"

// Stall makes the node believe that it has not run for some time. So it has not noticed either that
// it was cut off.
func (n *Node) Stall(d time.Duration) {
	n.do(func() {
		n.ticked = time.Now().Add(-d)
		n.clock.running = n.clock.now() - uint64(d.Microseconds())
		n.gaps.isolated, n.gaps.cleared = time.Time{}, false
	})
}

// Skew moves the node's clock forward.
func (n *Node) Skew(d time.Duration) { n.do(func() { n.clock.offset += uint64(d.Microseconds()) }) }
