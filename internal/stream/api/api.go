// Package api gives streams their routes, metrics and problems.
package api

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/bulk"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/lib/limits/fairpool"
	"github.com/uniomq/unio/internal/stream"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/internal/stream/logspec"
	"github.com/uniomq/unio/internal/tenant"
)

// Tag is the heading of the operations in the description of the API.
const Tag = "Streams"

// Feature is the streams as a part of a server.
type Feature struct {
	*stream.Streams
	Compile stream.Compiler
	Tenants *tenant.Tenants
	// Deletions returns the copies of deleted retained messages, once the API serves.
	Deletions func() *bulk.Undo
	// EraseLastValues removes the topics of a filter from this node's tree of topics.
	EraseLastValues func(filter string)
}

// routes has the handlers.
type routes struct {
	Feature
	status *fanout.Request[statusQuery, []stream.Status]

	bucketRequests fairpool.Slots
	aggregations   fairpool.Slots
	paused         pausedQueries
	// aggregateTime is how long a page of a query with aggregates reads. Tests shorten it.
	aggregateTime time.Duration
}

// Owner says whose streams a request is about.
type Owner struct {
	Tenant string `query:"tenant" pattern:"^[a-z0-9-]{1,63}$" doc:"those of this tenant; none: the caller's own"`
}

// Within returns the tenant that the request is about, or "" for the broker.
func (o *Owner) Within(ctx context.Context) (string, error) {
	name, err := admin.Within(ctx, o.Tenant, "query.tenant")
	if name != "" {
		admin.Note(ctx, slog.String("tenant", name))
	}
	return name, err
}

// Named is the name of a stream in a path, and whose it is.
type Named struct {
	Owner
	Name string `path:"name" maxLength:"200"`
}

// Find returns the stream that a request names.
func (n *Named) Find(ctx context.Context, s *stream.Streams) (*catalog.Stream, error) {
	owner, err := n.Within(ctx)
	if err != nil {
		return nil, err
	}
	admin.Note(ctx, slog.String("name", n.Name))
	if st := s.Find(owner, n.Name); st != nil {
		return st, nil
	}
	return nil, admin.NotFound("unknown_name", "there is no stream with this name")
}

type newStream struct {
	Named
	Body logspec.StreamDefinition
}

// Routes adds the operations on streams.
func (f Feature) Routes(a *admin.API, m *fanout.Nodes) {
	s := &routes{Feature: f, aggregateTime: pageTime}
	s.bucketRequests.SetLimits(maxBucketRequests, 0)
	s.aggregations.SetLimits(maxAggregations, 0)
	s.status = fanout.Add(m, "stream-status", s.statusHere)
	f.Tenants.OnDelete(f.Catalog.RemoveTenant)
	describe := func(method, path, name, summary string) huma.Operation {
		return admin.ForTenants(admin.Describe(method, path, name, Tag, summary))
	}
	const one = "/streams/{name}"
	admin.Add(a, accounts.ReadClients, describe(http.MethodGet, "/streams", "list-streams",
		"List streams, with their sizes and readers"), s.list)
	admin.Add(a, accounts.ReadClients, describe(http.MethodGet, one, "get-stream",
		"Get a stream, with its size and readers"), s.get)
	admin.Add(a, accounts.WriteFlows, describe(http.MethodPut, one, "set-stream",
		"Create a stream, or change one, which keeps its messages"), s.set)
	admin.Add(a, accounts.WriteFlows, describe(http.MethodPost, one+"/preview", "preview-stream",
		"Count the messages that another definition would remove from a stream"), s.preview)
	admin.Add(a, accounts.WriteFlows, describe(http.MethodDelete, one, "delete-stream",
		"Delete a stream with its messages"), s.delete)
	admin.Add(a, accounts.ReadPayloads, withLines(describe(http.MethodGet, one+"/messages",
		"read-stream", "Read a page of a stream's messages")), s.messages)
	admin.Add(a, accounts.ReadPayloads, withLines(describe(http.MethodGet, one+"/state",
		"rewind-stream", "Read the last message of each topic at a time. A later page has older "+
			"messages, so keep the first of each topic")), s.state)
	admin.Add(a, accounts.ReadPayloads, describe(http.MethodGet, "/buckets", "read-buckets",
		"Get count, min, max, avg and sum of the numbers in stored messages, over time"), s.buckets)
	newEraser(f, m).mount(a)
}

// acquire waits until a deadline for one of some slots, which the caller must then release.
func acquire(ctx context.Context, slots *fairpool.Slots, tenant string, deadline time.Time) error {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	if slots.Acquire(ctx, tenant) != nil {
		return admin.NewProblem(http.StatusTooManyRequests, "too_many_requests",
			"the broker is busy with other queries of streams: try again").
			WithHeader("Retry-After", "1")
	}
	return nil
}

func (s *routes) set(ctx context.Context, in *newStream) (*struct{}, error) {
	owner, err := in.Within(ctx)
	if err != nil {
		return nil, err
	}
	admin.Note(ctx, slog.String("name", in.Name),
		slog.String("filters", strings.Join(in.Body.Filters, " ")))
	if err := s.Catalog.SetStream(ctx, owner, in.Name, in.Body); err != nil {
		return nil, catalog.Problem(err)
	}
	if st := s.Find(owner, in.Name); st != nil {
		// This waits until each partition is open, so that the stream has the caller's next
		// message.
		_, err := s.NewReader(ctx, st, stream.Selection{}, stream.Start{Latest: true})
		if err == nil {
			err = s.Await(ctx, st) // A partition may still be open with its earlier filters.
		}
		if err != nil {
			return nil, admin.NewProblem(http.StatusServiceUnavailable, "stream_unavailable",
				"the stream is saved, but does not take messages yet: "+err.Error())
		}
	}
	return nil, nil
}

type streamPreview struct {
	Body struct {
		Removes int64 `json:"removes" doc:"for a large stream it is an estimate"`
	}
}

func (s *routes) preview(ctx context.Context, in *newStream) (*streamPreview, error) {
	st, err := in.Find(ctx, s.Streams)
	if err != nil {
		return nil, err
	}
	if wrong := in.Body.Complete(); len(wrong) > 0 {
		return nil, catalog.Problem(wrong[0])
	}
	out := new(streamPreview)
	out.Body.Removes, err = s.WouldRemove(ctx, st, st.With(in.Body))
	return out, err
}

func (s *routes) delete(ctx context.Context, in *Named) (*struct{}, error) {
	owner, err := in.Within(ctx)
	if err != nil {
		return nil, err
	}
	admin.Note(ctx, slog.String("name", in.Name))
	return nil, catalog.Problem(s.Catalog.DeleteStream(ctx, owner, in.Name))
}

// Problem returns an error of a stream.Reader as the API sends it.
func Problem(err error) error {
	switch {
	case errors.Is(err, stream.ErrDeleted):
		return admin.NotFound("unknown_name", err.Error())
	case errors.Is(err, stream.ErrInvalid):
		return admin.Invalid("query", err.Error())
	case errors.Is(err, stream.ErrUnavailable):
		return admin.NewProblem(http.StatusServiceUnavailable, "stream_unavailable", err.Error())
	}
	return err
}
