package check

import (
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// boundWill sets the bounds of a will, and reports whether it may be published at all.
func (f *fanOut) boundWill(p *publication) bool {
	conn := p.message.Connection
	c, next := conn.Client, following(conn)
	if !conn.Accepted() || c.Space == plan.NoisyTenant {
		return true
	}
	delay := time.Duration(c.WillDelay) * time.Second
	left, ended := min(f.aliveUntil(conn), f.Settled+while), min(conn.Ended, f.Settled+while)
	nextSent := never
	if next != nil {
		nextSent = next.Sent
	}
	if !f.calm(c.Site, left-moment, ended+delay+while) {
		p.earliest = max(p.earliest, f.calmBefore(left)-moment)
		due := f.calmAfter(c.Site, ended+delay+2*moment) + delay + 2*moment
		// A single broker publishes a will without a delay, even if its client is back at once.
		staysAway := nextSent > due || delay == 0 && !f.setup.IsCluster(c.Site)
		if f.isWillSafe(p) && staysAway && due < f.Settled {
			p.certain, p.latest = true, due
		}
		return true
	}
	if conn.Left > f.Settled {
		return false
	}
	p.earliest = conn.Left - moment
	if conn.Ending == history.Disconnected {
		return nextSent < conn.Left+moment // The new CONNECT may overtake the DISCONNECT.
	}
	if nextSent > ended+delay+moment {
		p.earliest += delay
		p.certain, p.latest = f.smallQueueFor(p) == nil, ended+delay+2*moment
	}
	resumesInTime := next != nil && next.SessionPresent && next.Answered < conn.Left+delay-moment
	return !resumesInTime
}

// isWillSafe reports whether a will must outlast the faults around the end of its connection.
func (f *fanOut) isWillSafe(p *publication) bool {
	conn := p.message.Connection
	mayBeDropped := f.couldNotStore(conn.Sent, never) || f.had(conn.Sent, never, plan.SlowHook)
	return conn.Persistent && conn.Ending != history.Disconnected && p.qos > 0 && !mayBeDropped &&
		f.smallQueueFor(p) == nil && !f.hasUncertainDate(never)
}
