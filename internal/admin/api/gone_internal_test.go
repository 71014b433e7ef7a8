package api

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/cluster/peer"
	"github.com/uniomq/unio/internal/observe/eventlog"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/store"
)

// twoNodes is a cluster of this node and of one that has no clients, and compares no sightings.
type twoNodes struct {
	Cluster
	isDown bool // The other node is.
	other  *fanout.Nodes
}

func (*twoNodes) Home(string) string { return "" }

func (n *twoNodes) Peers() []peer.Peer {
	return []peer.Peer{
		{ID: 1, Name: "here", Here: true, Linked: true}, {ID: 2, Name: "other", Linked: !n.isDown},
	}
}

func (n *twoNodes) Ask(context.Context, uint64) (net.Conn, error) {
	near, far := net.Pipe()
	go n.other.Serve(far)
	return near, nil
}

// withGoneClient returns the operations of a node in twoNodes, which has one gone client. Each of
// more adds a request to the other node.
func withGoneClient(t *testing.T, more ...func(other *fanout.Nodes)) *clients {
	t.Helper()
	cluster := &twoNodes{other: fanout.New(nil, nil)}
	fanout.Add(cluster.other, "count-gone",
		func(context.Context, struct{}) (GoneClients, error) { return GoneClients{}, nil })
	fanout.Add(cluster.other, "client-keys",
		func(context.Context, clientQuery) (*clientKeys, error) {
			return &clientKeys{Shards: store.AllShards}, nil
		})
	for _, add := range more {
		add(cluster.other)
	}
	cluster.other.Start()
	t.Cleanup(cluster.other.Close)

	events := timeline.New()
	events.Restore([]timeline.Event{{Event: reason.Disconnected, Client: "door", Time: time.Now()}})
	seen := eventlog.New(eventlog.Options{
		Log: slog.New(slog.DiscardHandler), Timeline: events,
		HasSession: func(roster.Key) bool { return false },
	})
	prepared, _ := seen.Prepare(config.Default())
	prepared.Use()
	b, err := broker.New(broker.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.Shutdown(context.Background()) })
	l := &clients{turn: make(chan struct{}, 1), Sources: Sources{
		Broker: b, EventLog: seen, Cluster: cluster, Nodes: fanout.New(nil, cluster),
	}}
	t.Cleanup(l.Nodes.Close)
	l.addQuestions()
	l.addGoneRequests()
	return l
}

// goneAndListed returns the count of gone clients, and the list that includes them.
func goneAndListed(t *testing.T, l *clients) (GoneClients, *clientPage) {
	t.Helper()
	count, err := l.countGone(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	list, err := l.page(t.Context(),
		&clientQuery{Paging: Paging{Limit: 10}, Sort: "id", Include: includeGone})
	if err != nil {
		t.Fatal(err)
	}
	return count.Body, list
}

func TestANodeThatComparesNoSightingsIsMissing(t *testing.T) {
	t.Parallel()
	count, list := goneAndListed(t, withGoneClient(t))
	want := []string{"other"}
	if count.Offline != 1 || !slices.Equal(count.Missing, want) {
		t.Errorf("the count is %+v", count)
	}
	if list.Body.Total != 1 || !slices.Equal(list.Body.Missing, want) {
		t.Errorf("the list is %+v", list.Body)
	}
}

func TestAClientThatHasMovedIsListedHereOnlyWhileItsNodeIsDown(t *testing.T) {
	t.Parallel()
	var isSlow atomic.Bool
	l := withGoneClient(t, func(other *fanout.Nodes) {
		fanout.AddInternal(other, "compare-sightings",
			func(ctx context.Context, all []sighting) ([]knownClient, error) {
				if isSlow.Load() {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				return []knownClient{{all[0], true}}, nil
			})
	})
	expect := func(state string, listed, missing int) {
		t.Helper()
		l.comparison.expires = time.Time{}
		count, list := goneAndListed(t, l)
		if count.Offline != listed || list.Body.Total != listed || len(count.Missing) != missing {
			t.Errorf("while the other node is %s: %+v and %+v", state, count, list.Body)
		}
	}
	expect("well", 0, 0)
	isSlow.Store(true)
	expect("slow", 0, 1)
	l.Cluster.(*twoNodes).isDown = true
	expect("down", 1, 1)
}
