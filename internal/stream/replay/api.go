package replay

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
	"github.com/uniomq/unio/internal/lib/filters"
	"github.com/uniomq/unio/internal/stream"
	streams "github.com/uniomq/unio/internal/stream/api"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/topic"
)

// NewReplay is the request for a replay.
type NewReplay struct {
	Prefix string  `json:"prefix" minLength:"1" maxLength:"1024" doc:"is put in front of each topic; a / is added if it has none at its end"`
	Filter string  `json:"filter,omitempty" maxLength:"1024" doc:"a filter for the original topics"`
	From   string  `json:"from,omitempty" maxLength:"64" doc:"a time in RFC 3339, a date in UTC, or before now such as -15m; by default the oldest message"`
	To     string  `json:"to,omitempty" maxLength:"64" doc:"the same; by default now"`
	Speed  float64 `json:"speed,omitempty" minimum:"0" maximum:"1000000" doc:"a factor of the original pace; 0 is as fast as possible"`
}

type startRequest struct {
	streams.Named
	Body NewReplay
}

type oneReplay struct{ Body Replay }

type replayID struct {
	streams.Owner
	ID string `path:"id" maxLength:"64"`
}

// cancelQuestion asks a node to cancel a replay of a tenant, or of "".
type cancelQuestion struct{ Tenant, ID string }

const unknownReplay = "unknown_replay"

// routes has the handlers.
type routes struct {
	*Replays
	nodes   *fanout.Nodes
	listing *fanout.Request[string, []Replay]
	ending  *fanout.Request[cancelQuestion, Replay]
}

// Routes adds the operations that start, list and cancel replays.
func (s *Replays) Routes(a *admin.API, m *fanout.Nodes) {
	r := &routes{Replays: s, nodes: m}
	r.listing = fanout.Add(m, "replays", s.listHere)
	r.ending = fanout.Add(m, "cancel-replay", s.cancelHere)
	admin.Add(a, accounts.Publish, admin.ForTenants(admin.Describe(http.MethodPost,
		"/streams/{name}/replay", "start-replay", streams.Tag, "Begin to publish a range of a "+
			"stream again, below a prefix. It also needs the scope payloads:read")), r.start)
	admin.Add(a, accounts.ReadClients, admin.ForTenants(admin.Describe(http.MethodGet, "/replays",
		"list-replays", streams.Tag, "List the running and the recent replays")), r.list)
	admin.Add(a, accounts.Publish, admin.ForTenants(admin.Describe(http.MethodDelete,
		"/replays/{id}", "cancel-replay", streams.Tag, "Cancel a replay")), r.cancel)
}

func (r *routes) start(ctx context.Context, in *startRequest) (*oneReplay, error) {
	caller, b := admin.CallerOf(ctx), &in.Body
	if !caller.May(accounts.ReadPayloads) { // Otherwise the caller could read them over MQTT.
		return nil, admin.NewProblem(http.StatusForbidden, "not_allowed",
			"a replay also needs the scope "+string(accounts.ReadPayloads))
	}
	st, err := in.Find(ctx, r.o.Streams)
	if err != nil {
		return nil, err
	}
	prefix := strings.TrimSuffix(b.Prefix, "/") + "/"
	admin.Note(ctx, slog.String("prefix", prefix), slog.String("filter", b.Filter))
	selection := stream.Selection{Snapshot: true}
	selection.Filter, err = streams.MountFilter(st, "body.filter", b.Filter)
	if err != nil {
		return nil, err
	}
	selection.From, selection.To, err = streams.Range("body", b.From, b.To)
	if err != nil {
		return nil, err
	}
	if err := checkPrefix(st, prefix, b.Filter); err != nil {
		return nil, admin.Invalid("body.prefix", err.Error())
	}
	reader, err := r.o.Streams.NewReader(ctx, st, selection, stream.Start{})
	if err != nil {
		return nil, streams.Problem(err)
	}
	cut, err := reader.Cut(ctx)
	if err != nil {
		return nil, streams.Problem(err)
	}
	status, err := r.begin(&job{
		stream: st, reader: reader, allowed: caller.KeepsRights,
		status: Replay{
			Stream: st.Name, Prefix: prefix, Filter: b.Filter, Speed: b.Speed, By: caller.Name,
			CutBefore: stream.DateOf(cut.Before), CutQoS: cut.QoS(),
		},
	})
	if err != nil {
		return nil, admin.NewProblem(http.StatusConflict, "no_replay", err.Error())
	}
	admin.Note(ctx, slog.String("id", status.ID))
	setNode(ctx, &status, r.nodes.Here())
	return &oneReplay{status}, nil
}

// dollarPrefix is the only prefix with $ that a replay may have. No wildcard matches it, so even a
// stream of # can be replayed there.
const dollarPrefix = "$replay/"

// checkPrefix returns why the messages of a stream that match a filter, which may be empty, cannot
// be published below a prefix.
func checkPrefix(st *catalog.Stream, prefix, filter string) error {
	if err := topic.ValidName(prefix); err != nil {
		return errors.New("expected the beginning of a topic, such as replay/: " + err.Error())
	}
	if prefix[0] == '$' && !strings.HasPrefix(prefix, dollarPrefix) {
		return errors.New("expected a prefix that does not begin with $, except for " + dollarPrefix)
	}
	own := st.Definition.Filters
	leadsBack := func(source string) bool {
		return slices.ContainsFunc(own,
			func(f string) bool { return filters.Overlaps(prefix+source, f) })
	}
	if slices.ContainsFunc(own, leadsBack) && (filter == "" || leadsBack(filter)) {
		return errors.New("expected a prefix that does not lead back into the stream, which takes " +
			strings.Join(own, " and ") + ": use " + dollarPrefix)
	}
	return nil
}

// setNode names the node of a replay, unless the caller belongs to a tenant.
func setNode(ctx context.Context, r *Replay, node string) {
	if admin.TenantOf(ctx) == "" {
		r.Node = node
	}
}

func (s *Replays) listHere(_ context.Context, tenant string) (all []Replay, _ error) {
	for _, j := range s.jobsOf(tenant) {
		all = append(all, j.snapshot())
	}
	return all, nil
}

func (r *routes) list(ctx context.Context, in *streams.Owner) (*admin.Items[Replay], error) {
	tenant, err := in.Within(ctx)
	if err != nil {
		return nil, err
	}
	found, err := r.listing.Send(ctx, tenant, "")
	if err != nil {
		return nil, err
	}
	all := pernode.Merge(found, func(r *Replay, node string) { setNode(ctx, r, node) })
	slices.SortStableFunc(all.Body.Items, func(a, b Replay) int { return b.Began.Compare(a.Began) })
	return all, nil
}

// cancelHere returns when the replay has ended. One that has ended before stays as it is.
func (s *Replays) cancelHere(ctx context.Context, q cancelQuestion) (Replay, error) {
	for _, j := range s.jobsOf(q.Tenant) {
		if j.status.ID != q.ID {
			continue
		}
		j.cancel(errCancelled)
		select {
		case <-j.ended:
		case <-ctx.Done():
		}
		return j.snapshot(), nil
	}
	return Replay{}, admin.NotFound(unknownReplay, "there is no replay with this id")
}

func (r *routes) cancel(ctx context.Context, in *replayID) (*oneReplay, error) {
	tenant, err := in.Within(ctx)
	if err != nil {
		return nil, err
	}
	admin.Note(ctx, slog.String("id", in.ID))
	status, node, err := r.ending.Find(ctx, cancelQuestion{tenant, in.ID}, unknownReplay)
	if err != nil {
		return nil, err
	}
	setNode(ctx, &status, node)
	return &oneReplay{status}, nil
}
