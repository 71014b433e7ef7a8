package api

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/fanout"
	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
)

// Finding is something that an operator should look at.
type Finding struct {
	Kind   string    `json:"kind" enum:"slow,flapping,denied,dropped,refused,limited,certificate,store,machine"`
	Client string    `json:"client,omitempty"`
	Cause  string    `json:"cause,omitempty" doc:"as in the timeline"`
	Text   string    `json:"text"`
	Count  int       `json:"count" doc:"how often, or how many messages are queued"`
	Last   time.Time `json:"last,omitzero"`
	Node   string    `json:"node,omitempty" doc:"the cluster node that reports it"`
}

// What counts as a problem.
const (
	lately         = 10 * time.Minute
	flapping       = 5                   // connections of one client in that time
	certificateEnd = 30 * 24 * time.Hour // before a certificate expires
	slowAt         = 0.8                 // of max_queued_messages
	mostOfAKind    = 20
	eventsToSee    = 5000
)

// deniedDrop is the cause of drops that are there as denials already.
var deniedDrop = reason.Word(broker.DropUnauthorized)

func (o *Operations) mountProblems(a *admin.API) {
	q := fanout.Add(o.Machines, "problems",
		func(ctx context.Context, _ struct{}) ([]Finding, error) {
			slow, err := o.slowClients(ctx)
			return slices.Concat(o.endings(), slow, o.unrest()), err
		})
	admin.Add(a, accounts.ReadClients, admin.Describe(http.MethodGet, "/problems", "list-problems",
		"Why", "List problems: slow consumers, flapping clients, denials, dropped messages and "+
			"expiring certificates"),
		func(ctx context.Context, in *fanout.Where) (*admin.Items[Finding], error) {
			found, err := q.Ask(ctx, struct{}{}, in.Node)
			if err != nil {
				return nil, err
			}
			all := fanout.Merge(found, func(f *Finding, node string) { f.Node = node })
			for _, name := range found.Missing {
				all.Body.Items = append(all.Body.Items, Finding{
					Kind: "machine", Text: name + " is not responding", Count: 1,
				})
			}
			all.Body.Items = append(all.Body.Items, o.ofCluster(ctx)...)
			if len(found.All)+len(found.Missing) > 1 {
				slices.SortStableFunc(all.Body.Items, func(a, b Finding) int {
					return slices.Index(kinds[:], a.Kind) - slices.Index(kinds[:], b.Kind)
				})
			}
			return all, nil
		})
}

// kinds are the kinds of findings in the order of a list.
var kinds = [...]string{
	"machine", "store", "certificate", "slow", "flapping", "dropped", "denied", "limited",
	"refused",
}

// ofCluster returns the problems of the cluster, but for lost nodes, which the question finds.
func (o *Operations) ofCluster(ctx context.Context) (all []Finding) {
	h, ok := o.Cluster.Health()
	if !ok {
		return nil
	}
	running := slices.DeleteFunc(o.Cluster.Machines(ctx),
		func(m cluster.Machine) bool { return m.About == nil })
	for _, text := range h.Problems(running) {
		all = append(all, Finding{Kind: "machine", Text: text, Count: 1})
	}
	return all
}

// endings returns what ends soon: certificates, the room on the disk, and a damaged store.
func (o *Operations) endings() (all []Finding) {
	if o.Broker.Stats().StoreFull {
		all = append(all, Finding{
			Kind: "store", Text: "the disk is full: messages that must be stored are refused",
		})
	}
	if err := o.Damaged(); err != nil {
		all = append(all, Finding{Kind: "store", Text: err.Error()})
	}
	o.CertificateEnds(func(listener string, end time.Time) {
		if left := time.Until(end); left < certificateEnd {
			all = append(all, Finding{
				Kind: "certificate", Count: max(int(left.Hours()/24), 0), Last: end.UTC(),
				Text: fmt.Sprintf("a certificate of listener %s expires on %s", listener,
					end.UTC().Format(time.DateOnly)),
			})
		}
	})
	return all
}

// slowClients returns those whose queue is nearly full, the longest first.
func (o *Operations) slowClients(ctx context.Context) ([]Finding, error) {
	most := o.Config().MaxQueuedMessages
	if most <= 0 {
		return nil, nil
	}
	q := clientQuery{
		Paging: Paging{Limit: mostOfAKind}, Sort: "-queued", QueuedGt: int(slowAt * float64(most)),
	}
	page, err := o.list.here(ctx, &q)
	if err != nil {
		return nil, err
	}
	var all []Finding
	for _, c := range page.Body.Items {
		all = append(all, Finding{
			Kind: "slow", Client: c.ID, Count: c.Queued,
			Text: fmt.Sprintf("%d messages are queued, and the limit is %d", c.Queued, most),
		})
	}
	return all, nil
}

// unrest returns what the timeline has too much of, for each client and cause.
func (o *Operations) unrest() []Finding {
	type which struct{ kind, client, cause string }
	found := map[which]*Finding{}
	since := time.Now().Add(-lately)
	for _, e := range o.Timeline.Events(timeline.Filter{Events: []reason.Event{
		reason.Connected, reason.Denied, reason.Dropped, reason.Refused, reason.Limited,
	}}, eventsToSee) {
		if e.Time.Before(since) || e.Cause == deniedDrop {
			continue
		}
		w := which{string(e.Event), e.Client, e.Cause}
		p := found[w]
		if p == nil {
			p = &Finding{
				Kind: w.kind, Client: e.Client, Cause: e.Cause, Text: e.Reason, Last: e.Time,
			}
			found[w] = p
		}
		p.Count += int(e.Count)
	}
	ofKind := map[string][]Finding{}
	for w, p := range found {
		if w.kind == string(reason.Connected) {
			if p.Count < flapping {
				continue
			}
			p.Kind, p.Text = "flapping", fmt.Sprintf("%d connections in %v", p.Count, lately)
		}
		ofKind[p.Kind] = append(ofKind[p.Kind], *p)
	}
	var all []Finding
	for _, kind := range kinds {
		some := ofKind[kind]
		slices.SortFunc(some, func(a, b Finding) int {
			return cmp.Or(b.Count-a.Count, cmp.Compare(a.Client, b.Client))
		})
		all = append(all, some[:min(len(some), mostOfAKind)]...)
	}
	return all
}
