package check

import (
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// checkStatus judges what nodes have said of themselves while their clients have waited.
func (m *model) checkStatus() {
	for _, p := range m.Probes {
		c := p.Connection.Client
		// A hook belongs to the program that embeds the server, and is no part of its status. Nor
		// is a socket that a power cut has left behind.
		isOwnFault := !m.had(p.Since, p.At, plan.SlowHook) &&
			m.aliveUntil(p.Connection) >= min(p.Connection.Left, p.At)
		if !isOwnFault || !p.IsAnswered {
			m.waive("a status while a client waits for a hook, or for a node that is silent")
			continue
		}
		if !m.outlastsStatus(&p) {
			m.waive("a status of a node that has just started, or just recovered")
			continue
		}
		kinds := m.kindsThatExplain(&p)
		if slices.Contains(kinds, "dropped") && m.had(p.Since, p.At, plan.SetClock) {
			m.waive("a status about the drops of the last minutes, while the clock was set")
			continue
		}
		m.count("a status while a client waits")
		namesCause := func(problem history.Problem) bool {
			// The warnings of the kind broker are about features, and explain no wait.
			return slices.Contains(kinds, problem.Kind) && problem.IsAboutNow() &&
				(problem.Kind != "broker" || problem.Severity == "error")
		}
		if !slices.ContainsFunc(p.Problems, namesCause) {
			m.report(violation{
				rule: greenWhileBroken, at: p.At, since: p.Since, site: c.Site,
				connection: p.Connection, waiting: p.Waiting,
			}, "node%d has no problem of the kinds %v, but %v, while %s has waited %.0f s for %s",
				p.Connection.Node, kinds, kindsOf(p.Problems), c.ID,
				(p.At - p.Since).Seconds(), p.Waiting)
		}
	}
}

// outlastsStatus reports whether the wait of a client is the node's to explain: the node has run
// all the time, and has not accepted the client at its next attempt.
func (m *model) outlastsStatus(p *history.Probe) bool {
	conn := p.Connection
	hasStarted := slices.ContainsFunc(m.Disturbances, func(d *history.Disturbance) bool {
		stops := d.Do == plan.Pause || slices.Contains(processEnds, d.Do)
		hits := stops && d.Node == conn.Node ||
			slices.Contains(d.Sites, conn.Client.Site) && slices.Contains(siteEnds, d.Do)
		return hits && d.Overlaps(p.Since, p.At)
	})
	isJustOver := func(d *history.Disturbance) bool {
		return p.At-catchUp <= d.To && d.To <= max(p.At, p.Answered)
	}
	hasJustHung := slices.ContainsFunc(m.Disturbances, func(d *history.Disturbance) bool {
		return d.Do == plan.DiskHangs && d.Node == conn.Node && isJustOver(d)
	})
	switch {
	case hasStarted:
		return false
	// A disk that answers again counts as slow only after some seconds.
	case hasJustHung && m.had(p.At, p.At, plan.DiskSlow):
		return false
	case m.setup.IsCluster(conn.Client.Site) && m.isCatchingUp(conn.Client.Site, p.At):
		return false
	case p.Waiting == history.SlowAnswers: // The last slow answer has come already.
		return !slices.ContainsFunc(m.Disturbances, isJustOver)
	case p.Waiting != history.Acceptance:
		return true
	}
	all := conn.Client.Connections
	next := slices.IndexFunc(all, func(c *history.Connection) bool { return c.Left > p.At })
	return next >= 0 && all[next].Node == conn.Node && !all[next].Accepted()
}

// catchUp is how long after a disturbance its consequences may still delay a request.
const catchUp = 3 * moment

// isCatchingUp reports whether the last disturbance of a site has ended so shortly before a time
// that the requests which have waited for it may still be under way.
func (tl *timeline) isCatchingUp(site int, at time.Duration) bool {
	var lastEnd time.Duration
	for _, d := range tl.disturbances(site, at, at) {
		if d.From <= at {
			lastEnd = max(lastEnd, d.To)
		}
	}
	return at-catchUp <= lastEnd && lastEnd <= at
}

func kindsOf(all []history.Problem) (kinds []string) {
	for _, problem := range all {
		if problem.IsAboutNow() && !slices.Contains(kinds, problem.Kind) {
			kinds = append(kinds, problem.Kind)
		}
	}
	return kinds
}

// kindsThatExplain returns those that would tell an operator why the client of a probe waits.
func (m *model) kindsThatExplain(p *history.Probe) (kinds []string) {
	c := p.Connection.Client
	if m.had(p.Since, p.At, diskFaults...) {
		kinds = append(kinds, "store")
	}
	if !m.calm(c.Site, p.Since, p.At) {
		kinds = append(kinds, "broker")
		if m.setup.IsCluster(c.Site) {
			kinds = append(kinds, "machine")
		}
	}
	// Before MQTT 5.0, a message that is refused gets no answer, also after there is room again.
	mayBeRefused := m.couldNotStore(p.Since, p.Since) || m.hasSmallQueue() ||
		m.wasPausedWhileRefusing(p.Since, p.Since)
	if c.Version < 5 && strings.HasPrefix(p.Waiting, "PUBLISH") && mayBeRefused {
		kinds = append(kinds, "dropped")
	}
	// A node that is drained sends its clients to other servers on purpose, and lists them.
	drainsNode := func(d *history.Disturbance) bool {
		return d.Do == plan.Drain && d.Node == p.Connection.Node && d.Overlaps(p.At, p.At)
	}
	if p.Waiting == history.Acceptance && slices.ContainsFunc(m.Disturbances, drainsNode) {
		kinds = append(kinds, "refused")
	}
	if m.hasSmallQueue() {
		kinds = append(kinds, "queue")
	}
	if c.Space == plan.NoisyTenant {
		kinds = append(kinds, "limited")
	}
	return kinds
}
