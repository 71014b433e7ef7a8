package roster

import (
	"slices"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/observe/reason"
)

const (
	// A client is missing from awayAtLeast after its disconnect until awayAtMost.
	awayAtLeast = 10 * time.Second
	awayAtMost  = 24 * time.Hour
	// sameTime is by how much the last signs of life may differ in one outage.
	sameTime = time.Minute
	// briefConnection is how long a sensor stays connected that wakes up only to report.
	briefConnection = 10 * time.Second
)

// CauseLost stands for all causes that a failure of the power or of the network can have.
const CauseLost = "lost"

// outageCauses has the Outage.Cause for each cause of a disconnect that nobody has intended.
var outageCauses = map[string]string{
	reason.Word(broker.EndClosed):        CauseLost,
	reason.Word(broker.EndFailed):        CauseLost,
	reason.Word(broker.EndKeepAlive):     CauseLost,
	reason.Word(broker.EndWriteTimeout):  CauseLost,
	reason.Word(broker.EndProtocol):      reason.Word(broker.EndProtocol),
	reason.Word(broker.EndNotAuthorized): reason.Word(broker.EndNotAuthorized),
	reason.Word(broker.EndExpired):       reason.Word(broker.EndExpired),
	reason.Word(broker.EndBusy):          reason.Word(broker.EndBusy),
	reason.Word(broker.EndFault):         reason.Word(broker.EndFault),
}

// An Outage has many clients of one tenant that have left together for one cause, and stay away.
type Outage struct {
	Tenant, Cause string
	Clients       []Client
}

// noteSleep recognizes a sensor that goes to sleep without DISCONNECT.
func (c *record) noteSleep(previous *record) {
	if c.IsConnect() || !previous.IsConnect() {
		c.wasBrief, c.sleeps = previous.wasBrief, previous.sleeps
		return
	}
	isShort := c.LastSeen().Sub(previous.Time()) < briefConnection
	c.wasBrief = isShort && outageCauses[c.Cause()] == CauseLost
	c.sleeps = c.wasBrief && previous.wasBrief
}

// attendance has the clients of one tenant that are expected to be there.
type attendance struct {
	connected int
	leftAt    []time.Time
	missing   map[string][]*record // by Outage.Cause
}

// Outages returns the present outages. connections is how many the broker has, which may be more
// than a roster keeps. The clients that isElsewhere accepts are not missing. It may be nil.
func (r *Roster) Outages(connections int, isElsewhere func(Key) bool) (all []Outage) {
	tenants, listed := r.attendances()
	for tenant, a := range tenants {
		a.connected += max(connections-listed, 0)
		slices.SortFunc(a.leftAt, time.Time.Compare)
		for cause, missing := range a.missing {
			if isElsewhere != nil {
				missing = slices.DeleteFunc(missing, func(c *record) bool { return isElsewhere(c.key()) })
			}
			if together := a.leftTogether(missing, r.Limit()); together != nil {
				all = append(all, Outage{tenant, cause, together})
			}
		}
	}
	return all
}

// attendances returns the tenants that miss a client, and how many connections the roster has.
func (r *Roster) attendances() (tenants map[string]*attendance, connections int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.update()
	now := time.Now()
	tenants = map[string]*attendance{}
	for _, c := range r.clients {
		if c.IsConnect() {
			connections++
			continue
		}
		cause, away := outageCauses[c.Cause()], now.Sub(c.Time())
		isExpected := !c.oneTime && !c.sleeps && !c.elsewhere
		if cause == "" || !isExpected || away < awayAtLeast || away > awayAtMost {
			continue
		}
		if tenants[c.Tenant()] == nil {
			tenants[c.Tenant()] = &attendance{missing: map[string][]*record{}}
		}
		a := tenants[c.Tenant()]
		a.missing[cause] = append(a.missing[cause], c)
	}
	if len(tenants) == 0 {
		return nil, connections
	}
	for _, c := range r.clients {
		switch a := tenants[c.Tenant()]; {
		case a == nil || c.oneTime:
		case c.IsConnect():
			a.connected++
		default:
			a.leftAt = append(a.leftAt, c.Time())
		}
	}
	return tenants, connections
}

// leftTogether returns those of the missing clients that share the time of their failure with many.
//
// A client has failed between its last sign of life and its disconnect. So each has a period, and
// an outage is a moment that lies in many periods. If there is such a moment, then the end of one
// of those periods is one, too.
func (a *attendance) leftTogether(missing []*record, limit int) (together []Client) {
	beginOf := func(c *record) time.Time { return c.LastSeen().Add(-sameTime) }
	begins, ends := make([]time.Time, len(missing)), make([]time.Time, len(missing))
	for i, c := range missing {
		begins[i], ends[i] = beginOf(c), c.Time()
	}
	slices.SortFunc(begins, time.Time.Compare)
	slices.SortFunc(ends, time.Time.Compare)
	var moments []time.Time
	for _, end := range ends {
		failed := countBefore(begins, end) - countBefore(ends, end)
		present := a.connected + len(a.leftAt) - countBefore(a.leftAt, end)
		if areMany(failed, present) || failed >= limit/2 {
			moments = append(moments, end)
		}
	}
	for _, c := range missing {
		next := countBefore(moments, beginOf(c))
		if next < len(moments) && !moments[next].After(c.Time()) {
			together = append(together, c.describe())
		}
	}
	return together
}

// areMany reports whether the failed clients are at least three and half of those that were
// present, or at least ten and a tenth.
func areMany(failed, present int) bool {
	return failed >= 3 && 2*failed >= present || failed >= 10 && 10*failed >= present
}

// countBefore returns how many of some sorted times are before t.
func countBefore(sorted []time.Time, t time.Time) int {
	n, _ := slices.BinarySearchFunc(sorted, t, time.Time.Compare)
	return n
}
