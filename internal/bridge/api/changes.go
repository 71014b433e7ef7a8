package api

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/bridge"
)

const tag = "The broker"

// timeout ends a test or a DNS lookup before the admin listener gives up on the answer.
const timeout = 8 * time.Second

type newBridge struct {
	Name string `path:"id" maxLength:"64" pattern:"^[A-Za-z0-9_-]+$" patternDescription:"letters, digits, _ and -"`
	Body bridge.Definition
}

type named struct {
	Name string `path:"id" maxLength:"200"`
}

type (
	definitions struct{ Body map[string]bridge.Definition }
	report      struct{ Body bridge.Report }
)

func (f Feature) mountChanges(a *admin.API) {
	const path = "/bridges/{id}"
	admin.Add(a, accounts.ReadConfig, admin.Describe(http.MethodGet, "/bridge-definitions",
		"list-bridge-definitions", tag, "Get the bridges of the API, without their secrets"),
		func(context.Context, *struct{}) (*definitions, error) {
			return &definitions{f.Definitions()}, nil
		})
	admin.Add(a, accounts.WriteConfig, admin.Describe(http.MethodPut, path, "set-bridge", tag,
		"Create or replace a bridge. It also needs flows:write"),
		func(ctx context.Context, in *newBridge) (*struct{}, error) {
			admin.Note(ctx, slog.String("address", in.Body.Options["address"]))
			return nil, act(ctx, in.Name,
				func(ctx context.Context) error { return f.Set(ctx, in.Name, in.Body) })
		})
	admin.Add(a, accounts.WriteConfig, admin.Describe(http.MethodDelete, path, "delete-bridge", tag,
		"Delete a bridge with its queued messages. It also needs flows:write"),
		func(ctx context.Context, in *named) (*struct{}, error) {
			return nil, act(ctx, in.Name, func(context.Context) error { return f.Delete(in.Name) })
		})
	admin.Add(a, accounts.WriteConfig, admin.Describe(http.MethodPost, path+"/test", "test-bridge",
		tag, "Try a bridge from this node. It also needs flows:write"),
		func(ctx context.Context, in *named) (*report, error) { return f.test(ctx, in.Name, nil) })
	admin.Add(a, accounts.WriteConfig, admin.Describe(http.MethodPost, path+"/test-draft",
		"test-bridge-draft", tag, "Try a bridge without saving it. It also needs flows:write"),
		func(ctx context.Context, in *newBridge) (*report, error) {
			return f.test(ctx, in.Name, &in.Body)
		})
}

func (f Feature) test(ctx context.Context, name string, d *bridge.Definition) (*report, error) {
	out := new(report)
	return out, act(ctx, name, func(ctx context.Context) (err error) {
		out.Body, err = f.Test(ctx, name, d)
		return err
	})
}

// act does something with a bridge. Like a flow, a bridge takes messages to another host.
func act(ctx context.Context, name string, do func(context.Context) error) error {
	admin.Note(ctx, slog.String("name", name))
	if !admin.CallerOf(ctx).May(accounts.WriteFlows) {
		return admin.NewProblem(http.StatusForbidden, "not_allowed",
			"bridges need the scopes config:write and flows:write")
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	switch err := do(ctx); {
	case errors.As(err, new(bridge.Mistake)):
		return admin.Invalid("body", err.Error())
	case errors.Is(err, bridge.ErrUnknown):
		return admin.NotFound("unknown_name", err.Error())
	case errors.Is(err, bridge.ErrInFile):
		return admin.NewProblem(http.StatusConflict, "in_file", err.Error())
	default:
		return cmp.Or(admin.Disagreement(err), err)
	}
}
