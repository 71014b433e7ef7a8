package api

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/fanout"
	"github.com/uniomq/unio/internal/cluster"
)

// Finding is something that an operator should look at.
type Finding struct {
	Kind     string    `json:"kind" enum:"slow,flapping,denied,dropped,refused,limited,certificate,store,machine,broker,bridge,flow,settings,unsupported"`
	Severity string    `json:"severity" enum:"error,warning,info"`
	Name     string    `json:"name,omitempty" doc:"of the bridge or the flow"`
	Client   string    `json:"client,omitempty"`
	Tenant   string    `json:"tenant,omitempty" doc:"of the client"`
	Cause    string    `json:"cause,omitempty" doc:"as in the timeline"`
	Text     string    `json:"text"`
	Count    int       `json:"count" doc:"how often, or how many messages are queued"`
	Last     time.Time `json:"last,omitzero"`
	Node     string    `json:"node,omitempty" doc:"the cluster node that reports it"`
}

// The severities of findings.
const (
	SeverityError   = "error" // something is down, or messages are lost
	SeverityWarning = "warning"
	SeverityInfo    = "info" // the broker is healthy nevertheless
)

// certificateEnd is how long before it expires a certificate is a problem.
const certificateEnd = 30 * 24 * time.Hour

func (o *Operations) mountProblems(a *admin.API) {
	q := fanout.Add(o.Machines, "problems",
		func(ctx context.Context, _ struct{}) ([]Finding, error) {
			slow, err := o.slowClients(ctx)
			return slices.Concat(o.endings(), o.Problems(admin.CallerOf(ctx)), o.ofSettings(a),
				slow, o.unrest(), o.unsupported()), err
		})
	admin.Add(a, accounts.ReadClients, admin.Describe(http.MethodGet, "/problems", "list-problems",
		"Why", "List problems of the broker, its bridges, flows and clients, the worst first"),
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
			rank(all.Body.Items)
			return all, nil
		})
}

// kinds are the kinds of findings in the order of a list.
var kinds = []string{
	"machine", "store", "broker", "bridge", "flow", "certificate", "settings", "slow", "flapping",
	"dropped", "denied", "limited", "refused", "unsupported",
}

// rank sorts findings. Those without a severity, as older nodes send them, get that of their kind.
// What is about a tenant is never an error, since the broker is healthy nevertheless.
func rank(all []Finding) {
	for i := range all {
		usual := SeverityWarning
		if slices.Contains([]string{"machine", "store", "broker"}, all[i].Kind) {
			usual = SeverityError
		}
		all[i].Severity = cmp.Or(all[i].Severity, usual)
		if all[i].Tenant != "" && all[i].Severity == SeverityError {
			all[i].Severity = SeverityWarning
		}
	}
	order := []string{SeverityError, SeverityWarning, SeverityInfo}
	slices.SortStableFunc(all, func(a, b Finding) int {
		return cmp.Or(slices.Index(order, a.Severity)-slices.Index(order, b.Severity),
			slices.Index(kinds, a.Kind)-slices.Index(kinds, b.Kind))
	})
}

// ofSettings returns what is not in force yet, will not survive a restart, or leaves tenants
// unbounded.
func (o *Operations) ofSettings(a *admin.API) (all []Finding) {
	texts := slices.Clone(o.Pending())
	for _, path := range o.Access.StaleFiles() {
		texts = append(texts, path+" is newer than the last reload: run 'unio reload'")
	}
	if a.LosesAccounts() {
		texts = append(texts, "operators and API keys are lost at the next restart: set "+
			"'persistence true' or admin_file")
	}
	if cfg := o.Config(); cfg.HasTenants() && cfg.MemoryLimit == 0 {
		texts = append(texts, "one tenant can use up the memory, because the default share of a "+
			"tenant is a part of memory_limit: set memory_limit")
	}
	for _, text := range texts {
		all = append(all, Finding{Kind: "settings", Text: text, Count: 1})
	}
	return all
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
	if err := o.Fault(); err != nil && len(all) == 0 {
		all = append(all, Finding{Kind: "broker", Text: err.Error(), Count: 1})
	}
	o.CertificateEnds(func(listener string, end time.Time) {
		if left := time.Until(end); left < certificateEnd {
			severity, verb := SeverityWarning, "expires"
			if left <= 0 {
				severity, verb = SeverityError, "expired"
			}
			all = append(all, Finding{
				Kind: "certificate", Count: max(int(left.Hours()/24), 0), Last: end.UTC(),
				Text: fmt.Sprintf("a certificate of listener %s %s on %s", listener, verb,
					end.UTC().Format(time.DateOnly)),
				Severity: severity,
			})
		}
	})
	return all
}
