// Package learnapi has the routes of learned rules. It asks all nodes of a cluster for their
// records, merges them, and keeps the operators of a tenant within their own clients. Package
// access/learn does the rest.
package learnapi

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/learn"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/cluster/fanout"
)

// Options are what the routes need of a server.
type Options struct {
	Learner *learn.Learner
	Rules   *acl.Authorizer // It has the rules in force.
	Console *access.Console
}

// Feature is the Learner with its routes.
type Feature struct {
	*learn.Learner
	// NeedsOfFlows yields the requests that flows will make, as flow.Flows.Needs does. It may be
	// nil, and must be set before the routes are served.
	NeedsOfFlows iter.Seq2[broker.Access, []string]

	rules   *acl.Authorizer
	console *access.Console

	api        *admin.API
	records    *fanout.Request[struct{}, learn.Record]
	trials     *fanout.Request[struct{}, learn.TrialResult]
	passwords  *fanout.Request[[]Login, []learn.PasswordMatch]
	dismissals *fanout.Request[[]learn.Identity, struct{}]
}

// New returns the Feature.
func New(o Options) *Feature {
	return &Feature{Learner: o.Learner, rules: o.Rules, console: o.Console}
}

func operation(method, path, name, summary string) huma.Operation {
	return admin.Describe(method, "/rules/"+path, name, "Learned rules", summary)
}

func forTenants(method, path, name, summary string) huma.Operation {
	return admin.ForTenants(operation(method, path, name, summary))
}

// Routes adds the routes, and the questions to other nodes.
func (f *Feature) Routes(a *admin.API, m *fanout.Nodes) {
	f.api = a
	f.records = fanout.Add(m, "learned-record",
		func(ctx context.Context, _ struct{}) (learn.Record, error) {
			record := f.Record(admin.TenantOf(ctx))
			record.Away = f.Away(admin.TenantOf(ctx), record.Sightings())
			return record, nil
		})
	f.trials = fanout.Add(m, "learned-trial",
		func(ctx context.Context, _ struct{}) (learn.TrialResult, error) {
			result := f.TrialResult(admin.TenantOf(ctx))
			result.Away = f.Away(admin.TenantOf(ctx), result.Seen)
			return result, nil
		})
	f.passwords = fanout.Add(m, "learned-passwords", f.compareHere)
	f.dismissals = fanout.Add(m, "learned-dismiss",
		func(_ context.Context, identities []learn.Identity) (struct{}, error) {
			f.Dismiss(identities)
			return struct{}{}, nil
		})

	const read, write = accounts.ReadAccess, accounts.WriteAccess
	admin.Add(a, read, forTenants(http.MethodGet, "learning", "get-learning",
		"Get the state of learning, and who has no login yet"), f.getLearning)
	admin.Add(a, write, forTenants(http.MethodPost, "learning", "start-learning",
		"Record the requests of clients for a time. An existing record is continued"), f.learn)
	admin.Add(a, write, forTenants(http.MethodDelete, "learning", "stop-learning",
		"Stop recording"), f.stopLearning)
	admin.Add(a, read, forTenants(http.MethodGet, "suggestion", "suggest-rules",
		"Get the least rules that allow the recorded requests"), f.suggest)
	admin.Add(a, read, forTenants(http.MethodGet, "unused", "list-unused-rules",
		"List the active lines that no recorded request needs"), f.unused)
	admin.Add(a, write, forTenants(http.MethodPost, "impact", "check-rules-impact",
		"List the recorded requests that a text would deny"), f.impact)
	admin.Add(a, read, forTenants(http.MethodGet, "trial", "get-trial",
		"Get the rules on trial, and what they would have denied"), f.getTrial)
	admin.Add(a, write, forTenants(http.MethodPost, "trial", "start-trial",
		"Evaluate rules beside the active ones for a time, without enforcing them"), f.try)
	admin.Add(a, write, forTenants(http.MethodDelete, "trial", "stop-trial",
		"Stop the trial"), f.stopTrial)
	admin.Add(a, write, operation(http.MethodPost, "logins/check", "check-learned-logins",
		"Compare passwords with those that clients send unchecked"), f.checkLogins)
	admin.Add(a, write, operation(http.MethodPost, "logins", "create-learned-logins",
		"Create several console users in one change, so that none of them is locked out"),
		f.createLogins)
	admin.Add(a, write, operation(http.MethodDelete, "logins/missing", "dismiss-missing-logins",
		"Remove clients without a login from the record, with their requests"), f.dismiss)
}

// Problems reports results that were lost, or cannot be saved.
func (f *Feature) Problems(c *admin.Caller) (all []api.Finding) {
	if c != nil && c.Tenant != "" {
		return nil
	}
	for _, text := range f.Faults() {
		all = append(all,
			api.Finding{Kind: "store", Severity: api.SeverityWarning, Count: 1, Text: text})
	}
	return all
}

// ForgetTenant is a step of the deletion of a tenant.
func (f *Feature) ForgetTenant(_ context.Context, name string) error {
	return f.Learner.ForgetTenant(name)
}

// A view is the merged record that a caller may see.
type view struct {
	learn.Record
	period learn.Period
	tenant *broker.Tenant // nil for the broker's own operators
	// missing has the nodes that have not answered. A tenant does not get their names.
	missing []string
	gaps    []string // sentences about what else the record lacks
	away    []learn.Sighting
}

// viewOf merges the records of all nodes. The record is empty if nothing was learned.
func (f *Feature) viewOf(ctx context.Context) (*view, error) {
	v := &view{period: f.Plan(f.RecordScope(admin.TenantOf(ctx))).Learning, missing: []string{}}
	v.gaps = []string{}
	if admin.TenantOf(ctx) != "" {
		v.tenant = admin.CallerOf(ctx).Held()
	}
	if !v.period.Exists() {
		return v, nil
	}
	answers, err := f.records.Send(ctx, struct{}{}, "")
	if err != nil {
		return nil, err
	}
	for _, a := range answers.All {
		v.Record = learn.Merge(v.Record, a.Value)
		v.away = append(v.away, a.Value.Away...)
	}
	var unseen []string
	v.Record, unseen = f.WithNeeds(v.Record, f.needsOf(v.tenant), v.period.Began)
	v.gaps = append(learn.DescribeGaps(v.Gaps), unseen...)
	if v.tenant != nil {
		v.Record = v.WithinTenant(v.tenant)
	}
	v.missing = missingNodes(ctx, answers.Missing)
	return v, nil
}

// needsOf returns what the flows of a tenant need, or all flows for nil. Like the record, it lacks
// what the active rules deny.
func (f *Feature) needsOf(tenant *broker.Tenant) (needs []learn.Need) {
	if f.NeedsOfFlows == nil {
		return nil
	}
	for q, texts := range f.NeedsOfFlows {
		isVisible := tenant == nil || q.Client.TenantName() == tenant.Name
		if isVisible && (texts != nil || f.rules.Authorize(q)) {
			needs = append(needs, learn.Need{Access: q, Texts: texts})
		}
	}
	return needs
}

// recordedView is viewOf for a route that has no meaning without a record.
func (f *Feature) recordedView(ctx context.Context) (*view, error) {
	v, err := f.viewOf(ctx)
	if err == nil && !v.period.Exists() {
		return nil, admin.NewProblem(http.StatusConflict, "nothing_learned", "nothing was "+
			"recorded: start with 'unio rules learn', or in the console under Access, Rules")
	}
	return v, err
}

func missingNodes(ctx context.Context, names []string) []string {
	if len(names) > 0 && admin.TenantOf(ctx) != "" {
		return []string{"(a node)"}
	}
	return append([]string{}, names...)
}

// noteTenant adds the scope of a change to its audit record.
func noteTenant(ctx context.Context) (tenant string) {
	tenant = admin.TenantOf(ctx)
	if tenant != "" {
		admin.Note(ctx, slog.String("scope", tenant))
	}
	return tenant
}

// byLine names the places in a message about a text that is in no file.
func byLine(message string) string {
	const file = learn.TrialFile
	return strings.NewReplacer(file+": ", "", file+":", "line ").Replace(message)
}

// problemOf converts an error of the Learner to the error that the API sends.
func problemOf(err error) error {
	switch {
	case errors.As(err, new(config.Errors)), errors.Is(err, learn.ErrEmptyText):
		return admin.Invalid("body.text", byLine(err.Error()))
	case errors.Is(err, learn.ErrTooManyTenants):
		return admin.NewProblem(http.StatusTooManyRequests, "too_many", err.Error())
	case admin.Disagreement(err) != nil:
		return admin.Disagreement(err)
	}
	return err
}
