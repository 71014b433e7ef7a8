package check

import (
	"slices"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// timeline knows when each site was disturbed, and so how long a server may have taken for
// something.
type timeline struct {
	*history.History
	setup  *plan.Setup
	counts map[string]int // It becomes Verdict.Counts.
}

// aftermath returns the time in which clients may notice a disturbance. It begins a moment early,
// because a fault also hits what is under way.
func aftermath(d *history.Disturbance) history.Period {
	return history.Period{From: d.From - moment, To: d.To + history.Recovery}
}

// aftermathAt is aftermath for the clients of a site. A single broker works as soon as it has
// started again.
func (tl *timeline) aftermathAt(site int, d *history.Disturbance) history.Period {
	period := aftermath(d)
	if !tl.setup.IsCluster(site) && slices.Contains(restarts, d.Do) {
		period.To = d.To + moment
	}
	return period
}

// disturbances returns those of a site whose aftermath touches a period.
func (tl *timeline) disturbances(site int, from, to time.Duration) (all []*history.Disturbance) {
	for _, d := range tl.Disturbances {
		if slices.Contains(d.Sites, site) && tl.aftermathAt(site, d).Overlaps(from, to) {
			all = append(all, d)
		}
	}
	return all
}

// calm reports whether a site must have worked perfectly in a period.
func (tl *timeline) calm(site int, from, to time.Duration) bool {
	return len(tl.disturbances(site, from, to)) == 0
}

// calmFor is calm for a client. The noisy tenant is never left in peace, because its rate limit
// delays all its packets.
func (tl *timeline) calmFor(c *history.Client, from, to time.Duration) bool {
	return c.Space != plan.NoisyTenant && tl.calm(c.Site, from, to)
}

// had reports whether the aftermath of one of some actions, at any site, touches a period.
func (tl *timeline) had(from, to time.Duration, actions ...plan.Action) bool {
	return slices.ContainsFunc(tl.Disturbances, func(d *history.Disturbance) bool {
		return slices.Contains(actions, d.Do) && aftermath(d).Overlaps(from, to)
	})
}

// hadEver reports whether one of some actions has begun before a time.
func (tl *timeline) hadEver(before time.Duration, actions ...plan.Action) bool {
	return tl.had(-never, before, actions...)
}

// beganInCluster reports whether the message of a violation, or else its connection, is from a
// time at which its site was a cluster. A dissolved one has no exceptions for what comes later.
func (tl *timeline) beganInCluster(v *violation) bool {
	began := -never
	if v.publication != nil {
		began = v.publication.message.Sent
	} else if v.connection != nil {
		began = v.connection.Sent
	}
	isDissolved := slices.ContainsFunc(tl.Disturbances, func(d *history.Disturbance) bool {
		return d.Do == plan.Dissolve && slices.Contains(d.Sites, v.site) && d.To < began
	})
	return tl.setup.IsCluster(v.site) && !isDissolved
}

// hasUncertainDate reports whether the cluster's date may have been wrong before a time. One wrong
// clock has that effect only for a moment after all nodes have restarted.
func (tl *timeline) hasUncertainDate(at time.Duration) bool {
	if tl.hadEver(at, plan.BootAhead) {
		return true
	}
	if tl.hadEver(at, plan.SetClock) && tl.hadEver(at, processEnds...) {
		return true
	}
	return tl.hadEver(at, clockFaults...) && (tl.wrongClocks() > 1 ||
		tl.hadEver(at, siteEnds...) || tl.nodesWith(processEnds...) > 2)
}

// mayShowDateTwice reports whether a clock may have shown a date twice before a time. A server then
// takes it for the later one.
func (tl *timeline) mayShowDateTwice(at time.Duration) bool {
	return tl.hasUncertainDate(at) ||
		slices.ContainsFunc(tl.Disturbances, func(d *history.Disturbance) bool {
			return d.Do == plan.SetClock && d.From <= at && (d.Amount < 0 || d.For > 0)
		})
}

// wasShownAtAStart reports whether a node with a clock that is behind has shown a date again,
// before it had the time of its cluster.
func (tl *timeline) wasShownAtAStart(date time.Duration) bool {
	return slices.ContainsFunc(tl.Disturbances, func(d *history.Disturbance) bool {
		shown := date - time.Duration(d.Amount)
		return d.Do == plan.WrongClock && d.Amount < 0 && d.Overlaps(shown-moment, shown+moment)
	})
}

// keepsDatesInOrder reports whether a site has given no message an earlier date than the one
// before.
func (tl *timeline) keepsDatesInOrder(site int) bool {
	return !tl.setup.IsCluster(site) && !tl.hadEver(never, plan.SetClock, plan.BootAhead)
}

// followsWronglyDated reports whether an earlier CONNECT of a client was never accepted, and went
// to a node that was starting while another node was down. Its clock was wrong, or all nodes were
// starting, so that the cluster's first date may have come from the wrong clock of another one.
func (tl *timeline) followsWronglyDated(conn *history.Connection) bool {
	return slices.ContainsFunc(conn.Client.Connections, func(earlier *history.Connection) bool {
		isFirstDate := tl.had(earlier.Sent, earlier.Sent, siteEnds...)
		hasWrongClock, isAlone := false, false
		for _, d := range tl.Disturbances {
			if !aftermath(d).Overlaps(earlier.Sent, earlier.Sent) {
				continue
			}
			isDecisive := d.Node == earlier.Node || isFirstDate
			hasWrongClock = hasWrongClock || isDecisive && slices.Contains(clockFaults, d.Do)
			isAlone = isAlone || d.Node != earlier.Node && slices.Contains(processEnds, d.Do)
		}
		return earlier.Sent < conn.Sent && !earlier.Accepted() && hasWrongClock && isAlone
	})
}

// isDatedTooEarly reports whether a client has connected to a node that was alone after all nodes
// had ended, and whose clock was behind. An earlier connection then has the higher number.
func (tl *timeline) isDatedTooEarly(conn *history.Connection) bool {
	return slices.ContainsFunc(tl.Disturbances, func(end *history.Disturbance) bool {
		isBehind := func(d *history.Disturbance) bool {
			return slices.Contains(clockFaults, d.Do) && d.Node == conn.Node && d.Amount < 0 &&
				d.Overlaps(end.From, conn.Sent)
		}
		return slices.Contains(siteEnds, end.Do) && end.Overlaps(conn.Sent, conn.Sent) &&
			slices.ContainsFunc(tl.Disturbances, isBehind)
	})
}

// wrongClocks returns how many nodes have ever had a wrong clock.
func (tl *timeline) wrongClocks() int { return tl.nodesWith(clockFaults...) }

// nodesWith returns how many nodes have ever had one of some disturbances.
func (tl *timeline) nodesWith(actions ...plan.Action) int {
	return tl.nodesHit(-never, never, actions...)
}

// nodesHit returns how many nodes the aftermaths of some actions have touched in a period.
func (tl *timeline) nodesHit(from, to time.Duration, actions ...plan.Action) int {
	nodes := make(map[int]bool)
	for _, d := range tl.Disturbances {
		if slices.Contains(actions, d.Do) && aftermath(d).Overlaps(from, to) {
			nodes[d.Node] = true
		}
	}
	return len(nodes)
}

// faultsIn returns how many faults and operations, at any site, may have been noticed in a period.
func (tl *timeline) faultsIn(from, to time.Duration) (n int) {
	for _, d := range tl.Disturbances {
		if d.Do != plan.Create && aftermath(d).Overlaps(from, to) {
			n++
		}
	}
	return n
}

// calmAfter returns the first time from t on at which a site is calm.
func (tl *timeline) calmAfter(site int, t time.Duration) time.Duration {
	for t < never {
		open := tl.disturbances(site, t, t)
		if len(open) == 0 {
			break
		}
		t = tl.aftermathAt(site, open[0]).To + 1
	}
	return t
}

// calmBefore returns the last time up to t at which nothing at all was disturbed.
func (tl *timeline) calmBefore(t time.Duration) time.Duration {
	for _, d := range slices.Backward(tl.Disturbances) {
		if aftermath(d).Overlaps(t, t) {
			return tl.calmBefore(aftermath(d).From - 1)
		}
	}
	return t
}

// allCalm reports whether no site, link or webhook was disturbed in a period.
func (tl *timeline) allCalm(from, to time.Duration) bool {
	return !slices.ContainsFunc(tl.Disturbances, func(d *history.Disturbance) bool {
		return aftermath(d).Overlaps(from, to)
	})
}

// The actions that have something in common.
var (
	// processEnds end a server.
	processEnds = []plan.Action{
		plan.Kill, plan.KillAll, plan.PowerCut, plan.Blackout, plan.WrongClock, plan.DiskFails,
		plan.FlipBit, plan.EmptyDisk, plan.OldDisk, plan.Restore, plan.Restart, plan.Retire,
		plan.Replace, plan.RemoveRunning, plan.StopAll, plan.BootAhead, plan.Upgrade,
		plan.Dissolve,
	}
	// clockFaults give one node another clock than the others.
	clockFaults = []plan.Action{plan.WrongClock, plan.SetClock}
	// siteEnds end all servers of a site.
	siteEnds = []plan.Action{plan.KillAll, plan.Blackout, plan.StopAll}
	// restarts end a server, and do nothing else.
	restarts = []plan.Action{plan.Kill, plan.PowerCut, plan.Restart}
	// standstills may keep a server from reading its sockets.
	standstills = []plan.Action{
		plan.Pause, plan.DiskHangs, plan.DiskSlow, plan.DiskFull,
		plan.SlowHook,
	}
	fullDisks  = []plan.Action{plan.DiskFull, plan.DiskNearlyFull}
	diskFaults = []plan.Action{
		plan.DiskFull, plan.DiskNearlyFull, plan.DiskSlow, plan.DiskHangs, plan.DiskFails,
	}
	slowLinks = []plan.Action{plan.SlowLink, plan.SlowNode, plan.SlowSite}
)

// routedBy returns when a site has routed what it has acknowledged at a time. A cluster may keep a
// message in its publisher's session until its subscribers can be reached.
func (tl *timeline) routedBy(site int, acknowledged time.Duration) time.Duration {
	if !tl.setup.IsCluster(site) {
		return acknowledged
	}
	return tl.calmAfter(site, acknowledged+moment)
}

// aliveUntil returns when a connection has stopped working. After a power cut, its client may
// notice that much later.
func (tl *timeline) aliveUntil(conn *history.Connection) time.Duration {
	until := conn.Left
	for _, d := range tl.Disturbances {
		hits := d.Do == plan.PowerCut && d.Node == conn.Node ||
			d.Do == plan.Blackout && slices.Contains(d.Sites, conn.Client.Site)
		if hits && conn.Sent <= d.From+moment {
			until = min(until, d.From)
		}
	}
	return until
}

// mayHaveExpired reports whether a session may have expired between two connections. A server may
// have seen the first one end long before its client has.
func (tl *timeline) mayHaveExpired(last, next *history.Connection) bool {
	expiry := time.Duration(last.Client.Expiry) * time.Second
	ended := max(tl.calmBefore(tl.aliveUntil(last)), last.Sent)
	return expiry > 0 &&
		(next.Answered-ended > expiry-moment || tl.clockMovedWhileDown(ended, next.Answered))
}

// clockMovedWhileDown reports whether a clock was set in a period, while its server was down or
// about to end. The next one takes the difference for downtime.
func (tl *timeline) clockMovedWhileDown(from, to time.Duration) bool {
	isDown := func(node int, at time.Duration) bool {
		return from-moment <= at && at <= to &&
			slices.ContainsFunc(tl.Disturbances, func(d *history.Disturbance) bool {
				hits := d.Node == node || slices.Contains(siteEnds, d.Do)
				stops := slices.Contains(processEnds, d.Do) || slices.Contains(standstills, d.Do)
				return hits && stops && d.Overlaps(at, at+2*moment)
			}) && tl.had(at, to, processEnds...)
	}
	return slices.ContainsFunc(tl.Disturbances, func(d *history.Disturbance) bool {
		return d.Do == plan.SetClock && (isDown(d.Node, d.From) || isDown(d.Node, d.To))
	})
}

// hadUnheardCleanStart reports whether the client's last clean sessions before a persistent one
// have all begun in a disturbance.
func (tl *timeline) hadUnheardCleanStart(conn *history.Connection) (isUnheard bool) {
	for _, e := range conn.Client.Connections {
		if e.Sent < conn.Sent && e.Accepted() && !e.Persistent {
			isUnheard = !tl.calm(conn.Client.Site, e.Sent, e.Answered)
		}
	}
	return conn.Persistent && isUnheard
}

// transit returns how long a message may take to reach the node with its publisher's session.
func (tl *timeline) transit(message *history.Message) time.Duration {
	c, longest := message.Connection.Client, 100*time.Millisecond
	if c.Space == plan.NoisyTenant {
		return never
	}
	// The broker reads nothing behind a SUBSCRIBE that waits for a stream or a queue.
	if slices.ContainsFunc(message.Connection.Requests, func(r *history.Request) bool {
		return r.Filter[0] == '$' && r.Sent <= message.Sent && message.Sent < r.Answered
	}) && !tl.calm(c.Site, message.Sent, message.Sent) {
		return never
	}
	mayBeProxied := c.Persistent && tl.setup.IsCluster(c.Site)
	for _, d := range tl.disturbances(c.Site, message.Sent, message.LastSent) {
		switch {
		case mayBeProxied && slices.Contains(slowLinks, d.Do):
			longest += 2 * time.Duration(d.Amount)
		case mayBeProxied && d.From <= message.LastSent+longest, slices.Contains(standstills, d.Do):
			return never
		}
	}
	return longest
}

// silenceDue adds to the time at which a report is due all that may have held it up. The downtime
// of a single broker only pauses the period, and each crash may add a twentieth of it.
func (tl *timeline) silenceDue(o *history.Object, due time.Duration) time.Duration {
	from := due - plan.SilencePeriod - while
	for _, d := range tl.Disturbances {
		isRestart := slices.Contains(restarts, d.Do)
		switch {
		case !aftermath(d).Overlaps(from, due):
		case !isRestart || tl.setup.IsCluster(o.Site):
			return never
		case d.Overlaps(from, due):
			due += d.To - d.From
			if d.Do == plan.Kill || d.Do == plan.PowerCut {
				due += plan.SilencePeriod / 20
			}
		}
	}
	if tl.hadEver(due, plan.BootAhead, plan.TargetHangs, plan.TargetRefuses) ||
		tl.hadEver(due, clockFaults...) {
		return never
	}
	return due
}

// settledBy returns when a delivery must have left the queue of its session.
func (tl *timeline) settledBy(d *history.Delivery) time.Duration {
	c := d.Connection.Client
	done := min(d.Acked, d.Connection.Left) + moment/2
	if tl.calmFor(c, d.At, done) && done < d.Connection.Left {
		return done
	}
	// The acknowledgement may be delayed, or an exchange at QoS 2 may go on in a later connection.
	// A loss of power may undo it until then.
	if done >= d.Connection.Left || tl.had(done, tl.calmAfter(c.Site, done), plan.PowerCut) {
		done = min(successorAnswered(d.Connection)+moment, never)
	}
	return tl.calmAfter(c.Site, done) + while/2
}
