package limit

import (
	"net/http"
	"slices"

	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/pernode"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/metrics"
)

// ActiveLimit describes, for the admin API, a rate limit or quota that is in force on one node.
type ActiveLimit struct {
	// File is the rules file that has the limit.
	File string `json:"file"`
	// Line is the number of the limit's line in File.
	Line  int    `json:"line"`
	Limit string `json:"limit" doc:"with its conditions"`
	Hits  int64  `json:"hits" doc:"how often it has delayed or refused something since the rules were loaded"`
	// Node is the node that reports the limit. It is empty without a cluster.
	Node string `json:"node,omitempty"`
}

// Routes adds the route that lists the limits, and the request by which nodes exchange their usage.
func (l *Limiter) Routes(a *admin.API, m *fanout.Nodes) {
	l.register(m)
	admin.Add(a, accounts.ReadAccess, admin.Describe(http.MethodGet, "/limits", "list-limits",
		"Settings", "List each node's limits, and how often they have acted"),
		pernode.ListOfAll(m, "limits", l.activeLimits,
			func(a *ActiveLimit, node string) { a.Node = node }))
}

// activeLimits returns the limits of the broker's rules, with their hits on this node.
func (l *Limiter) activeLimits() (all []ActiveLimit) {
	for _, limit := range l.rules.Limits() {
		all = append(all, ActiveLimit{
			File: limit.Line.File, Line: limit.Line.Line, Limit: limit.ID, Hits: limit.Hits.Load(),
		})
	}
	return all
}

// Metrics returns how often limits have acted.
func (l *Limiter) Metrics() []metrics.Metric {
	m := metrics.Metric{
		Name: "unio_limit_hits_total", Kind: metrics.Counter, Labels: []string{"limit"},
		Help: "Requests and messages that a limit option delayed or refused, by kind of limit.",
	}
	return []metrics.Metric{metrics.NewSource(l.rules.Limits).Metric(m,
		func(all []*acl.Limit, add metrics.Adder) {
			for q := range acl.Quantities {
				if n := l.hits[q].Load(); n > 0 ||
					slices.ContainsFunc(all, func(limit *acl.Limit) bool { return limit.Of == q }) {
					add(float64(n), q.String())
				}
			}
		})}
}
