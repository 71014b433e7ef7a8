package api

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/pernode"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/lib/errortext"
	"github.com/uniomq/unio/internal/observe/logs"
	"github.com/uniomq/unio/internal/tenant"
	"github.com/uniomq/unio/mqtt"
)

const flowsTag = "Flows"

// Named is the name of a flow or of a connector in a path.
type Named struct {
	Name string `path:"id" maxLength:"200"`
}

// NewName is Named for something that an operator makes.
type NewName struct {
	Name string `path:"id" maxLength:"64" pattern:"^[A-Za-z0-9_-]+$" patternDescription:"letters, digits, _ and -"`
}

type newFlow struct {
	NewOwned
	Body flow.Definition
}

type newConnector struct {
	NewOwned
	Body flow.Keys
}

type flowDefinition struct{ Body flow.Definition }

// Routes adds the operations on flows, their connectors, and validations.
func (f Feature) Routes(a *admin.API, m *fanout.Nodes) {
	s := &routes{f.Flows, m}
	awaitStart := s.starter()
	f.rules.awaitStart = awaitStart
	s.addSeriesPage(a)
	const path, connector = "/flows/{id}", "/connectors/{id}"
	addOwned(a, accounts.ReadClients, admin.Describe(http.MethodGet, "/flows", "list-flows",
		flowsTag, "List flows, with the status of their actions"), s.listFlows())
	addOwned(a, accounts.ReadConfig, admin.Describe(http.MethodGet, path, "get-flow", flowsTag,
		"What a flow does"), func(ctx context.Context, in *Owned) (*flowDefinition, error) {
		d, err := s.Flows.Definition(in.Name, admin.CallerOf(ctx).May(accounts.WriteFlows))
		return &flowDefinition{d}, flowProblem(err)
	})
	addOwned(a, accounts.WriteFlows, admin.Describe(http.MethodPut, path, "set-flow", flowsTag,
		"Create or replace a flow"), func(ctx context.Context, in *newFlow) (*struct{}, error) {
		admin.Note(ctx, slog.String("sql", in.Body.SQL), slog.String("user", in.Body.User))
		mayRead := admin.CallerOf(ctx).May(accounts.ReadPayloads)
		if !mayRead && s.Flows.IsUnconfined(in.Name, in.Body.User) {
			return changed(ctx, in.Name, errNeedsPayloads("the flow"))
		}
		in.Body.ByAdmin = isAdmin(ctx)
		err := s.Flows.SetFlow(in.Name, in.Body)
		if err == nil && !awaitStart(ctx, in.Name) {
			admin.Note(ctx, slog.String("name", in.Name))
			return nil, admin.NewProblem(http.StatusServiceUnavailable, "unavailable",
				"the flow is saved, but may not take messages yet: no node has opened its queues")
		}
		return changed(ctx, in.Name, err)
	})
	addOwned(a, accounts.WriteFlows, admin.Describe(http.MethodDelete, path, "delete-flow",
		flowsTag, "Delete a flow with its queued messages and dead letters"),
		func(ctx context.Context, in *Owned) (*struct{}, error) {
			return changed(ctx, in.Name, s.Flows.DeleteFlow(in.Name))
		})
	addOwned(a, accounts.ReadConfig, admin.Describe(http.MethodGet, "/connectors",
		"list-connectors", flowsTag, "List connectors, without their secrets"),
		func(_ context.Context, in *Owner) (*admin.Items[flow.Connector], error) {
			return admin.ItemsOf(s.Flows.Connectors(in.Tenant)), nil
		})
	addOwned(a, accounts.WriteFlows, admin.Describe(http.MethodPut, connector, "set-connector",
		flowsTag, "Create a connector, or replace all its keys. The keys are the same as in "+
			"flow_file"),
		func(ctx context.Context, in *newConnector) (*struct{}, error) {
			name := s.Flows.UnconfinedFlow(in.Name)
			if name != "" && !admin.CallerOf(ctx).May(accounts.ReadPayloads) {
				return changed(ctx, in.Name, errNeedsPayloads("the connector's flow "+name))
			}
			return changed(ctx, in.Name, s.Flows.SetConnectorAs(isAdmin(ctx), in.Name, in.Body))
		})
	addOwned(a, accounts.WriteFlows, admin.Describe(http.MethodDelete, connector,
		"delete-connector", flowsTag, "Delete a connector that no flow uses"),
		func(ctx context.Context, in *Owned) (*struct{}, error) {
			return changed(ctx, in.Name, s.Flows.DeleteConnector(in.Name))
		})
	admin.Add(a, accounts.ReadPayloads, admin.Describe(http.MethodGet, "/validations",
		"list-validations", flowsTag, "List each node's validations, with the last failure"),
		pernode.ListOfAll(s.Nodes, "validations", s.Flows.Validations,
			func(v *flow.Validation, node string) { v.Node = node }))
	s.mountPreview(a)
	s.mountLetters(a)
	s.mountKeys(a)
	s.mountSchemas(a)
	s.mountProducts(a)
	for verb, about := range map[string]string{
		"pause": "Pause a flow. Its messages are queued", "resume": "Resume a paused flow",
	} {
		addOwned(a, accounts.WriteFlows, admin.Describe(http.MethodPost, path+"/"+verb,
			verb+"-flow", flowsTag, about),
			func(ctx context.Context, in *Owned) (*struct{}, error) {
				return changed(ctx, in.Name, s.Flows.SetPaused(in.Name, verb == "pause"))
			})
	}
	s.mountTrials(a)
	f.tenants.OnDelete(s.remover())
}

// isAdmin reports whether the caller is an admin of the broker, or a key that could give a user the
// rights of a flow anyway.
func isAdmin(ctx context.Context) bool {
	c := admin.CallerOf(ctx)
	return c.Tenant == "" && c.May(accounts.WriteAccess)
}

// errNeedsPayloads refuses to let a caller who may not read payloads choose where an unconfined
// flow sends them.
func errNeedsPayloads(subject string) error {
	return admin.NewProblem(http.StatusForbidden, "not_allowed",
		subject+" has no user that the access rules confine to some topics, so this also needs "+
			"the scope "+string(accounts.ReadPayloads))
}

func changed(ctx context.Context, name string, err error) (*struct{}, error) {
	admin.Note(ctx, slog.String("name", name))
	return nil, flowProblem(err)
}

type flowsQuery struct {
	pernode.Where
	Owner
}

// listFlows returns the handler of the list. It has each action as the machine that runs it does.
func (s *routes) listFlows() func(context.Context, *flowsQuery) (*admin.Items[flow.Status], error) {
	type whose struct {
		Tenant string `json:",omitempty"`
	}
	list := fanout.Add(s.Nodes, "flows",
		func(_ context.Context, in whose) ([]flow.Status, error) {
			return s.Flows.ListOf(in.Tenant), nil
		})
	return func(ctx context.Context, in *flowsQuery) (*admin.Items[flow.Status], error) {
		ofTenant := admin.TenantOf(ctx) != ""
		found, err := list.Send(ctx, whose{in.Tenant}, in.Node)
		if err != nil {
			return nil, err
		}
		out := pernode.Merge(found, func(f *flow.Status, node string) {
			for i := range f.Actions {
				if a := &f.Actions[i]; a.State != flow.Elsewhere && !ofTenant {
					a.Node = node
				}
			}
		})
		all, at := []flow.Status{}, make(map[string]int)
		for _, f := range out.Body.Items {
			if !admin.CallerOf(ctx).May(accounts.ReadPayloads) {
				hideQuotes(&f)
			}
			if i, known := at[f.Name]; known {
				joinFlow(&all[i], &f)
			} else {
				at[f.Name], all = len(all), append(all, f)
			}
		}
		out.Body.Items = all
		return out, nil
	}
}

// hintWithoutPayload returns a hint without the name of its field, which may be from a payload.
func hintWithoutPayload(hint string) string {
	if before, _, namesField := strings.Cut(hint, ": "); namesField {
		return before + ": " + logs.NotShown
	}
	return hint
}

// hideQuotes removes the errors of statements and targets, because they may quote a payload.
func hideQuotes(f *flow.Status) {
	f.Hint = hintWithoutPayload(f.Hint)
	for i := range f.Actions {
		a := &f.Actions[i]
		for _, text := range []*string{&a.Cause, &a.Summary, &a.LastFailure} {
			if *text != "" {
				*text = logs.NotShown
			}
		}
	}
}

func joinFlow(to, other *flow.Status) {
	to.Letters, to.Problem = to.Letters+other.Letters, max(to.Problem, other.Problem)
	to.Hint = max(to.Hint, other.Hint)
	if to.Keys == nil || other.Keys != nil && other.Keys.Count > to.Keys.Count {
		to.Keys = other.Keys // Only the node that runs the stage has any.
	}
	if to.Source != nil && other.Source != nil { // Only the node that reads has a lag.
		to.Source.Lag += other.Source.Lag
	}
	for _, a := range other.Actions {
		same := func(o flow.ActionStatus) bool { return o.Name == a.Name }
		if i := slices.IndexFunc(to.Actions, same); i < 0 {
			to.Actions = append(to.Actions, a)
		} else if a.State != flow.Elsewhere && to.Actions[i].State != flow.Running {
			to.Actions[i] = a
		}
	}
}

// The codes of problems that make a request go to the other nodes.
const (
	lettersElsewhere = "letters_elsewhere"
	keysElsewhere    = "keys_elsewhere"
)

// flowProblem returns an error of package flow for an operator.
func flowProblem(err error) error {
	_, wrong := errors.AsType[flow.Mistake](err)
	_, ofTarget := errors.AsType[flow.TargetError](err)
	switch {
	case ofTarget:
		problem := admin.Invalid("body", err.Error())
		problem.Summary = errortext.Sentence(err.Error())
		return problem
	case wrong:
		return admin.Invalid("body", err.Error())
	case admin.Disagreement(err) != nil:
		return admin.Disagreement(err)
	case errors.Is(err, flow.ErrUnknown):
		return admin.NotFound("unknown_name", err.Error())
	case errors.Is(err, tenant.ErrUnknown):
		return admin.NotFound("unknown_tenant", err.Error())
	case errors.Is(err, tenant.ErrSuspended), errors.Is(err, flow.ErrInactive):
		return admin.NewProblem(http.StatusConflict, "tenant_inactive", err.Error())
	case errors.Is(err, flow.ErrInFile):
		return admin.NewProblem(http.StatusConflict, "in_file", err.Error())
	case errors.Is(err, flow.ErrElsewhere):
		return admin.NewProblem(http.StatusConflict, lettersElsewhere, err.Error())
	case errors.Is(err, flow.ErrKeysElsewhere):
		return admin.NewProblem(http.StatusConflict, keysElsewhere, err.Error())
	case errors.Is(err, flow.ErrUnknownKey):
		return admin.NotFound("unknown_key", err.Error())
	case errors.Is(err, flow.ErrDeletionPending):
		return admin.NewProblem(http.StatusConflict, "not_stored", err.Error())
	case errors.Is(err, mqtt.QuotaExceeded):
		return admin.NewProblem(http.StatusConflict, "queue_full", err.Error())
	}
	return err
}
