package crash

import (
	"context"
	"time"

	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
)

// A node has no record of the clients that it only proxies. The owners of their sessions have seen
// them end with that node, so it asks those after a crash.

// clockTolerance is by how much the clock of an owner may be behind that of the crashed node.
const clockTolerance = 2 * time.Second

// A lostProxy is a node that has crashed, and when it was last alive.
type lostProxy struct {
	Node      string    `json:"node"`
	LastAlive time.Time `json:"last_alive"`
}

// owners are the nodes that are asked for the proxied clients. Only the goroutine of
// Watch.counting uses them after the start.
type owners struct {
	nodes    *fanout.Nodes
	question *fanout.Request[lostProxy, []roster.Key]
	answered map[string]bool // by the name of the node
}

func (w *Watch) addOwners(m *fanout.Nodes) {
	w.owners = owners{
		nodes: m, question: fanout.AddInternal(m, "proxied-clients", w.lostWithProxy),
		answered: make(map[string]bool),
	}
}

// expectProxied adds the proxied clients to the absentees. It asks each node until it has answered.
func (w *Watch) expectProxied() {
	lost := lostProxy{Node: w.owners.nodes.Here(), LastAlive: w.last.Load().at}
	open := make(map[string]lostProxy)
	for _, node := range w.owners.nodes.Peers() {
		if !node.Here && !w.owners.answered[node.Name] {
			open[node.Name] = lost
		}
	}
	if len(open) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	found, err := w.owners.question.SendEach(ctx, open)
	if err != nil {
		return // The next count asks again.
	}
	for _, answer := range found.All {
		w.owners.answered[answer.Node] = true
		w.absent.add(answer.Value)
	}
}

// lostWithProxy returns the clients whose connections have ended here with another node. It leaves
// out those that are not expected back.
func (w *Watch) lostWithProxy(_ context.Context, lost lostProxy) (all []roster.Key, _ error) {
	why := reason.ProxyLostError{Node: lost.Node}.Error()
	filter := timeline.Filter{
		Events: []reason.Event{reason.Disconnected}, Cause: reason.Crash.Cause,
		From: lost.LastAlive.Add(-clockTolerance),
	}
	for page := range w.o.Timeline.Pages(filter) {
		for i := range page {
			client := roster.KeyOf(w.cfg.Load(), &page[i])
			if page[i].Reason == why && !w.o.EventLog.Roster.IsOneTime(client) {
				all = append(all, client)
			}
		}
	}
	return all, nil
}
