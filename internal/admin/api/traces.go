package api

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/pernode"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/observe/trace"
)

// traces has the operations about traces. A trace is on the machine where it has begun, and the
// others of a cluster record for it. Who asks another machine gets it from there.
type traces struct {
	*Operations
	list   *fanout.Request[struct{}, []trace.Info]
	get    *fanout.Request[int, trace.Info]
	record *fanout.Feed[trace.Loan, *trace.Lot]
	read   *fanout.Feed[recordQuery, []byte]

	turn      chan struct{} // holds a value while the trace of a tenant begins
	downloads ration

	stop    context.Context // ends with the server
	end     context.CancelFunc
	running sync.WaitGroup
}

type traceRequest struct{ Body trace.Request }

type traceID struct {
	ID int `path:"id"`
}

type traceInfo struct{ Body trace.Info }

func (t *traces) mount(a *admin.API) {
	const tag = "Traces"
	t.stop, t.end = context.WithCancel(context.Background())
	t.list = fanout.Add(t.Nodes, "traces",
		func(ctx context.Context, _ struct{}) ([]trace.Info, error) {
			own := admin.TenantOf(ctx)
			return slices.DeleteFunc(t.Traces.List(),
				func(i trace.Info) bool { return !accounts.Sees(own, i.Tenant) }), nil
		})
	t.get = fanout.Add(t.Nodes, "trace", t.here)
	t.downloads = ration{all: maxStreams / 2, what: "downloads of traces"}
	t.turn = make(chan struct{}, 1)
	t.record = fanout.AddFeed(t.Nodes, "record", t.Traces.Lend)
	t.read = fanout.AddFeed(t.Nodes, "trace-records", t.tell)
	admin.Add(a, accounts.Trace, forTenants(http.MethodPost, "/traces", "begin-trace", tag,
		"Start a trace of what some clients send and receive"), t.begin)
	admin.Add(a, accounts.Trace, forTenants(http.MethodGet, "/traces", "list-traces", tag,
		"List traces, newest first"),
		func(ctx context.Context, in *pernode.Where) (*admin.Items[trace.Info], error) {
			found, err := t.list.Send(ctx, struct{}{}, in.Node)
			if err != nil {
				return nil, err
			}
			return pernode.Merge(found,
				func(i *trace.Info, node string) { i.Node = viewOf(ctx).detail(node) }), nil
		})
	admin.Add(a, accounts.Trace, forTenants(http.MethodGet, "/traces/{id}", "get-trace", tag,
		"Get a trace, without its records"),
		func(ctx context.Context, in *traceID) (*traceInfo, error) {
			info, node, err := t.get.Find(ctx, in.ID, unknownTrace)
			info.Node = viewOf(ctx).detail(node)
			return &traceInfo{info}, err
		})
	for _, change := range []struct {
		method, path, name, text string
		do                       func(id int) error
	}{
		{http.MethodPost, "/stop", "stop-trace", "Stop a trace. Its records are " +
			"kept", t.Traces.Stop},
		{http.MethodDelete, "", "delete-trace", "Delete a trace with its records", t.Traces.Delete},
	} {
		q := fanout.Add(t.Nodes, change.name,
			func(ctx context.Context, id int) (*struct{}, error) {
				if _, err := t.here(ctx, id); err != nil {
					return nil, err
				}
				return nil, traceProblem(change.do(id))
			})
		admin.Add(a, accounts.Trace, forTenants(change.method, "/traces/{id}"+change.path,
			change.name, tag, change.text),
			func(ctx context.Context, in *traceID) (*struct{}, error) {
				admin.Note(ctx, slog.Int("trace", in.ID))
				_, _, err := q.Find(ctx, in.ID, unknownTrace)
				return nil, err
			})
	}
	a.HandleForTenants("GET /api/v1/traces/{id}/records", accounts.Trace,
		http.HandlerFunc(t.records))
}

// here returns a trace of this machine, if the caller may see it.
func (t *traces) here(ctx context.Context, id int) (trace.Info, error) {
	info, err := t.Traces.Get(id)
	if err == nil && !accounts.Sees(admin.TenantOf(ctx), info.Tenant) {
		info, err = trace.Info{}, trace.ErrUnknown
	}
	return info, traceProblem(err)
}

// close ends what other machines record for traces of this one.
func (t *traces) close() {
	t.end()
	t.running.Wait()
}

func (t *traces) begin(ctx context.Context, in *traceRequest) (*traceInfo, error) {
	r := in.Body
	admin.Note(ctx, slog.String("client", r.Client), slog.String("user", r.User),
		slog.String("source", r.Address), slog.String("topic", r.Topic),
		slog.Int("payload", r.Payload))
	if r.Payload != 0 && !admin.CallerOf(ctx).May(accounts.ReadPayloads) {
		return nil, admin.NewProblem(http.StatusForbidden, "not_allowed",
			"payloads need the scope payloads:read").WithField("body.payload")
	}
	var err error
	if r.Tenant, err = admin.Within(ctx, r.Tenant, "body.tenant"); err != nil {
		return nil, err
	}
	info, err := t.start(ctx, r)
	if err != nil {
		return nil, traceProblem(err)
	}
	if len(t.Nodes.Peers()) > 1 {
		t.gather(ctx, info.ID, r)
	}
	return &traceInfo{info}, nil
}

// start begins a trace on this machine, if the traces of all machines leave room for it.
func (t *traces) start(ctx context.Context, r trace.Request) (trace.Info, error) {
	if r.Tenant != "" {
		select {
		case t.turn <- struct{}{}:
			defer func() { <-t.turn }()
		case <-ctx.Done():
			return trace.Info{}, ctx.Err()
		}
	}
	known, err := t.list.Send(admin.WithCaller(ctx, new(admin.Caller)), struct{}{}, "")
	if err != nil {
		return trace.Info{}, err
	}
	all := pernode.Merge(known, func(*trace.Info, string) {}).Body.Items
	for i := range all {
		if all[i].Tenant == "" {
			t.Traces.Skip(all[i].ID)
		}
	}
	if !trace.HasRoom(r.Tenant, all) {
		return trace.Info{}, trace.ErrNoRoom
	}
	return t.Traces.Begin(r)
}

// gatherTime is how long somebody who begins a trace waits until other machines record, too.
const gatherTime = time.Second

// gather makes the other machines record for a trace until it ends. It returns when they do.
func (t *traces) gather(ctx context.Context, id int, r trace.Request) {
	recording, end := context.WithCancel(admin.WithCaller(t.stop, admin.CallerOf(ctx)))
	t.running.Go(func() {
		defer end()
		select {
		case <-t.Traces.Ended(id):
		case <-recording.Done():
		}
	})
	waiting := map[string]bool{}
	for _, p := range t.Nodes.Peers() {
		if !p.Here && p.Linked {
			waiting[p.Name] = true
		}
	}
	begun := make(chan struct{})
	if len(waiting) == 0 {
		close(begun)
	}
	t.running.Go(func() {
		loan := trace.Loan{Request: r, KnowsRoutes: true}
		t.record.Others(recording, func(string) trace.Loan { return loan },
			func(node string, lot *trace.Lot) error {
				if waiting[node] {
					if delete(waiting, node); len(waiting) == 0 {
						close(begun)
					}
				}
				return t.Traces.Take(id, node, lot)
			})
	})
	select {
	case <-begun:
	case <-time.After(gatherTime):
	case <-ctx.Done():
	}
}

// recordQuery asks for the records of a trace.
type recordQuery struct {
	ID     int
	Format trace.Format
	After  uint64
	Follow bool
}

// downloadsOfTenant is how many traces the operators of a tenant may read at the same time.
const downloadsOfTenant = 4

// records answers GET /traces/{id}/records?format=text|json|pcapng&follow=true&after=N.
func (t *traces) records(w http.ResponseWriter, r *http.Request) {
	id, err := strconv.Atoi(r.PathValue("id"))
	node, info := "", trace.Info{}
	if err == nil {
		info, node, err = t.get.Find(r.Context(), id, unknownTrace)
	}
	if err != nil {
		p, ok := errors.AsType[*admin.Problem](err)
		if !ok {
			p = admin.NotFound(unknownTrace, "there is no trace "+r.PathValue("id"))
		}
		p.Write(w)
		return
	}
	q := r.URL.Query()
	wanted := recordQuery{
		ID: id, Format: trace.Format(q.Get("format")), Follow: q.Get("follow") == "true",
	}
	if wanted.Format == "" {
		wanted.Format = trace.Text
	}
	wanted.After, err = strconv.ParseUint("0"+q.Get("after"), 10, 64)
	if wanted.Format.ContentType() == "" || err != nil {
		admin.Invalid("query.format", "expected text, json or pcapng, and a number as after").Write(w)
		return
	}
	release, p := t.downloads.take(admin.TenantOf(r.Context()), downloadsOfTenant)
	if p != nil {
		p.Write(w)
		return
	}
	defer release()
	if !wanted.Follow || info.End != "" { // it does not wait for records
		leave, p := admin.TakeTurn(r.Context())
		if p != nil {
			p.Write(w)
			return
		}
		defer leave()
	}
	w.Header().Set("Content-Type", wanted.Format.ContentType())
	if wanted.Format == trace.PcapNG {
		w.Header().Set("Content-Disposition", fmt.Sprintf(`attachment; filename="trace-%d.pcapng"`, id))
	}
	out := patient{w, http.NewResponseController(w)}
	if wanted.Follow { // the first record may be far away
		_ = out.Flush()
	}
	// the answer has begun, so nobody can be told of an error
	_ = t.read.From(r.Context(), node, wanted, func(part []byte) error {
		_, err := out.Write(part)
		return errors.Join(err, out.Flush())
	})
}

// tell gives the records of a trace of this machine to say.
func (t *traces) tell(ctx context.Context, q recordQuery, say func([]byte) error) error {
	return t.Traces.Write(ctx, &parts{say: say}, q.ID, q.Format, trace.Reading{
		After: q.After, Follow: q.Follow, Behind: 100_000,
		HidePayload: !admin.CallerOf(ctx).May(accounts.ReadPayloads),
	})
}

// parts gives what is written to say, in large parts, and the rest with Flush.
type parts struct {
	bytes.Buffer
	say func([]byte) error
}

// partSize is how many bytes are said at once.
const partSize = 64 << 10

func (p *parts) Write(b []byte) (int, error) {
	n, _ := p.Buffer.Write(b) // a Buffer has no errors
	if p.Len() < partSize {
		return n, nil
	}
	return n, p.Flush()
}

// Flush is called when there is nothing more for now.
func (p *parts) Flush() error {
	defer p.Reset()
	if p.Len() == 0 {
		return nil
	}
	return p.say(p.Bytes())
}

// patient is an answer that may last for as long as the client takes something now and then.
type patient struct {
	http.ResponseWriter
	c *http.ResponseController
}

func (p patient) Write(b []byte) (int, error) {
	if err := p.c.SetWriteDeadline(time.Now().Add(writeTime)); err != nil {
		return 0, err
	}
	return p.ResponseWriter.Write(b)
}

// Flush is called when the client must see what was written.
func (p patient) Flush() error { return p.c.Flush() }

// unknownTrace is the code of the error for a trace that this machine does not have.
const unknownTrace = "unknown_trace"

// traceProblem says what is wrong with a request about traces.
func traceProblem(err error) error {
	if e, ok := errors.AsType[*trace.RequestError](err); ok {
		return admin.Invalid("body."+e.Field, e.Detail)
	}
	switch {
	case errors.Is(err, trace.ErrUnknown):
		return admin.NotFound(unknownTrace, err.Error())
	case errors.Is(err, trace.ErrNoRoom), errors.Is(err, broker.ErrTracers):
		return admin.NewProblem(http.StatusConflict, "too_many_traces", err.Error())
	case errors.Is(err, trace.ErrClosed):
		return admin.NewProblem(http.StatusServiceUnavailable, "closing", err.Error())
	}
	return err
}
