package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/pernode"
	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/lib/limits/resources"
)

// certificateEnd is how long before it expires a certificate is a problem.
const certificateEnd = 30 * 24 * time.Hour

func (o *Operations) mountProblems(a *admin.API) {
	o.checks = o.newProblemChecks(a)
	q := fanout.Add(o.Nodes, "problems",
		func(ctx context.Context, _ struct{}) ([]Finding, error) {
			return o.problemsHere(ctx)
		})
	admin.Add(a, accounts.ReadClients, admin.Describe(http.MethodGet, "/problems", "list-problems",
		"Why", "List problems of the broker, its bridges, flows and clients, the worst first"),
		func(ctx context.Context, in *pernode.Where) (*admin.Items[Finding], error) {
			found, err := q.Send(ctx, struct{}{}, in.Node)
			if err != nil {
				return nil, err
			}
			all := pernode.Merge(found, func(f *Finding, node string) { f.Node = node })
			ofCluster, err := o.checks.cluster.run(ctx)
			if err != nil {
				return nil, err
			}
			for _, name := range found.Missing {
				lost := LostNode(name)
				setSince(&lost, o.Incidents)
				all.Body.Items = append(all.Body.Items, lost)
			}
			// The question has just found out which of the nodes that it was for are lost.
			all.Body.Items = append(all.Body.Items, slices.DeleteFunc(ofCluster,
				func(f Finding) bool { return f.Subject == lostSubject })...)
			rank(all.Body.Items)
			return all, nil
		})
}

// ofSettings returns what is not loaded yet, will not survive a restart, or leaves tenants
// unbounded.
func (o *Operations) ofSettings(a *admin.API) (all []Finding) {
	texts := slices.Clone(o.Config().Problems)
	for _, path := range o.Access.StaleFiles() {
		texts = append(texts, path+" is newer than the last reload: run 'unio reload'")
	}
	texts = append(texts, o.Access.UnwritableFiles()...)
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
	return append(all, o.ofUsernames()...)
}

// ofUsernames returns the usernames that tokens do not prove, or that nobody can log in with.
func (o *Operations) ofUsernames() (all []Finding) {
	add := func(subject, text string) {
		if text != "" {
			all = append(all,
				Finding{Kind: "settings", Subject: subject, Text: text, Count: 1, NeedsLog: true})
		}
	}
	unproved, unreachable := o.Access.Authenticator.UsernameProblems()
	add("unproved username", unproved)
	add("unreachable user", unreachable)
	return all
}

// lostSubject is the Subject of a node that does not respond.
const lostSubject = "lost"

// LostNode returns the finding about a node that does not respond.
func LostNode(name string) Finding {
	return Finding{
		Kind: "machine", Name: name, Subject: lostSubject, Text: name + " is not responding",
		Severity: SeverityError, Count: 1,
	}
}

// formingTime is how long after its start a node expects that replicas are still being placed.
const formingTime = 2 * time.Minute

// ofCluster returns the problems of the cluster, as this node sees them.
func (o *Operations) ofCluster(ctx context.Context) (all []Finding, _ error) {
	h, ok := o.Cluster.Health()
	if !ok {
		return nil, nil
	}
	var running []cluster.Node
	machines := o.Cluster.Nodes(ctx)
	for _, m := range machines {
		if m.About == nil {
			if text := m.WhySilent(machines); text != "" {
				subject, _, _ := strings.Cut(text, ", ")
				all = append(all,
					Finding{Kind: "machine", Text: text, Subject: subjectOf(subject), Count: 1})
			}
			lost := LostNode(m.Name)
			lost.implied = true // The alerts notice it themselves, when they ask all nodes.
			all = append(all, lost)
		} else {
			running = append(running, m)
		}
	}
	isForming := len(all) == 0 && h.WithoutQuorum == 0 && time.Since(o.checks.created) < formingTime
	hasLostNode, withAllReplicas := len(all) > 0, h
	withAllReplicas.Underreplicated = 0
	independent := withAllReplicas.Problems(running)
	for _, text := range h.Problems(running) {
		subject, _, _ := strings.Cut(text, ", ") // what follows depends on the circumstances
		subject = subjectOf(subject)
		if isForming {
			// The note is an entry of its own in the history, so that it does not date an error.
			subject += " while the cluster forms"
		}
		all = append(all, Finding{
			Kind: "machine", Text: text, Subject: subject, Count: 1, expected: isForming,
			implied: hasLostNode && !slices.Contains(independent, text),
		})
	}
	return all, nil
}

// whyNothingIsStored describes a store that takes nothing. stalled may be nil.
func whyNothingIsStored(stalled error) string {
	const consequence = ": messages that must be stored are refused"
	switch {
	case errors.Is(stalled, os.ErrDeadlineExceeded):
		return "the disk does not respond" + consequence
	case resources.Exhausted(stalled):
		return "too many files are open" + consequence
	}
	return "the disk is full" + consequence
}

// ofSlowDisk names a disk that answers, but so slowly that each client notices it.
func (o *Operations) ofSlowDisk() []Finding {
	took := o.SlowSync()
	if took == 0 || o.Broker.Stalled() != nil {
		return nil
	}
	return []Finding{{
		Kind: "store", Severity: SeverityWarning, Subject: "slow disk",
		Text: fmt.Sprintf("the disk is slow: a write takes %v, and acknowledgements wait for it",
			took.Round(10*time.Millisecond)),
	}}
}

// endings returns what ends soon: certificates, the room on the disk, and a damaged store.
func (o *Operations) endings() (all []Finding) {
	if o.Broker.Stats().StoreFull {
		all = append(all, Finding{Kind: "store", Text: whyNothingIsStored(o.Broker.Stalled())})
	}
	if err := o.Damaged(); err != nil {
		all = append(all, Finding{Kind: "store", Text: err.Error()})
	}
	if err := o.Fault(); err != nil && len(all) == 0 {
		h, clustered := o.Cluster.Health()
		all = append(all, Finding{
			Kind: "broker", Text: err.Error(), Count: 1, implied: clustered && !h.Quorum,
			NeedsLog: resources.Exhausted(err),
		})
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
				Severity: severity, Name: listener, Subject: "expiry", NeedsLog: true,
				Important: true,
			})
		}
	})
	return all
}
