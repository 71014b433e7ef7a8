package api

import (
	"context"
	"log/slog"
	"net/http"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/sink"
)

type connectorTest struct {
	Owner
	Offline bool `query:"offline" doc:"only check the keys and flow_allow_hosts"`
	Body    flow.Keys
}

type connectorKeys struct {
	Owner
	Body flow.Keys
}

type testedConnector struct {
	Body struct {
		LoggedIn bool `json:"logged_in" doc:"false: the credentials were not tried"`
	}
}

type connectorForm struct{ Body flow.ConnectorForm }

type newTable struct {
	Owned
	Body struct {
		Statement string `json:"statement" maxLength:"65536" doc:"one CREATE TABLE statement"`
	}
}

func (s *routes) mountProducts(a *admin.API) {
	admin.Add(a, accounts.ReadConfig, admin.ForTenants(admin.Describe(http.MethodGet,
		"/connector-products", "list-connector-products", flowsTag,
		"List the keys of connectors and actions by product")),
		func(context.Context, *struct{}) (*admin.Items[sink.Product], error) {
			return admin.ItemsOf(flow.Products()), nil
		})
	addOwned(a, accounts.WriteFlows, admin.Describe(http.MethodGet, "/connectors/{id}",
		"get-connector", flowsTag, "Get a connector without its secrets"),
		func(_ context.Context, in *Owned) (*connectorForm, error) {
			form, err := s.Flows.ConnectorForm(in.Name)
			return &connectorForm{form}, flowProblem(err)
		})
	addOwned(a, accounts.WriteFlows, admin.Describe(http.MethodPost, "/connectors/{id}/tables",
		"create-table", flowsTag, "Create a table in the database of a connector"),
		func(ctx context.Context, in *newTable) (*struct{}, error) {
			admin.Note(ctx, slog.String("statement", in.Body.Statement))
			return changed(ctx, in.Name, s.Flows.CreateTable(ctx, in.Name, in.Body.Statement))
		})
	addOwned(a, accounts.WriteFlows, admin.Describe(http.MethodPost, "/connector-test",
		"test-connector", flowsTag, "Try a connector from this node, without saving it"),
		func(ctx context.Context, in *connectorTest) (out *testedConnector, err error) {
			out = new(testedConnector)
			out.Body.LoggedIn, err = s.Flows.TestConnector(ctx, in.Tenant, in.Body, !in.Offline)
			return out, flowProblem(err)
		})
	addOwned(a, accounts.WriteFlows, admin.Describe(http.MethodPost, "/connector-test/message",
		"send-test-message", flowsTag,
		"Send a test message to a webhook, ntfy, Slack or Telegram, without saving the connector"),
		func(ctx context.Context, in *connectorKeys) (*struct{}, error) {
			return nil, flowProblem(s.Flows.SendTestMessage(ctx, in.Tenant, in.Body))
		})
}
