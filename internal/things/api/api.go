// Package api has the operations about things in the admin API.
package api

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"time"
	"unicode"

	"github.com/danielgtaylor/huma/v2"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/tenant"
	"github.com/uniomq/unio/internal/things/awsapi"
	"github.com/uniomq/unio/internal/things/iot"
)

// Sources are what the operations work with.
type Sources struct {
	*awsapi.Services
	On      bool // the option things
	Tenants *tenant.Tenants
	// TenantClient is things.Options.TenantClient.
	TenantClient func(t *broker.Tenant, id, user string) *broker.Client
}

// Within is the parameter of all operations.
type Within struct {
	Tenant string `query:"tenant" maxLength:"63" doc:"whose things; a tenant's operators need none"`
}

func (w *Within) within() string { return w.Tenant }

// Paging are the parameters of a list.
type Paging struct {
	After string `query:"after" maxLength:"1024" doc:"next of the previous page"`
	Limit int    `query:"limit" minimum:"1" maximum:"250" default:"100"`
}

func (p Paging) page() iot.Page { return iot.Page{NextToken: p.After, MaxResults: p.Limit} }

// Mount adds the operations.
func Mount(a *admin.API, s Sources) {
	s.mountThings(a)
	s.mountJobs(a)
	s.mountKeys(a)
}

func describe(method, path, name, summary string) huma.Operation {
	return admin.ForTenants(admin.Describe(method, path, name, "Things", summary))
}

type response[T any] struct{ Body T }

// add adds an operation about the things of the tenant that the caller may see.
func add[I, O any, P interface {
	*I
	within() string
}](
	a *admin.API, s *Sources, scope accounts.Scope, op huma.Operation,
	fn func(iot.Call, P) (*O, error),
) {
	admin.Add(a, scope, op, func(ctx context.Context, in *I) (*O, error) {
		name, err := admin.Within(ctx, P(in).within(), "query.tenant")
		if err != nil {
			return nil, err
		}
		if !s.On {
			return nil, admin.NewProblem(http.StatusConflict, "things_off",
				"the device services are off: add 'things true' to the configuration, and restart")
		}
		if err := s.Ready(); err != nil {
			return nil, admin.NewProblem(http.StatusConflict, "things_unavailable", err.Error())
		}
		if name != "" {
			admin.Note(ctx, slog.String("tenant", name))
			_, release, err := s.Tenants.Hold(ctx, name)
			if err != nil {
				return nil, tenant.Problem(err)
			}
			defer release()
		}
		call := iot.Call{Context: ctx, Tenant: name}
		end, err := s.Shards.BeginRequest(call)
		if err != nil {
			return nil, problem(err)
		}
		defer end()
		out, err := fn(call, in)
		return out, problem(err)
	})
}

// problem returns an error as the API sends it. Its code is the kind, such as resource_not_found.
func problem(err error) error {
	if err == nil {
		return nil
	}
	e := iot.ErrorOf(err)
	var code strings.Builder
	for i, c := range e.Kind {
		if unicode.IsUpper(c) && i > 0 {
			code.WriteByte('_')
		}
		code.WriteRune(unicode.ToLower(c))
	}
	return admin.NewProblem(e.Kind.Status(), code.String(), e.Message)
}

// date returns the zero time for 0.
func date(milliseconds int64) time.Time {
	if milliseconds == 0 {
		return time.Time{}
	}
	return time.UnixMilli(milliseconds).UTC()
}

func items[T any](all []any) []T { return iot.Map(all, func(v any) T { return v.(T) }) }
