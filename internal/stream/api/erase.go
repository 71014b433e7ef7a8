package api

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/internal/lib/limits/fairpool"
	"github.com/uniomq/unio/internal/stream"
	"github.com/uniomq/unio/topic"
)

// An erasure has pages like a query. Each request works for a short time, and its cursor has all
// that the next one needs. So no node remembers an erasure, and each page is checked and audited.

// maxErasures is how many requests for erasures a node works on at once.
const maxErasures = 2

// eraser has the routes that erase messages.
type eraser struct {
	Feature
	list     *fanout.Request[stream.Erasure, holdings]
	step     *fanout.Request[stepRequest, stepAnswer]
	requests fairpool.Slots
	// pageTime is how long a request goes on with further steps. Tests shorten it.
	pageTime time.Duration
}

// ErasureRequest selects the messages to erase.
type ErasureRequest struct {
	Filter string `json:"filter" minLength:"1" maxLength:"65535" doc:"a topic filter"`
	Cursor string `json:"cursor,omitempty" maxLength:"2000" doc:"that of the previous page"`
}

// Erasure is one page of an erasure or of its preview.
type Erasure struct {
	Holders  []ErasureHolder `json:"holders" nullable:"false" doc:"those with matching messages, or with an error; one may be on several pages"`
	Topics   []string        `json:"topics" nullable:"false" doc:"the first 20"`
	Retained bool            `json:"retained,omitempty" doc:"on the last page: the filter matches a retained message, which stays"`
	Cursor   string          `json:"cursor,omitempty" doc:"more follows: repeat the request with it"`
}

// ErasureHolder is a stream, or the copies for the undo of a deletion of retained messages.
type ErasureHolder struct {
	Kind     string `json:"kind" enum:"stream,undo"`
	Name     string `json:"name" doc:"of the stream, as TENANT+NAME if it is another tenant's; or the id of the deletion"`
	Messages int64  `json:"messages"`
	Error    string `json:"error,omitempty" doc:"why it may have further messages of the filter"`
}

type (
	erasureInput struct {
		Owner
		Body ErasureRequest
	}
	erasurePage struct{ Body Erasure }
)

func newEraser(f Feature, m *fanout.Nodes) *eraser {
	e := &eraser{Feature: f, pageTime: pageTime}
	e.requests.SetLimits(maxErasures, 0)
	e.list = fanout.AddInternal(m, "erasure-holders", e.holdingsHere)
	e.step = fanout.AddInternal(m, "erasure-step", e.stepHere)
	return e
}

func (e *eraser) mount(a *admin.API) {
	describe := func(path, name, summary string) huma.Operation {
		return admin.ForTenants(admin.Describe(http.MethodPost, path, name, Tag, summary))
	}
	admin.Add(a, accounts.WriteRetained, describe("/erasures/preview", "preview-erasure",
		"Count the messages of a filter in all streams, and in the copies for an undo"), e.preview)
	admin.Add(a, accounts.WriteRetained, describe("/erasures", "erase-messages",
		"Erase the messages of a filter from all streams, and from the copies for an undo. It "+
			"also requires the scope flows:write"), e.erase)
}

func (e *eraser) preview(ctx context.Context, in *erasureInput) (*erasurePage, error) {
	return e.page(ctx, in, true)
}

// erase also needs the scope that deletes streams. It is not the scope of the route, because an
// erasure changes no setting, and so must work with admin_settings_locked.
func (e *eraser) erase(ctx context.Context, in *erasureInput) (*erasurePage, error) {
	if c := admin.CallerOf(ctx); !c.May(accounts.WriteFlows) {
		admin.Note(ctx, slog.String("filter", in.Body.Filter))
		return nil, admin.NewProblem(http.StatusForbidden, "not_allowed", c.Name+
			" is not allowed to do this: it also requires the scope "+string(accounts.WriteFlows))
	}
	return e.page(ctx, in, false)
}

func (e *eraser) page(ctx context.Context, in *erasureInput, isPreview bool) (*erasurePage, error) {
	tenant, err := in.Within(ctx)
	if err != nil {
		return nil, err
	}
	admin.Note(ctx, slog.String("filter", in.Body.Filter))
	erasure := stream.Erasure{Tenant: tenant, Filter: in.Body.Filter, IsPreview: isPreview}
	if err := e.check(&erasure); err != nil {
		return nil, err
	}
	at, err := parseErasureCursor(in.Body.Cursor, erasure)
	if err != nil {
		return nil, err
	}
	caller := admin.TenantOf(ctx)
	if err := acquire(ctx, &e.requests, caller, time.Now().Add(fanout.Timeout)); err != nil {
		return nil, err
	}
	defer e.requests.Release(caller)
	holders, err := e.holdersOf(ctx, &erasure)
	if err != nil {
		return nil, err
	}
	out := e.work(ctx, erasure, holders, at)
	out.note(ctx)
	if out.Cursor == "" {
		out.Retained = e.hasRetained(&erasure)
	}
	return &erasurePage{*out}, nil
}

// check refuses an erasure that cannot be done.
func (e *eraser) check(erasure *stream.Erasure) error {
	if err := topic.ValidFilter(erasure.Filter); err != nil {
		return admin.Invalid("body.filter", "expected a topic filter such as plant/#: "+err.Error())
	}
	if _, _, isShared := topic.SplitShare(erasure.Filter); isShared {
		return admin.Invalid("body.filter", "expected a topic filter without $share/")
	}
	if e.Catalog.Clustered() && e.Catalog.Cluster.Level() < clusterlevel.Erasure {
		return admin.NewProblem(http.StatusConflict, "cluster_level",
			"a node runs an earlier release, which cannot erase messages: upgrade all nodes first")
	}
	return nil
}

// work goes through the holders from a cursor on, for pageTime.
func (e *eraser) work(
	ctx context.Context, erasure stream.Erasure, holders []holder, at erasureCursor,
) *Erasure {
	out := &Erasure{Holders: []ErasureHolder{}, Topics: []string{}}
	holders = slices.DeleteFunc(holders, func(h holder) bool { return h.ID < at.Holder })
	if len(holders) > 0 && holders[0].ID != at.Holder {
		at.Progress = stream.Progress{}
	}
	for began := time.Now(); len(holders) > 0; {
		h := holders[0]
		found, err := e.askOwner(ctx,
			stepRequest{Holder: h, Erasure: erasure, From: at.Progress, Payer: admin.TenantOf(ctx)})
		out.add(h.describe(erasure.Tenant), &found, err, broker.TenantPrefix(erasure.Tenant))
		at.Progress = found.Progress
		if err != nil || found.Progress.IsDone() {
			holders, at.Progress = holders[1:], stream.Progress{}
		}
		if len(holders) > 0 && (time.Since(began) >= e.pageTime || ctx.Err() != nil) {
			at.Holder = holders[0].ID
			out.Cursor = at.String()
			break
		}
	}
	return out
}

// add adds the result of a step. mount is removed from its topics.
func (out *Erasure) add(h ErasureHolder, found *stream.Erased, err error, mount string) {
	if found.Messages == 0 && err == nil {
		return
	}
	i := slices.IndexFunc(out.Holders, func(other ErasureHolder) bool {
		return other.Kind == h.Kind && other.Name == h.Name
	})
	if i < 0 {
		i, out.Holders = len(out.Holders), append(out.Holders, h)
	}
	out.Holders[i].Messages += found.Messages
	if err != nil {
		out.Holders[i].Error = err.Error()
	}
	for _, name := range found.Topics {
		name = strings.TrimPrefix(name, mount)
		if len(out.Topics) < stream.MaxErasedTopics && !slices.Contains(out.Topics, name) {
			out.Topics = append(out.Topics, name)
		}
	}
}

// note puts the result of a page into the audit log.
func (out *Erasure) note(ctx context.Context) {
	var messages int64
	var from, failed []string
	for _, h := range out.Holders {
		messages += h.Messages
		if h.Messages > 0 {
			from = append(from, h.Kind+" "+h.Name)
		}
		if h.Error != "" {
			failed = append(failed, h.Kind+" "+h.Name)
		}
	}
	admin.Note(ctx, slog.Int64("messages", messages), slog.String("from", strings.Join(from, ", ")),
		slog.Bool("last_page", out.Cursor == ""))
	if len(failed) > 0 {
		admin.Note(ctx, slog.String("failed", strings.Join(failed, ", ")))
	}
}

// retainedLooks bounds the retained messages that hasRetained passes over.
const retainedLooks = 1000

// hasRetained reports whether the filter of an erasure may match a retained message.
func (e *eraser) hasRetained(erasure *stream.Erasure) bool {
	matches, looks := erasure.Matcher(), 0
	for m := range e.Catalog.Broker.Retained().Match(erasure.MountedFilter(), "") {
		looks++
		if matches(m.Topic) || looks > retainedLooks {
			return true
		}
	}
	return false
}

// erasureCursor says with which holder the next page begins, and where.
type erasureCursor struct {
	// Sum stands for the Erasure, because the cursor of another one would skip messages.
	Sum      uint32          `json:"sum"`
	Holder   string          `json:"holder"`
	Progress stream.Progress `json:"progress"`
}

func parseErasureCursor(text string, erasure stream.Erasure) (c erasureCursor, _ error) {
	sum := crc32.ChecksumIEEE(fmt.Append(nil, erasure))
	if text == "" {
		return erasureCursor{Sum: sum}, nil
	}
	data, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || json.Unmarshal(data, &c) != nil || c.Sum != sum {
		return c, admin.Invalid("body.cursor",
			"expected the cursor of the previous page of the same request: begin again without one")
	}
	return c, nil
}

func (c erasureCursor) String() string {
	data, _ := json.Marshal(c) // It has only numbers and strings.
	return base64.RawURLEncoding.EncodeToString(data)
}
