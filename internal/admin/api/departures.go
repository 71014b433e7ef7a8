package api

import (
	"context"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
)

// A node knows why a client left only if it owned the session at that time. After a restart or a
// failure another node may own the session, so the rows of offline clients are completed with what
// all nodes know.

// A departure is the last disconnect of a client that one node knows.
type departure struct {
	Which
	Event timeline.Event
}

// sameDeparture is by how much the times of one disconnect may differ in a session and an event.
const sameDeparture = 100 * time.Millisecond

// reasonOfSilentNode is the Reason of a row whose disconnect none of the responding nodes knows. It
// names no node, because the operators of tenants get it, too.
const reasonOfSilentNode = "unknown: a node is not responding"

// addDepartures gives offline clients their last disconnect on any node. It changes nothing without
// a cluster. If nodes is not empty, it asks only those, so that a node which is known to be silent
// is not waited for again.
func (l *clients) addDepartures(ctx context.Context, nodes []string, rows ...*Client) {
	if len(l.Nodes.Peers()) == 0 {
		return
	}
	var wanted []Which
	offline := make(map[Which]*Client)
	for _, row := range rows {
		if row.State == "offline" && !row.Gone {
			w := Which{row.ID, row.MountPoint}
			wanted, offline[w] = append(wanted, w), row
		}
	}
	if len(wanted) == 0 {
		return
	}
	found, err := l.askForDepartures(ctx, nodes, wanted)
	if err != nil {
		return // the request has ended
	}
	isNodeSilent := len(found.All) < len(l.Nodes.Peers())
	for _, answer := range found.All {
		for i := range answer.Value {
			d := &answer.Value[i]
			if row := offline[d.Which]; row != nil && row.lacks(&d.Event, isNodeSilent) {
				row.setDeparture(&d.Event)
			}
		}
	}
	for _, row := range offline {
		if isNodeSilent && row.Cause == "" {
			row.Reason = reasonOfSilentNode
		}
	}
}

// lacks reports whether a disconnect says more about an offline client than its row does.
func (c *Client) lacks(disconnect *timeline.Event, isNodeSilent bool) bool {
	if c.Cause == "" {
		// A session without an expiry has at most the time of its last move. An older disconnect
		// is better, unless a silent node may know a later one.
		return c.Expires.IsZero() && !isNodeSilent || explainsAbsence(disconnect, c.Since)
	}
	return disconnect.Time.Sub(c.Since) > sameDeparture
}

// explainsAbsence reports whether a disconnect may be the last one of a session. since is when its
// expiry began, or zero. An older disconnect is not the last: that one was lost. After a crash,
// however, the expiry begins only with the next start.
func explainsAbsence(disconnect *timeline.Event, since time.Time) bool {
	const tolerance = 5 * time.Second
	// The crash of a proxy has a code. The owner of the session has noticed it at once.
	isOwnCrash := disconnect.Cause == reason.Crash.Cause && disconnect.Code == reason.Crash.Code
	return isOwnCrash || disconnect.Time.After(since.Add(-tolerance))
}

func (l *clients) askForDepartures(
	ctx context.Context, nodes []string, wanted []Which,
) (*fanout.Answers[[]departure], error) {
	if len(nodes) == 0 {
		return l.all.departures.Send(ctx, wanted, "")
	}
	each := make(map[string][]Which, len(nodes))
	for _, node := range nodes {
		each[node] = wanted
	}
	return l.all.departures.SendEach(ctx, each)
}

func (l *clients) departuresHere(_ context.Context, wanted []Which) (all []departure, _ error) {
	cfg := l.Config()
	for _, w := range wanted {
		tenant, _ := broker.SplitTenant(w.MountPoint)
		filter := timeline.Filter{
			Client: w.ID, Tenant: tenant, Events: []reason.Event{reason.Disconnected},
		}
		last := l.EventLog.Departure(w.ID, w.MountPoint)
		events := l.Timeline.Events(filter, 1)
		if len(events) > 0 && roster.KeyOf(cfg, &events[0]).MountPoint == w.MountPoint {
			last = &events[0]
		}
		if last != nil {
			all = append(all, departure{w, *last})
		}
	}
	return all, nil
}

// setDeparture makes a row say when and why its client left.
func (c *Client) setDeparture(e *timeline.Event) {
	c.Since, c.User, c.Cause, c.By, c.Reason = e.Time.UTC(), e.User, e.Cause, e.By, e.Reason
	c.setLastSeen(e)
}

// setLastSeen makes a row say when and where its client was last heard.
func (c *Client) setLastSeen(disconnect *timeline.Event) {
	c.LastSeen, c.LastAddress = disconnect.LastSeen().UTC(), disconnect.Address
}

// EventLogProblems returns what is wrong with a file that keeps events of clients, given the errors
// of reading and of writing it.
func EventLogProblems(loading, saving string) (all []Finding) {
	if loading != "" {
		f := Finding{Kind: "store", Severity: SeverityInfo, Count: 1}
		all = append(all,
			f.Quoting("some client events from before the start are missing", loading))
	}
	if saving != "" {
		f := Finding{Kind: "store", Severity: SeverityWarning, Count: 1}
		all = append(all, f.Quoting("client events cannot be saved", saving))
	}
	return all
}
