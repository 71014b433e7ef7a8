package api

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/internal/observe/incident"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
)

func TestProblemsAreRecordedWhileNobodyAsksAndSlowChecksRest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		history, began := incident.New(slog.New(slog.DiscardHandler)), time.Now()
		newCheck := func(name string, find func(ctx context.Context) []Finding) *check {
			return &check{
				name: name, period: 10 * time.Second, history: history,
				turn: make(chan struct{}, 1),
				find: func(ctx context.Context) ([]Finding, error) { return find(ctx), nil },
			}
		}
		slowRuns := 0
		checks := &problemChecks{
			outages: newCheck("outages", func(context.Context) []Finding { return nil }),
			node: newCheck("node", func(context.Context) []Finding {
				if time.Since(began) >= time.Minute {
					return nil
				}
				return []Finding{{Kind: "store", Text: "the disk is full: " + time.Now().String()}}
			}),
			queues: newCheck("slow", func(context.Context) []Finding {
				slowRuns++
				time.Sleep(200 * time.Millisecond)
				return nil
			}),
			events: newCheck("empty", func(context.Context) []Finding { return nil }),
			cluster: newCheck("hanging", func(ctx context.Context) []Finding {
				<-ctx.Done()
				return nil
			}),
		}
		checks.start()
		time.Sleep(1000 * time.Second)
		checks.close()
		all := history.List()
		if len(all) != 1 || all[0].Resolved.Sub(all[0].Since) != 50*time.Second {
			t.Errorf("the history is %+v", all)
		}
		if slowRuns != 5 {
			t.Errorf("a check of 0.2 s has run %d times in 1000 s", slowRuns)
		}
	})
}

func TestAProblemKeepsItsKeyWhileNumbersAndErrorsChange(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		a, b string
		same bool
	}{
		{"800 messages are queued", "950 messages are queued", true},
		{"not connected: EOF", "not connected: i/o timeout", true},
		{"node1 has no data yet", "node2 has no data yet", false},
		{"presence: messages were dropped", "presence: the clients of node a", false},
	} {
		a, b := Finding{Text: c.a}, Finding{Text: c.b}
		if (a.key() == b.key()) != c.same {
			t.Errorf("%+v", c)
		}
	}
}

func TestAProblemOfTheClusterIsListedOnceForAllNodes(t *testing.T) {
	t.Parallel()
	seen := func(node string, from, to int64) incident.Incident {
		return incident.Incident{
			Problem:  incident.Problem{Key: "lost", Kind: "machine", Since: time.Unix(from, 0)},
			Resolved: time.Unix(to, 0), Node: node,
		}
	}
	all := newestIncidents(
		[]incident.Incident{seen("b", 12, 52), seen("a", 10, 50), seen("b", 900, 950)}, 10)
	if len(all) != 2 || all[0].Node != "b" || all[1].Node != "a" {
		t.Errorf("the history is %+v", all)
	}
}

func TestAnIncidentOfTheClusterIsTheSameWhicheverNodesRespond(t *testing.T) {
	t.Parallel()
	seen := func(severity string, from, to int64, times int) incident.Incident {
		return incident.Incident{
			Problem: incident.Problem{
				Key: "replicas", Kind: "machine", Severity: severity, Since: time.Unix(from, 0),
			},
			Resolved: time.Unix(to, 0), Times: times,
		}
	}
	first, second := seen(SeverityInfo, 0, 29, 1), seen(SeverityError, 120, 180, 1)
	both := seen(SeverityError, 0, 180, 2)
	for _, records := range [][]incident.Incident{
		{both, second}, {first, both, second}, {first, second},
	} {
		if all := newestIncidents(records, 10); len(all) != 1 || all[0] != both {
			t.Errorf("the history is %+v", all)
		}
	}
}

func TestASlowCheckDoesNotRestWhileFlowsSelectProblems(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		runs, began := 0, time.Now()
		c := &check{
			period: 30 * time.Second, history: incident.New(slog.New(slog.DiscardHandler)),
			turn:     make(chan struct{}, 1),
			isUrgent: func() bool { return time.Since(began) > 100*time.Second },
			find: func(context.Context) ([]Finding, error) {
				runs++
				time.Sleep(time.Second)
				return []Finding{{Kind: "store"}}, nil
			},
		}
		ctx := admin.WithCaller(t.Context(),
			&admin.Caller{Scopes: []accounts.Scope{accounts.ReadPayloads}})
		ctx, cancel := context.WithTimeout(ctx, 205*time.Second)
		defer cancel()
		c.repeat(ctx)
		if runs != 1+10 || len(*c.latest.Load()) != 1 {
			t.Errorf("it has run %d times, and last found %v", runs, c.latest.Load())
		}
	})
}

func TestTheLogOfAStreamIsNoClient(t *testing.T) {
	t.Parallel()
	o := &Operations{Sources: Sources{Timeline: timeline.New(), Config: config.Default}}
	events := o.Timeline.Observe(reason.New(config.Default()), nil)
	for _, id := range []string{broker.LogIDs + "stream/history/0", "boiler"} {
		events.Dropped(id, broker.DropStoreFull, "t")
	}
	if found := o.unrest(); len(found) != 1 || found[0].Client != "boiler" {
		t.Errorf("the problems are %+v", found)
	}
}

func TestDropsOfAFullStoreAreAnnouncedOnlyWhileTheyGoOn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := &Operations{Sources: Sources{Timeline: timeline.New(), Config: config.Default}}
		events := o.Timeline.Observe(reason.New(config.Default()), nil)
		events.Dropped("boiler", broker.DropStoreFull, "t")
		for _, isOver := range []bool{false, true} {
			if found := o.unrest(); len(found) != 1 || found[0].IsSecondary() != isOver {
				t.Errorf("the problems are %+v", found)
			}
			time.Sleep(time.Minute)
		}
	})
}

func TestADenialHasItsTopic(t *testing.T) {
	t.Parallel()
	denial := timeline.Event{Event: reason.Denied, Client: "boiler", Topic: "a/b"}
	found := new(Operations).repeated(eventGroups{{}: {denial}})
	if len(found) != 1 || found[0].Topic != "a/b" {
		t.Errorf("the problems are %+v", found)
	}
}

// shortCluster is a cluster that lacks replicas.
type shortCluster struct{ Cluster }

func (*shortCluster) Health() (cluster.Health, bool) {
	var h cluster.Health
	h.Quorum, h.Underreplicated = true, 1
	return h, true
}

func (*shortCluster) Nodes(context.Context) []cluster.Node { return nil }

func TestAnErrorOfTheClusterIsNotDatedAtTheNoteOfItsForming(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var o Operations
		o.Cluster, o.Incidents = new(shortCluster), incident.New(slog.New(slog.DiscardHandler))
		o.checks = o.newProblemChecks(nil)
		ctx := admin.WithCaller(t.Context(),
			&admin.Caller{Scopes: []accounts.Scope{accounts.ReadPayloads}})
		for range 2 {
			if _, err := o.checks.cluster.run(ctx); err != nil {
				t.Fatal(err)
			}
			time.Sleep(formingTime)
		}
		all := newestIncidents(o.Incidents.List(), 10)
		if len(all) != 2 || all[0].Severity != SeverityError || all[1].Severity != SeverityInfo ||
			all[0].Since.Sub(all[1].Since) != formingTime {
			t.Errorf("the history is %+v", all)
		}
	})
}
