package api

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"log/slog"
	"net/http"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/bulk"
	"github.com/uniomq/unio/store"
)

// bulkOps has the operations that do the same to many clients or retained messages. An operator
// asks for a preview, and then begins a job with its token.
type bulkOps struct {
	*Operations
	parts jobParts
}

// ClientSelection selects sessions, as the parameters of the list of clients do.
type ClientSelection struct {
	Action string `json:"action" enum:"disconnect,remove,clear" doc:"close connections, delete sessions, or clear queues"`
	ClientFilter
}

// ClientFilter has the parameters of the list of clients, for the body of a request.
type ClientFilter struct {
	IDs      []string `json:"ids,omitempty" maxItems:"10000" doc:"client ids; by default all clients that the other fields select"`
	Q        string   `json:"q,omitempty" maxLength:"1000"`
	State    string   `json:"state,omitempty" enum:"connected,offline,one_time"`
	User     string   `json:"user,omitempty"`
	Listener string   `json:"listener,omitempty"`
	Address  string   `json:"address,omitempty"`
	Version  string   `json:"version,omitempty" enum:"3.1,3.1.1,5.0"`
	Cause    string   `json:"cause,omitempty"`
	SinceLt  int      `json:"since_lt,omitempty" minimum:"0"`
	SinceGt  int      `json:"since_gt,omitempty" minimum:"0"`
	QueuedGt int      `json:"queued_gt,omitempty" minimum:"0"`
	Node     string   `json:"node,omitempty" doc:"only clients on this cluster node"`
	Tenant   string   `json:"tenant,omitempty" maxLength:"63" doc:"only clients of this tenant. Without it, ids finds only clients that have none"`
}

func (c *ClientFilter) query() clientQuery {
	return clientQuery{
		Paging: Paging{Q: c.Q}, ID: c.IDs, State: c.State, User: c.User, Listener: c.Listener,
		Address: c.Address, Version: c.Version, Cause: c.Cause, SinceLt: c.SinceLt,
		SinceGt: c.SinceGt, QueuedGt: c.QueuedGt, Tenant: c.Tenant,
	}
}

// RetainedSelection selects retained messages.
type RetainedSelection struct {
	Filter string `json:"filter" minLength:"1" maxLength:"65535" doc:"a topic filter"`
	NoUndo bool   `json:"no_undo,omitempty" doc:"keep no copy for an undo, which a full disk has no room for"`
}

// Approval begins a job after a preview.
type Approval struct {
	Token     string `json:"token" maxLength:"100000" doc:"from the preview of the same selection"`
	PerSecond int    `json:"per_second,omitempty" minimum:"0" maximum:"1000000"`
}

// Preview is what a job would do.
type Preview struct {
	Count    int       `json:"count"`
	Examples []string  `json:"examples"`
	Token    string    `json:"token"`
	Expires  time.Time `json:"expires"`
	Missing  []string  `json:"missing,omitempty" doc:"cluster nodes that did not respond; the job skips them"`
}

// Job is a job that runs, or has ended within the last hour.
type Job struct {
	ID        string       `json:"id"`
	Kind      string       `json:"kind"`
	What      string       `json:"what" doc:"the selection"`
	By        string       `json:"by"`
	State     string       `json:"state"`
	Total     int          `json:"total"`
	Done      int          `json:"done"`
	Skipped   int          `json:"skipped" doc:"of these, because they changed or disappeared"`
	Failed    int          `json:"failed" doc:"of these"`
	Errors    []JobFailure `json:"errors"`
	Error     string       `json:"error,omitempty" doc:"why the job stopped"`
	Undo      string       `json:"undo,omitempty" doc:"the id for an undo"`
	PerSecond int          `json:"per_second"`
	Began     time.Time    `json:"began"`
	Ended     time.Time    `json:"ended,omitzero"`
	Node      string       `json:"node,omitempty" doc:"in a list: the cluster node that runs this part of the job"`
}

// JobFailure is something that a job could not do.
type JobFailure struct {
	Name  string `json:"name"`
	Error string `json:"error"`
}

func jobOf(s bulk.Status) Job {
	out := Job{
		ID: s.ID, Kind: s.Kind, What: s.What, By: s.By, State: string(s.State), Total: s.Total,
		Done: s.Done, Skipped: s.Skipped, Failed: s.Failed, Errors: []JobFailure{}, Error: s.Error,
		Undo: s.Undo, PerSecond: s.PerSecond, Began: s.Began.UTC(), Ended: s.Ended.UTC(),
	}
	for _, f := range s.Errors {
		out.Errors = append(out.Errors, JobFailure(f))
	}
	return out
}

type (
	clientPreview  struct{ Body ClientSelection }
	clientApproval struct {
		Body struct {
			ClientSelection
			Approval
		}
	}
	retainedPreview  struct{ Body RetainedSelection }
	retainedApproval struct {
		Body struct {
			RetainedSelection
			Approval
		}
	}
	previewAnswer struct{ Body Preview }
	jobAnswer     struct{ Body Job }
	textID        struct {
		ID string `path:"id"`
	}
)

func (b *bulkOps) mount(a *admin.API) {
	const tag = "Bulk actions"
	b.addParts()
	admin.Add(a, accounts.ActOnClients, admin.Describe(http.MethodPost, "/clients/preview",
		"preview-clients", tag, "Preview a bulk action on clients"), b.previewClients)
	admin.Add(a, accounts.ActOnClients, admin.Describe(http.MethodPost, "/clients/jobs",
		"change-clients", tag, "Disconnect many clients, delete their sessions or clear their "+
			"queues"),
		b.beginClients)
	admin.Add(a, accounts.WriteRetained, admin.Describe(http.MethodPost, "/retained/preview",
		"preview-retained", tag, "Preview a bulk deletion of retained messages"),
		func(ctx context.Context, in *retainedPreview) (*previewAnswer, error) {
			work, err := b.retained(ctx, in.Body)
			p, err := b.preview(ctx, work, err)
			if err != nil {
				return nil, err
			}
			return &previewAnswer{*p}, nil
		})
	admin.Add(a, accounts.WriteRetained, admin.Describe(http.MethodPost, "/retained/jobs",
		"delete-retained", tag, "Delete many retained messages. It can be undone for a day"),
		func(ctx context.Context, in *retainedApproval) (*jobAnswer, error) {
			work, err := b.retained(ctx, in.Body.RetainedSelection)
			j, err := b.start(ctx, work, err, in.Body.Approval)
			if err != nil {
				return nil, err
			}
			return &jobAnswer{*j}, nil
		})
	admin.Add(a, accounts.ReadClients, admin.Describe(http.MethodGet, "/jobs", "list-jobs", tag,
		"List running jobs, and those of the last hour"), b.listJobs)
	admin.Add(a, accounts.ReadClients, admin.Describe(http.MethodGet, "/jobs/{id}", "get-job", tag,
		"Get a job and its progress"), b.job)
	b.mountCancel(a, accounts.ActOnClients, "/clients/jobs/{id}", "cancel-clients-job", "sessions.")
	b.mountCancel(a, accounts.WriteRetained, "/retained/jobs/{id}", "cancel-retained-job",
		"retained.")
	b.mountUndo(a)
}

// mountCancel adds the operation that cancels jobs of one kind.
func (b *bulkOps) mountCancel(a *admin.API, scope accounts.Scope, path, name, kind string) {
	admin.Add(a, scope, admin.Describe(http.MethodDelete, path, name, "Bulk actions",
		"Cancel a job. Completed work is not undone"), b.cancelJob(kind))
}

// Deletion is a job that has deleted retained messages, and can be undone.
type Deletion struct {
	ID       string    `json:"id"`
	Filter   string    `json:"filter"`
	By       string    `json:"by"`
	At       time.Time `json:"at"`
	Expires  time.Time `json:"expires"`
	Messages int       `json:"messages"`
	Bytes    int64     `json:"bytes"`
}

func (b *bulkOps) preview(ctx context.Context, w bulk.Work, err error) (*Preview, error) {
	if err != nil {
		return nil, err
	}
	p, err := b.runner.Preview(ctx, w)
	if err != nil {
		return nil, err
	}
	return &Preview{
		Count: p.Count, Examples: append([]string{}, p.Examples...), Token: p.Token,
		Expires: p.Expires,
	}, nil
}

func (b *bulkOps) start(ctx context.Context, w bulk.Work, err error, a Approval) (*Job, error) {
	if err != nil {
		return nil, err
	}
	s, err := b.runner.Start(ctx, w, a.Token, a.PerSecond)
	if err != nil {
		return nil, jobProblem(err)
	}
	admin.Note(ctx, slog.String("job", s.ID), slog.Int("total", s.Total))
	return new(jobOf(s)), nil
}

// clients returns the work for a selection of clients.
func (b *bulkOps) clients(ctx context.Context, c ClientSelection) (bulk.Work, error) {
	what, err := json.Marshal(c)
	if err != nil {
		return nil, err
	}
	admin.Note(ctx, slog.String("selection", string(what)))
	q := c.query()
	f, err := q.filter()
	if err != nil {
		return nil, err
	}
	all := func() iter.Seq[broker.Session] {
		return func(yield func(broker.Session) bool) {
			now := time.Now()
			for s := range b.list.sessions(c.IDs, c.Tenant) {
				if f.accepts(b.candidateOf(s, now), nil) && !yield(s) {
					return
				}
			}
		}
	}
	o := bulk.Order{What: string(what), By: admin.CallerOf(ctx).Name}
	switch c.Action {
	case "disconnect":
		return bulk.Disconnect(o, all, byOperator(ctx)), nil
	case "remove":
		return bulk.Remove(o, b.list.Broker, all, byOperator(ctx)), nil
	}
	return bulk.Clear(o, b.list.Broker, all), nil
}

// retained returns the work that deletes a selection of retained messages.
func (b *bulkOps) retained(ctx context.Context, r RetainedSelection) (bulk.Work, error) {
	admin.Note(ctx, slog.String("filter", r.Filter))
	if err := checkFilter("body.filter", r.Filter); err != nil {
		return nil, err
	}
	if owned, _ := b.Broker.Shards(); owned.Empty() && !r.NoUndo {
		return nil, admin.NewProblem(http.StatusServiceUnavailable, "no_shards",
			"this node owns no shard in which to keep the undo; use a node that has sessions")
	}
	var err error
	all := b.Broker.Retained().Reporting(&err)
	order := bulk.Order{What: r.Filter, By: admin.CallerOf(ctx).Name}
	matching := func() iter.Seq[*store.Message] { return all.Match(r.Filter, "") }
	var work bulk.Bulk[*store.Message]
	if r.NoUndo {
		work = bulk.Delete(b.Broker, order, matching)
	} else {
		work = b.undo.Delete(order, matching)
	}
	work.Err = func() error { return err }
	return work, nil
}

// jobProblem says why a job does not begin.
func jobProblem(err error) error {
	switch {
	case errors.Is(err, bulk.ErrToken):
		return admin.NewProblem(http.StatusConflict, "preview_again", err.Error()).
			WithField("body.token")
	case errors.Is(err, bulk.ErrGrown):
		return admin.NewProblem(http.StatusConflict, "selection_has_grown", err.Error())
	case errors.Is(err, bulk.ErrBusy):
		return admin.NewProblem(http.StatusTooManyRequests, "too_many_jobs", err.Error()).
			WithHeader("Retry-After", "10")
	case errors.Is(err, bulk.ErrNoRecord):
		return admin.NotFound(unknownDeletion, err.Error())
	case errors.Is(err, bulk.ErrClosed):
		return admin.NewProblem(http.StatusServiceUnavailable, "closing", err.Error())
	}
	return err
}
