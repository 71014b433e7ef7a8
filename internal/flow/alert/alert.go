// Package alert turns the problems of a broker into the events $events/problem/raised and
// $events/problem/resolved. It works only while a flow selects one of them.
//
// Every 10 seconds each node runs a round: it asks all nodes for their problems, and for their
// ledger of what has been announced. The first node by name that has answered announces what is
// due, and sends the changes to the others. All nodes count the rounds, so any of them can take
// over. None of this needs the store or a quorum, whose loss is the most important thing to report.
// See ADR 126.
package alert

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/cluster/peer"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/part"
)

const (
	period = 10 * time.Second
	// afterChecks is how long after the beat of the checks a round begins, so that it has their
	// newest results.
	afterChecks = time.Second
)

// Cluster is what the alerts need of cluster.Part.
type Cluster interface {
	Health() (h cluster.Health, ok bool)
	Peers() []peer.Peer
}

// Flows is what the alerts need of flow.Flows.
type Flows interface {
	SelectsAnyProblems() bool
	SelectsProblemsOf(tenant string) bool
	UnstoredProblems() []flow.UnstoredProblem
	TellProblems(ctx context.Context, all []flow.ProblemEvent,
		canStore bool) (isSettled func() bool)
}

// Options are what the alerts need of a server. A caller that only calls Prepare may leave them
// empty.
type Options struct {
	Log     *slog.Logger
	Broker  *broker.Broker
	Cluster Cluster
	Flows   Flows
	// Latest returns what the checks of this node have found in their last runs. It does not wait.
	Latest func() []api.Finding
	// Crashes returns the crash before this start, which is known before the first check.
	Crashes func() []api.Finding
	// Failure returns why the server ends by itself, or nil.
	Failure func() error
}

// Alerts is the part of a server that announces problems.
type Alerts struct {
	o          Options
	question   *fanout.Request[[]entry, report]
	here       func() string // It returns the name of this node.
	ledger     *ledger
	file       file
	deliveries deliveries

	started bool
	stop    context.CancelFunc
	running sync.WaitGroup
}

// A report is what one node contributes to a round.
type report struct {
	// Announces is set if the node has a flow that selects problems.
	Announces bool      `json:"announces"`
	CanStore  bool      `json:"can_store"`
	Problems  []problem `json:"problems"`
	Ledger    []entry   `json:"ledger"`
}

// New returns the alerts of a server.
func New(o Options) *Alerts { return &Alerts{o: o, ledger: newLedger()} }

// Routes adds the question by which the nodes share their problems. It brings the entries that the
// asking node has just changed.
func (a *Alerts) Routes(_ *admin.API, m *fanout.Nodes) {
	a.here = m.Here
	a.question = fanout.Add(m, "alerts", func(_ context.Context, changed []entry) (report, error) {
		a.ledger.merge(changed)
		a.deliveries.review(a.ledger)
		found := append(a.o.Crashes(), a.o.Latest()...)
		return report{
			Announces: a.o.Flows.SelectsAnyProblems(), CanStore: a.canStore(),
			Problems: problemsOf(found, m.Here(), a.o.Flows.SelectsProblemsOf),
			Ledger:   a.ledger.list(),
		}, nil
	})
}

// Prepare implements part.Part. The first configuration decides, as for the store.
func (a *Alerts) Prepare(cfg *config.Config) (part.Prepared, error) {
	return part.Prepared{Use: func() {
		if !a.started && cfg.Persistence {
			a.file.path = filepath.Join(cfg.StorePath(), fileName)
		}
	}}, nil
}

// Start implements part.Part. A file that cannot be read does not stop the broker.
func (a *Alerts) Start() error {
	a.started = true
	saved, err := a.file.load()
	if err != nil {
		a.o.Log.Warn("Problems from before the start may be announced again: " + err.Error() + ".")
	}
	a.ledger.merge(saved)
	ctx := admin.WithCaller(context.Background(), new(admin.Caller))
	ctx, a.stop = context.WithCancel(ctx)
	a.running.Go(func() {
		if len(a.o.Crashes()) > 0 && clock.Sleep(ctx, afterChecks) {
			a.round(ctx)
		}
		for clock.Sleep(ctx, clock.UntilBeat(time.Now(), period)+afterChecks) {
			a.round(ctx)
			a.file.saveSoon(a.ledger, a.o.Log)
		}
	})
	return nil
}

// Close implements part.Part.
func (a *Alerts) Close(ctx context.Context) error {
	if a.stop == nil {
		return nil
	}
	a.stop()
	a.running.Wait()
	a.announceFailure(ctx)
	a.awaitAnswers(ctx)
	a.file.close(a.ledger, a.o.Log)
	return nil
}

// WatchesProblems reports whether the checks must keep up with the rounds.
func (a *Alerts) WatchesProblems() bool { return a.o.Flows.SelectsAnyProblems() }

// Problems returns why notifications do not arrive. What is queued in the store for a failing
// action is a problem of its flow already.
func (a *Alerts) Problems(c *admin.Caller) (all []api.Finding) {
	if c.Tenant != "" {
		return nil
	}
	for _, u := range a.o.Flows.UnstoredProblems() {
		found := api.Finding{
			Kind: "flow", Name: u.Flow, Severity: api.SeverityError, Count: u.Events,
			Unit: api.UnitQueued, Subject: "unstored " + u.Action,
		}
		what := fmt.Sprintf("action %s cannot send the problems that wait in memory", u.Action)
		if flow.OfTenant(u.Flow) {
			found.Severity = api.SeverityWarning
		}
		all = append(all, found.QuotingPayload(what, u.Cause))
	}
	return all
}

func (a *Alerts) hasQuorum() bool {
	health, clustered := a.o.Cluster.Health()
	return !clustered || health.Quorum && health.WithoutQuorum == 0
}

func (a *Alerts) canStore() bool {
	return a.o.Broker.HasRoom() && a.o.Broker.Stalled() == nil && a.hasQuorum()
}

// round compares the problems of all nodes with the ledger.
func (a *Alerts) round(ctx context.Context) {
	if !a.o.Flows.SelectsAnyProblems() {
		a.ledger.keepOwners(a.o.Flows.SelectsProblemsOf)
		return
	}
	answers, err := a.question.Send(ctx, nil, "")
	if err != nil || ctx.Err() != nil {
		return // The broker stops, and the other nodes would seem to be lost.
	}
	seen := observation{missing: answers.Missing, hasQuorum: a.hasQuorum()}
	canStore := true
	for _, answer := range answers.All {
		a.ledger.merge(answer.Value.Ledger)
		seen.problems = append(seen.problems, answer.Value.Problems...)
		canStore = canStore && answer.Value.CanStore
	}
	for _, name := range answers.Missing {
		seen.problems = append(seen.problems, newProblem("", api.LostNode(name), ""))
	}
	seen.problems = slices.DeleteFunc(seen.problems,
		func(p problem) bool { return !a.o.Flows.SelectsProblemsOf(p.Owner) })
	a.ledger.keepOwners(a.o.Flows.SelectsProblemsOf)
	due := a.ledger.observe(seen, clock.Now().UTC())
	if !a.isAnnouncer(answers.All) {
		return
	}
	changed := a.announce(ctx, due, canStore)
	if len(changed) == 0 {
		return
	}
	a.file.saveSoon(a.ledger, a.o.Log)
	_, _ = a.question.Send(ctx, changed, "") // A node that misses them gets them in its next round.
}

// isAnnouncer reports whether this node is the first of those that have answered and have a flow
// for the events.
func (a *Alerts) isAnnouncer(answers []fanout.Answer[report]) bool {
	first := slices.IndexFunc(answers,
		func(answer fanout.Answer[report]) bool { return answer.Value.Announces })
	if first < 0 {
		return false
	}
	for _, p := range a.o.Cluster.Peers() {
		if p.Name == answers[first].Node {
			return p.Here
		}
	}
	return answers[first].Node == ""
}
