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

// Sources are the dependencies of the admin API's operations on things.
type Sources struct {
	*awsapi.Services
	// On is the value of the option things.
	On bool
	// Tenants keeps the tenant of a request in memory while the request runs.
	Tenants *tenant.Tenants
	// TenantClient returns a client of a tenant, whose limits apply to the tenant's operators.
	TenantClient func(t *broker.Tenant, id, user string) *broker.Client
}

// Within is the parameter that selects the tenant. All operations have it.
type Within struct {
	Tenant string `query:"tenant" maxLength:"63" doc:"whose things; a tenant's operators need none"`
}

func (w *Within) tenantName() string { return w.Tenant }

// Paging are the parameters of a list.
type Paging struct {
	After string `query:"after" maxLength:"1024" doc:"next of the previous page"`
	// Limit is the highest number of items in the page.
	Limit int `query:"limit" minimum:"1" maximum:"250" default:"100"`
}

func (p Paging) page() iot.Page { return iot.Page{NextToken: p.After, MaxResults: p.Limit} }

// Mount adds the operations.
func Mount(a *admin.API, s Sources) {
	s.mountThings(a)
	s.mountJobs(a)
	s.mountKeys(a)
}

// operation describes an operation that the operators of tenants may call too.
func operation(method, path, name, summary string) huma.Operation {
	return admin.ForTenants(admin.Describe(method, path, name, "Things", summary))
}

// response is a response of the API.
type response[T any] struct {
	// Body is sent as JSON.
	Body T
}

// addOperation adds an operation about things. Before it calls fn, it selects the tenant that the
// caller may see, checks that things are available, and takes one of the tenant's slots.
func addOperation[I, O any, P interface {
	*I
	tenantName() string
}](
	a *admin.API, s *Sources, scope accounts.Scope, op huma.Operation,
	fn func(iot.Call, P) (*O, error),
) {
	admin.Add(a, scope, op, func(ctx context.Context, in *I) (*O, error) {
		name, err := admin.Within(ctx, P(in).tenantName(), "query.tenant")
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

// problem converts an error to the form that the API sends. Its code is the error's kind, such as
// resource_not_found.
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

// timeOfMillis converts milliseconds since 1970 to a time in UTC. It returns the zero time for 0.
func timeOfMillis(milliseconds int64) time.Time {
	if milliseconds == 0 {
		return time.Time{}
	}
	return time.UnixMilli(milliseconds).UTC()
}

// itemsAs converts the items of a page to their type.
func itemsAs[T any](all []any) []T { return iot.Map(all, func(v any) T { return v.(T) }) }
