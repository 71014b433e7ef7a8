package roster

import (
	"cmp"
	"slices"
	"sync"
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
	// fewest is how many clients an outage has at least.
	fewest = 3
	// maxOutages is how many outages of one tenant and cause are told apart.
	maxOutages = 8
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
	// Number tells it apart from the other open outages of its tenant and cause.
	Number  int
	Began   time.Time
	Clients []Client
}

// openOutages remembers when the outages have happened. So an outage lasts while its clients are
// missing, whoever else comes or goes.
type openOutages struct {
	mu sync.Mutex
	// moments has the time of each outage by its Number, or zero.
	moments map[outageKind]*[maxOutages]time.Time
}

type outageKind struct{ tenant, cause string }

// isMissing reports whether a client has left against its will, and is overdue.
func (c *record) isMissing(now time.Time) bool {
	if c.IsConnect() || c.oneTime || c.elsewhere || outageCauses[c.Cause()] == "" {
		return false
	}
	away, patience := now.Sub(c.Time()), time.Duration(c.patience)*time.Second
	isOverdue := c.patience != endless && now.Sub(c.LastSeen()) >= patience
	return isOverdue && away >= awayAtLeast && away <= awayAtMost
}

// earliestFailure and Time are the ends of the period in which a missing client has failed.
func (c *record) earliestFailure() time.Time { return c.LastSeen().Add(-sameTime) }

// attendance has the clients of one tenant that are expected to be there.
type attendance struct {
	connected int
	leftAt    []time.Time
	missing   map[string][]*record // by Outage.Cause
}

// Outages returns the present outages. connections is how many the broker has, which may be more
// than a roster keeps. The clients that isElsewhere accepts are not missing.
func (r *Roster) Outages(connections int, isElsewhere func(Key) bool) (all []Outage) {
	tenants, listed := r.attendances()
	open := &r.outages
	open.mu.Lock()
	defer open.mu.Unlock()
	earlier := open.moments
	open.moments = map[outageKind]*[maxOutages]time.Time{}
	for tenant, a := range tenants {
		a.connected += max(connections-listed, 0)
		slices.SortFunc(a.leftAt, time.Time.Compare)
		for cause, missing := range a.missing {
			missing = slices.DeleteFunc(missing,
				func(c *record) bool { return isElsewhere(c.key()) })
			kind := outageKind{tenant, cause}
			open.moments[kind] = cmp.Or(earlier[kind], new([maxOutages]time.Time))
			all = append(all, a.outages(kind, open.moments[kind], missing, r.Limit())...)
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
		}
		if !c.isMissing(now) {
			continue
		}
		if tenants[c.Tenant()] == nil {
			tenants[c.Tenant()] = &attendance{missing: map[string][]*record{}}
		}
		a, cause := tenants[c.Tenant()], outageCauses[c.Cause()]
		a.missing[cause] = append(a.missing[cause], c)
	}
	if len(tenants) == 0 {
		return nil, connections
	}
	for _, c := range r.clients {
		switch a := tenants[c.Tenant()]; {
		case a == nil:
		case c.IsConnect():
			a.connected++
		case !c.oneTime && c.patience != endless:
			a.leftAt = append(a.leftAt, c.Time())
		}
	}
	return tenants, connections
}

// outages gives the missing clients to the known moments, and looks for new ones among the rest.
func (a *attendance) outages(
	kind outageKind, moments *[maxOutages]time.Time, missing []*record, limit int,
) (all []Outage) {
	gather := func(number int) {
		o := Outage{Tenant: kind.tenant, Cause: kind.cause, Number: number, Began: moments[number]}
		missing = slices.DeleteFunc(missing, func(c *record) bool {
			isPart := !o.Began.Before(c.earliestFailure()) && !o.Began.After(c.Time())
			if isPart {
				o.Clients = append(o.Clients, c.describe())
			}
			return isPart
		})
		if len(o.Clients) < fewest {
			moments[number] = time.Time{}
			return
		}
		all = append(all, o)
	}
	var unused []int
	for number, moment := range moments {
		if moment.IsZero() {
			unused = append(unused, number)
		} else {
			gather(number)
		}
	}
	for _, number := range unused {
		moments[number] = a.worstMoment(missing, limit)
		if moments[number].IsZero() {
			break
		}
		gather(number)
	}
	return all
}

// worstMoment returns the time that lies in the periods of most clients, if these are many, and
// otherwise zero. The end of one of the periods is always such a time.
func (a *attendance) worstMoment(missing []*record, limit int) (worst time.Time) {
	begins, ends := make([]time.Time, len(missing)), make([]time.Time, len(missing))
	for i, c := range missing {
		begins[i], ends[i] = c.earliestFailure(), c.Time()
	}
	slices.SortFunc(begins, time.Time.Compare)
	slices.SortFunc(ends, time.Time.Compare)
	most := 0
	for _, end := range ends {
		failed := countBefore(begins, end) - countBefore(ends, end)
		present := a.connected + len(a.leftAt) - countBefore(a.leftAt, end)
		if failed > most && (areMany(failed, present) || failed >= limit/2) {
			most, worst = failed, end
		}
	}
	return worst
}

// areMany reports whether the failed clients are at least three and half of those that were
// present, or at least ten and a tenth.
func areMany(failed, present int) bool {
	return failed >= fewest && 2*failed >= present || failed >= 10 && 10*failed >= present
}

// countBefore returns how many of some sorted times are before t.
func countBefore(sorted []time.Time, t time.Time) int {
	n, _ := slices.BinarySearchFunc(sorted, t, time.Time.Compare)
	return n
}
