package api

import (
	"context"
	"net/http"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/retired"
)

// previews asks the nodes what an edit of a flow would do to its queues.
type previews struct {
	unusable *fanout.Request[flow.Edit, int64] // It is nil until the routes are added.
}

type flowPreview struct {
	Body struct {
		Unusable int64 `json:"unusable" doc:"these queued messages would become dead letters, or go to the error action; for a long queue it is an estimate"`
	}
}

func (p *previews) mount(a *admin.API, s *routes) {
	p.unusable = fanout.AddInternal(s.Nodes, "flow-unusable",
		func(ctx context.Context, e flow.Edit) (int64, error) {
			n, err := s.Flows.CountUnusable(ctx, e)
			return n, flowProblem(err)
		})
	addOwned(a, accounts.WriteFlows, admin.Describe(http.MethodPost, "/flows/{id}/preview",
		"preview-flow", flowsTag, "Count the queued messages that another definition could not use"),
		func(ctx context.Context, in *newFlow) (out *flowPreview, err error) {
			out = new(flowPreview)
			out.Body.Unusable, err = p.countUnusable(ctx, flow.Edit{
				Flow: in.Name, SQL: in.Body.SQL, Profile: in.Body.Profile, Mode: in.Body.ModeKeys,
			})
			return out, err
		})
}

func (p *previews) countUnusable(ctx context.Context, e flow.Edit) (n int64, _ error) {
	found, err := p.unusable.Send(ctx, e, "")
	if err != nil {
		return 0, err
	}
	for _, node := range found.All {
		n += node.Value
	}
	return n, nil
}

// EffectsOf returns what a reload with a configuration would do to the queues of the flows.
func (f Feature) EffectsOf(ctx context.Context, cfg *config.Config) ([]retired.Effect, error) {
	return f.Flows.EffectsOf(cfg, func(e flow.Edit) int64 {
		// A statement that needs a schema of the new file cannot be tried before the reload.
		n, _ := f.previews.countUnusable(ctx, e)
		return n
	})
}
