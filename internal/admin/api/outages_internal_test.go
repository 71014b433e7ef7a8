package api

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/cluster/peer"
	"github.com/uniomq/unio/internal/observe/eventlog"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
)

func TestAnOutageSaysWhatItsClientsShare(t *testing.T) {
	t.Parallel()
	outage := &roster.Outage{Cause: roster.CauseLost, Clients: []roster.MissingClient{
		{Address: "10.1.2.3:1", Listener: "1883", User: "a", Cause: "failed"},
		{Address: "10.1.2.4:1", Listener: "1883", User: "a", Cause: "keep_alive"},
		{Address: "10.1.2.5:1", Listener: "1883", User: "b", Cause: "keep_alive"},
	}}
	outage.Clients = append(outage.Clients, outage.Clients[2],
		roster.MissingClient{Address: "192.0.2.1:1", Listener: "1883", Cause: "closed"})
	const want = "its keep alive. What they share: the network 10.1.2.0/24 (4 of them), the " +
		"listener 1883"
	if f := findingOfOutage(outage); !strings.HasSuffix(f.Text, want) || !f.Important {
		t.Errorf("got %+v", f)
	}
	outage.Tenant = "acme"
	if f := findingOfOutage(outage); strings.Contains(f.Text, "1883") {
		t.Errorf("a tenant learns the listener: %s", f.Text)
	}
}

// linkedNodes is a cluster as its node with the index here sees it.
type linkedNodes struct {
	all  []*clients
	here int
}

func (n linkedNodes) Peers() (peers []peer.Peer) {
	for i := range n.all {
		peers = append(peers,
			peer.Peer{ID: uint64(i), Name: fmt.Sprint("node", i), Here: i == n.here, Linked: true})
	}
	return peers
}

func (linkedNodes) Home(string) string { return "" }

func (n linkedNodes) Ask(_ context.Context, node uint64) (net.Conn, error) {
	near, far := net.Pipe()
	go n.all[node].Nodes.Serve(far)
	return near, nil
}

// start makes the node, which has seen some events.
func (n linkedNodes) start(t *testing.T, seen []timeline.Event) {
	t.Helper()
	events := timeline.New()
	events.Restore(seen)
	log := eventlog.New(eventlog.Options{
		Log: slog.New(slog.DiscardHandler), Timeline: events,
		HasSession: func(roster.Key) bool { return false },
	})
	prepared, _ := log.Prepare(config.Default())
	prepared.Use()
	b, err := broker.New(broker.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.Shutdown(context.Background()) })
	l := &clients{Sources: Sources{Broker: b, EventLog: log, Nodes: fanout.New(nil, n)}}
	l.addGoneRequests()
	l.Nodes.Start()
	t.Cleanup(l.Nodes.Close)
	n.all[n.here] = l
}

func TestTheClientsOfAllNodesAreOneOutage(t *testing.T) {
	t.Parallel()
	// Each letter is a client that a node has lost, or that has connected to it afterwards.
	for name, c := range map[string]struct {
		lost, connected [3]string
		want            []string
	}{
		"a share at each node": {
			lost: [3]string{"abc", "def", "ghi"}, want: []string{"node0: 9"},
		},
		"too few at each node": {lost: [3]string{"", "ab", "cd"}, want: []string{"node1: 4"}},
		"few of the cluster's": {lost: [3]string{"abc"}, connected: [3]string{1: "defghijk"}},
		"they have moved":      {lost: [3]string{"a", "bcd"}, connected: [3]string{2: "bc"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				nodes := make([]*clients, len(c.lost))
				for i := range nodes {
					linkedNodes{nodes, i}.start(t, slices.Concat(
						eventsOf(c.lost[i], reason.Disconnected, time.Minute),
						eventsOf(c.connected[i], reason.Connected, time.Second)))
				}
				var got []string
				for _, l := range nodes {
					found, _ := l.missingClients(t.Context())
					for _, f := range found {
						got = append(got, fmt.Sprintf("%s: %d", l.Nodes.Here(), f.Count))
					}
				}
				if !slices.Equal(got, c.want) {
					t.Errorf("the outages are %q", got)
				}
			})
		})
	}
}

// eventsOf returns an event for each letter of ids.
func eventsOf(ids string, event reason.Event, ago time.Duration) (all []timeline.Event) {
	for _, id := range ids {
		e := timeline.Event{Event: event, Client: string(id), Time: time.Now().Add(-ago)}
		if event == reason.Disconnected {
			e.Cause = reason.Word(broker.EndClosed)
		}
		all = append(all, e)
	}
	return all
}
