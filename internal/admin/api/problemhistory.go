package api

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/pernode"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/observe/incident"
)

// historyQuery has the parameters of the history of problems.
type historyQuery struct {
	pernode.Where
	Kind  string `query:"kind" maxLength:"30" doc:"only problems of this kind, such as bridge"`
	Limit int    `query:"limit" default:"200" minimum:"1" maximum:"1000"`
}

func (o *Operations) mountProblemHistory(a *admin.API) {
	q := fanout.Add(o.Nodes, "problem-history", o.incidentsHere)
	admin.Add(a, accounts.ReadClients, admin.Describe(http.MethodGet, "/problems/history",
		"list-problem-history", "Why",
		"List when problems were raised and resolved, the newest first"),
		func(ctx context.Context, in *historyQuery) (*admin.Items[incident.Incident], error) {
			found, err := q.Send(ctx, *in, in.Node)
			if err != nil {
				return nil, err
			}
			all := pernode.Merge(found, func(i *incident.Incident, node string) { i.Node = node })
			all.Body.Items = newestIncidents(all.Body.Items, in.Limit)
			return all, nil
		})
}

// endOutages records the outages that have ended since the last check. In a cluster the bridges and
// flows of a node that stops have left it already, so the last check stands.
func (o *Operations) endOutages() {
	if _, clustered := o.Cluster.Health(); clustered || !o.Incidents.HasOutages() {
		return
	}
	if o.Broker.Stalled() != nil { // Some features read the store for their problems.
		return
	}
	var found []incident.Problem
	for _, f := range o.Problems(&admin.Caller{Scopes: []accounts.Scope{accounts.ReadPayloads}}) {
		found = append(found, f.problem())
	}
	o.Incidents.EndOutages(found)
}

// ofHistoryFile returns what is wrong with the file that keeps the history of problems.
func (o *Operations) ofHistoryFile() (all []Finding) {
	loading, saving := o.Incidents.Faults()
	if loading != "" {
		f := Finding{Kind: "store", Severity: SeverityInfo, Count: 1}
		all = append(all, f.Quoting("the history of problems is incomplete", loading))
	}
	if saving != "" {
		f := Finding{Kind: "store", Severity: SeverityWarning, Count: 1}
		all = append(all, f.Quoting("the history of problems cannot be saved", saving))
	}
	return all
}

// incidentsHere returns the incidents of this node, as far as the caller may see them.
func (o *Operations) incidentsHere(
	ctx context.Context, in historyQuery,
) ([]incident.Incident, error) {
	all := slices.DeleteFunc(o.Incidents.List(),
		func(i incident.Incident) bool { return in.Kind != "" && i.Kind != in.Kind })
	all = newestIncidents(all, in.Limit)
	if admin.CallerOf(ctx).May(accounts.ReadPayloads) {
		return all, nil
	}
	for i := range all {
		if all[i].Kind == "flow" { // its error may quote a payload
			all[i].Summary, _, _ = strings.Cut(all[i].Summary, ": ")
			all[i].Detail = ""
		}
	}
	return all, nil
}

// newestIncidents returns at most limit incidents, the newest first. Every node records the
// problems of the cluster; their records are merged by the rule that one node applies to its own.
func newestIncidents(all []incident.Incident, limit int) []incident.Incident {
	slices.SortStableFunc(all, func(a, b incident.Incident) int { return a.Since.Compare(b.Since) })
	kept := all[:0]
	previous := make(map[string]int) // the index in kept of each problem of the cluster, by key
	for _, i := range all {
		if i.Kind == "machine" {
			at, seen := previous[i.Key]
			if seen && continues(&kept[at], &i) {
				mergeInto(&kept[at], &i)
				continue
			}
			previous[i.Key] = len(kept)
		}
		kept = append(kept, i)
	}
	slices.Reverse(kept)
	return kept[:min(len(kept), max(limit, 0))]
}

// continues reports whether the later record of a problem belongs to the earlier incident.
func continues(earlier, later *incident.Incident) bool {
	return earlier.Resolved.IsZero() || later.Since.Sub(earlier.Resolved) < incident.FlapWindow
}

// mergeInto extends an incident by a later record of the same problem.
func mergeInto(earlier, later *incident.Incident) {
	isOngoing := earlier.Resolved.IsZero()
	if isOngoing || earlier.Resolved.After(later.Since) {
		earlier.Times = max(earlier.Times, later.Times)
	} else {
		earlier.Times += later.Times
	}
	if !isOngoing && (later.Resolved.IsZero() || later.Resolved.After(earlier.Resolved)) {
		earlier.Resolved = later.Resolved
	}
	if slices.Index(severities, later.Severity) < slices.Index(severities, earlier.Severity) {
		earlier.Severity = later.Severity
	}
}
