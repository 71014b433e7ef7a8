package roster

import (
	"cmp"
	"maps"
	"net"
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
	// After a restart, a client has its keep alive and restartGrace to return.
	restartGrace = 30 * time.Second
	// sameTime is by how much the last signs of life may differ in one outage.
	sameTime = time.Minute
	// fewest is how many clients an outage has at least.
	fewest = 3
	// maxOutages is how many outages of one tenant and cause are told apart.
	maxOutages = 8
)

// CauseLost stands for all causes that a failure of the power or of the network can have.
const CauseLost = "lost"

// outageCauses has the Outage.Cause for each cause after which a client is expected back.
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
	reason.Shutdown.Cause:                reason.Shutdown.Cause,
}

// An Outage has many clients of one tenant that have left together for one cause, and stay away.
type Outage struct {
	Tenant, Cause string
	// Number tells it apart from the other open outages of its tenant and cause.
	Number  int
	Began   time.Time
	Clients []MissingClient
	// FirstNode is the index of the first Attendances that have one of the clients.
	FirstNode int
}

// A MissingClient has left against its will, and is overdue.
type MissingClient struct {
	LastSeen time.Time `json:"last_seen"`
	LeftAt   time.Time `json:"left_at"`
	Cause    string    `json:"cause"`
	Address  string    `json:"address,omitempty"`
	Listener string    `json:"listener,omitempty"`
	User     string    `json:"user,omitempty"`

	node int // Outages sets it, for Outage.FirstNode.
}

// Host returns the address without its port.
func (c *MissingClient) Host() string {
	host, _, _ := net.SplitHostPort(c.Address)
	return host
}

// openOutages remembers when the outages have happened. So an outage lasts while its clients are
// missing, whoever else comes or goes.
type openOutages struct {
	mu sync.Mutex
	// moments has the time of each outage by its Number, or zero.
	moments map[outageKind]*[maxOutages]time.Time
}

type outageKind struct{ tenant, cause string }

// isMissing reports whether a client has left against its will, and is overdue. started is when
// this broker has begun to serve.
func (c *record) isMissing(now, started time.Time) bool {
	if c.IsConnect() || c.oneTime || c.elsewhere || outageCauses[c.Cause()] == "" {
		return false
	}
	sinceStart := min(now.Sub(started), now.Sub(c.Time()))
	if c.Cause() == reason.Shutdown.Cause && sinceStart < c.KeepAlive()+restartGrace {
		return false
	}
	away, patience := now.Sub(c.Time()), time.Duration(c.patience)*time.Second
	isOverdue := c.patience != endless && now.Sub(c.LastSeen()) >= patience
	return isOverdue && away >= awayAtLeast && away <= awayAtMost
}

// earliestFailure and LeftAt are the ends of the period in which the client has failed.
func (c *MissingClient) earliestFailure() time.Time { return c.LastSeen.Add(-sameTime) }

// An Attendance has the clients of one tenant that are expected to be there.
type Attendance struct {
	Connected int             `json:"connected"`
	LeftAt    []time.Time     `json:"left_at,omitempty"` // of all that are away, missing or not
	Missing   []MissingClient `json:"missing,omitempty"`
}

// Attendances are those of one node, by tenant.
type Attendances map[string]*Attendance

// TenantsWithMissing returns the tenants that miss a client. The broker's own clients have "".
func (r *Roster) TenantsWithMissing() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.update()
	now, tenants := time.Now(), map[string]bool{}
	for _, c := range r.clients {
		if c.isMissing(now, r.started) {
			tenants[c.Tenant()] = true
		}
	}
	if len(tenants) == 0 {
		return nil
	}
	return slices.Collect(maps.Keys(tenants))
}

// Attendances returns those of some tenants. connections is how many the broker has, which may be
// more than a roster keeps. The clients in elsewhere are not missing.
func (r *Roster) Attendances(
	tenants []string, connections int, elsewhere map[Key]bool,
) Attendances {
	all := make(Attendances, len(tenants))
	for _, tenant := range tenants {
		all[tenant] = new(Attendance)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.update()
	now, unlisted := time.Now(), connections
	for _, c := range r.clients {
		if c.IsConnect() {
			unlisted--
		}
		switch a := all[c.Tenant()]; {
		case a == nil:
		case c.IsConnect():
			a.Connected++
		case !c.oneTime && c.patience != endless && !c.elsewhere && !elsewhere[c.key()]:
			a.addAbsent(c, c.isMissing(now, r.started))
		}
	}
	for _, a := range all {
		a.Connected += max(unlisted, 0)
	}
	return all
}

func (a *Attendance) addAbsent(c *record, isMissing bool) {
	a.LeftAt = append(a.LeftAt, c.Time())
	if isMissing {
		e := c.Event()
		a.Missing = append(a.Missing, MissingClient{
			LastSeen: c.LastSeen(), LeftAt: c.Time(), Cause: e.Cause,
			Address: e.Address, Listener: e.Listener, User: e.User,
		})
	}
}

// Outages returns the present outages among the clients of all nodes together.
func (r *Roster) Outages(nodes []Attendances) (all []Outage) {
	tenants, missing := sumUp(nodes)
	open := &r.outages
	open.mu.Lock()
	defer open.mu.Unlock()
	earlier := open.moments
	open.moments = map[outageKind]*[maxOutages]time.Time{}
	for kind, clients := range missing {
		moments := cmp.Or(earlier[kind], new([maxOutages]time.Time))
		open.moments[kind] = moments
		all = append(all, tenants[kind.tenant].outages(kind, moments, clients, r.Limit())...)
	}
	return all
}

// sumUp adds up the attendances of the nodes, each with a sorted LeftAt. It returns their missing
// clients apart, in the order of the nodes.
func sumUp(nodes []Attendances) (tenants Attendances, missing map[outageKind][]MissingClient) {
	tenants, missing = Attendances{}, map[outageKind][]MissingClient{}
	for node, attendances := range nodes {
		for tenant, a := range attendances {
			sum := cmp.Or(tenants[tenant], new(Attendance))
			sum.Connected += a.Connected
			sum.LeftAt = append(sum.LeftAt, a.LeftAt...)
			tenants[tenant] = sum
			for _, c := range a.Missing {
				c.node = node
				kind := outageKind{tenant, outageCauses[c.Cause]}
				missing[kind] = append(missing[kind], c)
			}
		}
	}
	for _, sum := range tenants {
		slices.SortFunc(sum.LeftAt, time.Time.Compare)
	}
	return tenants, missing
}

// outages gives the missing clients to the known moments, and looks for new ones among the rest.
func (a *Attendance) outages(
	kind outageKind, moments *[maxOutages]time.Time, missing []MissingClient, limit int,
) (all []Outage) {
	gather := func(number int) {
		o := Outage{Tenant: kind.tenant, Cause: kind.cause, Number: number, Began: moments[number]}
		missing = slices.DeleteFunc(missing, func(c MissingClient) bool {
			isPart := !o.Began.Before(c.earliestFailure()) && !o.Began.After(c.LeftAt)
			if isPart {
				o.Clients = append(o.Clients, c)
			}
			return isPart
		})
		if len(o.Clients) < fewest {
			moments[number] = time.Time{}
			return
		}
		o.FirstNode = o.Clients[0].node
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
func (a *Attendance) worstMoment(missing []MissingClient, limit int) (worst time.Time) {
	begins, ends := make([]time.Time, len(missing)), make([]time.Time, len(missing))
	for i, c := range missing {
		begins[i], ends[i] = c.earliestFailure(), c.LeftAt
	}
	slices.SortFunc(begins, time.Time.Compare)
	slices.SortFunc(ends, time.Time.Compare)
	most := 0
	for _, end := range ends {
		failed := countBefore(begins, end) - countBefore(ends, end)
		present := a.Connected + len(a.LeftAt) - countBefore(a.LeftAt, end)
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
