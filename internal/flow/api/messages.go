package api

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/pernode"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/lang/function"
	"github.com/uniomq/unio/internal/flow/lang/syntax"
	"github.com/uniomq/unio/internal/lib/amount"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store"
)

type lettersQuery struct {
	Owned
	After uint64 `query:"after" doc:"last from the previous page"`
}

type deadLetters struct {
	Body struct {
		Items []flow.Letter `json:"items" doc:"at most 20"`
		Last  uint64        `json:"last"`
	}
}

type takenLetters struct {
	Body struct {
		Count int `json:"count"`
	}
}

// flowTime is how long a request waits for messages. Other machines answer within their patience.
const flowTime = fanout.Timeout - time.Second

// atLetters returns a handler that runs on the machine with the dead letters of a flow.
func atLetters[I, O any](
	s *routes, name string, here func(context.Context, *I, *O) error,
) func(context.Context, *I) (*O, error) {
	return atOwner(s, name, lettersElsewhere, here)
}

// atOwner returns a handler that runs on the machine whose problem does not have the code
// elsewhere.
func atOwner[I, O any](
	s *routes, name, elsewhere string, here func(context.Context, *I, *O) error,
) func(context.Context, *I) (*O, error) {
	q := fanout.Add(s.Nodes, name, func(ctx context.Context, in *I) (*O, error) {
		ctx, cancel := context.WithTimeout(ctx, flowTime)
		defer cancel()
		out := new(O)
		return out, flowProblem(here(ctx, in, out))
	})
	return func(ctx context.Context, in *I) (*O, error) {
		out, _, err := q.Find(ctx, in, elsewhere)
		return out, err
	}
}

func (s *routes) mountLetters(a *admin.API) {
	const path = "/flows/{id}/dead-letters"
	addOwned(a, accounts.ReadPayloads, admin.Describe(http.MethodGet, path, "list-dead-letters",
		flowsTag, "List a flow's dead letters, oldest first"),
		atLetters(s, "letters", func(_ context.Context, in *lettersQuery, out *deadLetters) error {
			all, last, err := s.Flows.Letters(in.Name, in.After, 20)
			out.Body.Items, out.Body.Last = append([]flow.Letter{}, all...), last
			return err
		}))
	addOwned(a, accounts.ReadPayloads, admin.Describe(http.MethodGet, path+"/causes",
		"list-dead-letter-causes", flowsTag, "Group a flow's oldest 1,000 dead letters by cause"),
		atLetters(s, "letter-causes",
			func(ctx context.Context, in *Owned, out *admin.Items[flow.LetterCause]) (err error) {
				out.Body.Items, err = s.Flows.LetterCauses(ctx, in.Name)
				return err
			}))
	take := func(method, path, name, about string, do func(context.Context, string) (int, error)) {
		addOwned(a, accounts.ActOnClients, admin.Describe(method, path, name, flowsTag, about),
			atLetters(s, name, func(ctx context.Context, in *Owned, out *takenLetters) (err error) {
				admin.Note(ctx, slog.String("name", in.Name))
				out.Body.Count, err = do(ctx, in.Name)
				return err
			}))
	}
	take(http.MethodPost, path+"/retry", "retry-dead-letters",
		"Retry all dead letters of a flow", s.Flows.Retry)
	take(http.MethodDelete, path, "purge-dead-letters",
		"Delete all dead letters of a flow", s.Flows.Purge)
}

type dryRun struct {
	Owner
	Body struct {
		SQL      string `json:"sql" maxLength:"65536"`
		Profile  string `json:"profile,omitempty" enum:"emqx,aws"`
		Topic    string `json:"topic,omitempty"`
		Payload  string `json:"payload,omitempty"`
		Binary   []byte `json:"payload_base64,omitempty" doc:"a binary payload, instead of payload"`
		ClientID string `json:"clientid,omitempty"`
		Live     int    `json:"live,omitempty" minimum:"0" maximum:"100" doc:"use this many live messages instead, for at most 4 seconds"`

		Range *DryRunRange `json:"range,omitempty" doc:"use the messages of a stream instead"`

		flowfile.ModeKeys
		Messages []flowfile.TimedMessage `json:"messages,omitempty" maxItems:"1000" doc:"with a mode, use these instead of one sample. They start on 2024-01-01 at 00:00 UTC"`
		Until    amount.Age              `json:"until,omitempty" doc:"how long after the start the clock stops; by default when the last message has had its effect"`
	}
}

type flowTrace struct {
	Owned
	Limit int `query:"limit" minimum:"1" maximum:"100" default:"20"`
}

// FlowFunction is a function of the SQL of flows.
type FlowFunction struct {
	Name   string `json:"name"`
	Params string `json:"params"`
	Doc    string `json:"doc"`
}

type profileQuery struct {
	Profile string `query:"profile" enum:"emqx,aws" default:"emqx"`
}

func (s *routes) mountTrials(a *admin.API) {
	addOwned(a, accounts.ReadPayloads, admin.Describe(http.MethodPost, "/flow-sql/try", "try-flow",
		flowsTag, "Dry-run a statement on a sample, live messages or a stream"), s.tryFlow)
	admin.Add(a, accounts.ReadClients, admin.ForTenants(admin.Describe(http.MethodGet,
		"/flow-sql/functions", "list-flow-functions", flowsTag,
		"List the functions that statements can call")), flowFunctions)
	trace := fanout.Add(s.Nodes, "flow-trace",
		func(ctx context.Context, in *flowTrace) ([]flow.Step, error) {
			ctx, cancel := context.WithTimeout(ctx, flowTime)
			defer cancel()
			all, err := s.Flows.Trace(ctx, in.Name, in.Limit)
			return all, flowProblem(err)
		})
	addOwned(a, accounts.ReadPayloads, admin.Describe(http.MethodGet, "/flows/{id}/trace",
		"trace-flow", flowsTag, "Trace a flow's actions, for at most 4 seconds"),
		func(ctx context.Context, in *flowTrace) (*admin.Items[flow.Step], error) {
			found, err := trace.Send(ctx, in, "")
			if err != nil {
				return nil, err
			}
			return pernode.Merge(found, func(*flow.Step, string) {}), nil
		})
}

func (s *routes) tryFlow(ctx context.Context, in *dryRun) (*dryRunAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, flowTime)
	defer cancel()
	b := &in.Body
	if b.Payload != "" && len(b.Binary) > 0 {
		return nil, admin.Invalid("body.payload_base64", "expected either this or payload")
	}
	if len(b.Table()) > 0 || len(b.Messages) > 0 || b.Until != "" {
		return s.tryMode(ctx, in)
	}
	if b.Range != nil {
		return s.tryRange(ctx, in)
	}
	var m *store.Message
	if b.Live == 0 {
		m = &store.Message{
			Topic: b.Topic, Payload: []byte(b.Payload), ClientID: b.ClientID,
			Accepted: clock.Now().UnixMilli(),
		}
		if len(b.Binary) > 0 {
			m.Payload = b.Binary
		}
	}
	all, err := s.Flows.Try(ctx, in.Tenant, b.SQL, b.Profile, m, b.Live)
	return dryRunAnswerOf(all), flowProblem(err)
}

func flowFunctions(_ context.Context, in *profileQuery) (*admin.Items[FlowFunction], error) {
	profile, err := syntax.ParseProfile(in.Profile)
	var all []FlowFunction
	for _, g := range function.Groups() {
		for _, f := range g.Functions {
			if f.In(profile) {
				all = append(all, FlowFunction{f.Name, f.Params, f.Doc})
			}
		}
	}
	return admin.ItemsOf(all), err
}
