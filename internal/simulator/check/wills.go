package check

import (
	"slices"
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
		due := f.disturbedWillDue(c.Site, ended, delay)
		// A single broker publishes a will without a delay, even if its client is back at once.
		staysAway := nextSent > due || delay == 0 && !f.setup.IsCluster(c.Site)
		switch {
		case conn.Ending == history.Disconnected || conn.Left > f.Settled:
		case !staysAway || due >= f.Settled:
			f.waive("a will in a disturbance, whose client was soon back")
		case !f.isWillSafe(p, due):
			f.waive("a will in a disturbance, which may have destroyed it")
		default:
			f.count("a will in a disturbance, which must be published")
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

// disturbedWillDue returns when a will must be published if a disturbance follows the end of its
// connection. A broker cannot know when it has crashed, so each start begins the delay anew.
func (tl *timeline) disturbedWillDue(site int, ended, delay time.Duration) time.Duration {
	wait := delay + 2*moment
	calm := tl.calmAfter(site, ended+wait)
	for _, d := range tl.disturbances(site, calm, never) {
		if delay > 0 && slices.Contains(processEnds, d.Do) && d.From <= calm+wait {
			calm = max(calm, tl.calmAfter(site, d.To))
		}
	}
	return calm + wait
}

// isWillSafe reports whether a will must outlast the faults from the end of its connection until it
// is due.
func (f *fanOut) isWillSafe(p *publication, due time.Duration) bool {
	conn := p.message.Connection
	mayBeDropped := f.couldNotStore(conn.Sent, due) || f.had(conn.Sent, due, plan.SlowHook)
	isKept := conn.Persistent || f.hasHolders(conn, due) || f.hasWillRecord(conn, due)
	return isKept && p.qos > 0 && !mayBeDropped && f.smallQueueFor(p) == nil &&
		!f.hasUncertainDate(due)
}

// hasWillRecord reports whether a single broker must have had the will of a clean session on its
// disk until a time. It writes the will lazily, but before all that the client publishes.
func (tl *timeline) hasWillRecord(conn *history.Connection, until time.Duration) bool {
	if tl.setup.IsCluster(conn.Client.Site) {
		return false
	}
	isSynced := func(m *history.Message) bool {
		return m.Connection == conn && m.Sends == 1 && m.Retain && m.Acknowledged() && !m.IsWill
	}
	if slices.ContainsFunc(conn.Client.Messages, isSynced) {
		return true
	}
	written := conn.Answered + 2*time.Second
	return !tl.had(conn.Sent, until, diskFaults...) && !tl.had(conn.Sent, until, plan.Pause) &&
		!tl.had(conn.Sent, written, processEnds...) &&
		!tl.had(conn.Sent, written+lazySync, plan.PowerCut, plan.Blackout)
}

// lazySync is how long a single broker may leave a write without a sync if nobody waits for it.
const lazySync = 15 * time.Second

// hasHolders reports whether some node must have had the will of a clean session in its memory
// until a time. In a cluster two other nodes have a copy, unless the client has connected in a
// disturbance. A node that stops in order must pass on what only it has.
func (tl *timeline) hasHolders(conn *history.Connection, until time.Duration) bool {
	site := conn.Client.Site
	if !tl.setup.IsCluster(site) || !tl.calm(site, conn.Sent, conn.Answered) {
		return false
	}
	from := tl.calmBefore(tl.aliveUntil(conn))
	// After a single disturbance, the will is published before the next one can destroy it.
	publishedBy := tl.aliveUntil(conn) + history.Recovery +
		time.Duration(conn.Client.WillDelay)*time.Second
	if all := tl.disturbances(site, from, publishedBy); len(all) == 1 &&
		slices.Contains(restarts, all[0].Do) && all[0].Node == conn.Node {
		return true
	}
	if tl.had(from, until, plan.KillAll, plan.Blackout) {
		return false
	}
	ends := 0
	for _, d := range tl.disturbances(site, from, until) {
		if slices.Contains(processEnds, d.Do) {
			ends++
		}
	}
	return ends <= 1
}
