package api

import (
	"context"
	"net/http"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/flow"
)

type flowPreview struct{ Body flow.Preview }

func (s *routes) mountPreview(a *admin.API) {
	ask := fanout.AddInternal(s.Nodes, "flow-preview",
		func(ctx context.Context, e flow.Edit) (flow.Preview, error) {
			p, err := s.Flows.PreviewEdit(ctx, e)
			return p, flowProblem(err)
		})
	addOwned(a, accounts.WriteFlows, admin.Describe(http.MethodPost, "/flows/{id}/preview",
		"preview-flow", flowsTag, "Count the queued messages that another definition would lose"),
		func(ctx context.Context, in *newFlow) (*flowPreview, error) {
			in.Body.ByAdmin = isAdmin(ctx) && !flow.OfTenant(in.Name) && in.Body.User == ""
			found, err := ask.Send(ctx, flow.Edit{Flow: in.Name, Definition: in.Body}, "")
			if err != nil {
				return nil, err
			}
			out := new(flowPreview)
			for _, node := range found.All {
				out.Body.Unusable += node.Value.Unusable
				out.Body.Removes += node.Value.Removes
			}
			return out, nil
		})
}
