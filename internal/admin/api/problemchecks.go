package api

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/observe/incident"
)

const (
	// restFactor is how many times as long as its last run a check rests at least. So each check
	// takes at most 0.1 % of a processor while no operator asks.
	restFactor = 1000
	// maxRest bounds that time, because a run may be slow for a reason that passes.
	maxRest = 10 * time.Minute
	// watchedPeriod is how often an urgent check runs while flows select problems.
	watchedPeriod = 10 * time.Second
)

// A check finds one group of this node's problems, and records them in the history. It runs when an
// operator asks, and periodically. Each check has a goroutine of its own, so that one that waits
// for a disk or for other nodes does not keep the others from noticing that.
type check struct {
	name   string // is stored in the history
	period time.Duration
	find   func(context.Context) ([]Finding, error)
	// asksNodes says that a slow run has waited for the network, and is no reason to rest.
	asksNodes bool
	// isUrgent reports whether the check runs every watchedPeriod, without a rest. It may be nil.
	isUrgent func() bool

	latest  atomic.Pointer[[]Finding] // the result of the last recorded run
	history *incident.Log
	log     *slog.Logger
	turn    chan struct{} // holds a value during a run, so that results are recorded in order
}

// problemChecks are all checks of a node.
type problemChecks struct {
	node, queues, events, outages, cluster *check

	created time.Time
	stop    context.CancelFunc // nil before start
	running sync.WaitGroup
}

func (o *Operations) newProblemChecks(a *admin.API) *problemChecks {
	newCheck := func(
		name string, period time.Duration, find func(context.Context) ([]Finding, error),
	) *check {
		return &check{
			name: name, period: period, find: find, history: o.Incidents, log: o.Logger,
			turn: make(chan struct{}, 1),
		}
	}
	ofNode := func(ctx context.Context) ([]Finding, error) {
		return slices.Concat(o.endings(), o.ofSlowDisk(), o.Problems(admin.CallerOf(ctx)),
			o.ofSettings(a), o.ofHistoryFile()), nil
	}
	ofEvents := func(context.Context) ([]Finding, error) {
		return append(o.unrest(), o.unsupported()...), nil
	}
	queues := &queueWatch{broker: o.Broker, list: o.list}
	ofQueues := func(ctx context.Context) ([]Finding, error) {
		cfg := o.Config()
		return queues.problems(ctx, cfg.MaxQueuedMessages, int(cfg.MaxInflightMessages))
	}
	checks := &problemChecks{
		node:    newCheck("node", 10*time.Second, ofNode),
		events:  newCheck("events", 10*time.Second, ofEvents),
		outages: newCheck("outages", 10*time.Second, o.list.missingClients),
		queues:  newCheck("queues", 10*time.Second, ofQueues),
		cluster: newCheck("cluster", 30*time.Second, o.ofCluster),
	}
	checks.cluster.asksNodes, checks.outages.asksNodes = true, true
	checks.node.isUrgent, checks.cluster.isUrgent = o.ProblemsWatched, o.ProblemsWatched
	checks.created = time.Now()
	return checks
}

// start runs the checks periodically, until close.
func (p *problemChecks) start() {
	ctx := admin.WithCaller(context.Background(),
		&admin.Caller{Scopes: []accounts.Scope{accounts.ReadPayloads}})
	ctx, p.stop = context.WithCancel(ctx)
	for _, c := range []*check{p.node, p.queues, p.events, p.outages, p.cluster} {
		p.running.Go(func() { c.repeat(ctx) })
	}
}

func (p *problemChecks) close() {
	if p.stop != nil {
		p.stop()
	}
	p.running.Wait()
}

// ofThisNode runs all checks but that of the cluster.
func (p *problemChecks) ofThisNode(ctx context.Context) (all []Finding, _ error) {
	for _, c := range []*check{p.node, p.queues, p.events, p.outages} {
		found, err := c.run(ctx)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// stalledPatience is how long an operator waits for checks while the store is stalled.
const stalledPatience = time.Second

// problemsHere returns the problems of this node. If its checks wait for a disk that does not
// respond, it returns what is known without them.
func (o *Operations) problemsHere(ctx context.Context) ([]Finding, error) {
	if o.Broker.Stalled() == nil {
		return o.checks.ofThisNode(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, stalledPatience)
	defer cancel()
	found := make(chan []Finding, 1)
	go func() { // The others wait for the turn of the check, so only one outlasts its context.
		if all, err := o.checks.ofThisNode(ctx); err == nil {
			found <- all
		}
	}()
	select {
	case all := <-found:
		return all, nil
	case <-ctx.Done():
		all := o.endings()
		for i := range all {
			setSince(&all[i], o.Incidents)
		}
		return all, nil
	}
}

// LatestProblems returns what the checks of this node have found in their last runs, as a caller
// without the scope payloads:read would see it. It does not wait, also if a check does.
func (o *Operations) LatestProblems() (all []Finding) {
	if o.Broker.Stalled() != nil { // The check of the node may be waiting for that disk.
		all = o.endings()
		rank(all)
	}
	p := o.checks
	for _, c := range []*check{p.cluster, p.node, p.queues, p.events, p.outages} {
		if found := c.latest.Load(); found != nil {
			all = append(all, *found...)
		}
	}
	hidePayloads(all)
	return all
}

// repeat runs the check on the beats of its period, until ctx ends.
func (c *check) repeat(ctx context.Context) {
	due := time.Now().Add(clock.UntilBeat(time.Now(), c.period))
	for c.await(ctx, due) {
		began := time.Now()
		_, _ = c.run(ctx) // a failed run records nothing, and the next one tries again
		rested := time.Now()
		if !c.asksNodes {
			rested = rested.Add(min(time.Since(began)*restFactor, maxRest))
		}
		due = rested.Add(clock.UntilBeat(rested, c.period))
	}
}

// await waits until a run is due, or until the next beat at which the check is urgent. It returns
// false when ctx ends.
func (c *check) await(ctx context.Context, due time.Time) bool {
	for c.isUrgent != nil {
		untilBeat := clock.UntilBeat(time.Now(), watchedPeriod)
		if untilBeat >= time.Until(due) {
			break
		}
		if !clock.Sleep(ctx, untilBeat) {
			return false
		}
		if c.isUrgent() {
			return true
		}
	}
	return clock.Sleep(ctx, time.Until(due))
}

// run returns the problems that the caller may see, each with the time at which it began.
func (c *check) run(ctx context.Context) ([]Finding, error) {
	hasTurn := c.takeTurn(ctx)
	if hasTurn {
		defer func() { <-c.turn }()
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	found, err := c.find(ctx)
	if err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err // the result may be incomplete
	}
	rank(found)
	caller := admin.CallerOf(ctx)
	seesAll := caller.May(accounts.ReadPayloads) && caller.Tenant == ""
	if hasTurn && seesAll {
		problems := make([]incident.Problem, len(found))
		for i := range found {
			problems[i] = found[i].problem()
		}
		c.history.Update(c.name, problems)
	}
	for i := range found {
		setSince(&found[i], c.history)
	}
	if hasTurn && seesAll {
		c.logChanges(c.latest.Swap(new(slices.Clone(found))), found)
	}
	if !caller.May(accounts.ReadPayloads) {
		hidePayloads(found)
	}
	return found, nil
}

// logChanges logs the beginning and the end of the problems that no other part logs. before is nil
// at the first run.
func (c *check) logChanges(before *[]Finding, now []Finding) {
	var earlier []Finding
	if before != nil {
		earlier = *before
	}
	lacks := func(all []Finding, f *Finding) bool {
		return !slices.ContainsFunc(all, func(other Finding) bool {
			return other.NeedsLog && other.key() == f.key() && other.Severity == f.Severity
		})
	}
	for i := range earlier {
		if f := &earlier[i]; f.NeedsLog && lacks(now, f) {
			c.log.Warn("This problem has ended: " + f.Text + ".")
		}
	}
	for i := range now {
		if f := &now[i]; f.NeedsLog && lacks(earlier, f) {
			c.log.Warn("A problem has begun: " + f.Text + ".")
		}
	}
}

// takeTurn waits until no other run records, and reports whether this one may. A check that asks
// other nodes does not wait, because the timeouts of a silent node would add up.
func (c *check) takeTurn(ctx context.Context) bool {
	if c.asksNodes {
		select {
		case c.turn <- struct{}{}:
			return true
		default:
			return false
		}
	}
	select {
	case c.turn <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// setSince gives a finding its beginning. The history comes first, because it outlasts a restart.
// A problem that neither the history nor its source can date has only just been noticed.
func setSince(f *Finding, history *incident.Log) {
	switch recorded := history.Began(f.key()); {
	case !recorded.IsZero():
		f.Since = recorded
	case f.Since.IsZero():
		f.Since = clock.Now().UTC()
	default:
		f.Since = clock.Date(f.Since).UTC()
	}
}
