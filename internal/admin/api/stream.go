package api

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/topictree"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/lib/clip"
	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/internal/observe/trace"
)

// The limits of event streams.
const (
	maxStreams  = 64
	moreStreams = 16 // beyond maxStreams, for callers who have fewer than fewStreams
	fewStreams  = 4
	maxTopics   = 20               // of one stream
	writeTime   = 10 * time.Second // for one event; a viewer who takes longer is disconnected
	beat        = 15 * time.Second // between two signs of life
	refresh     = time.Second      // between two events with the same numbers
	eventsAtOne = 100              // timeline events or trace records in one event
	// namesAtOne is how many bytes of client ids and user names end an event with trace records.
	namesAtOne = 64 << 10

	streamsOfTenant = 2 * fewStreams
	// A tenant gets a tap for each memoryPerTap bytes of memory_limit: at least one, and at most
	// tapsOfTenant.
	tapsOfTenant = 4
	memoryPerTap = 64 << 20
)

// streams serves server-sent events: one connection for all that a viewer watches.
//
// A stream has no queue of its own. Each topic has a goroutine that writes when there is
// something, one after the other. If the viewer is slow, they wait. What they miss meanwhile is
// lost in the bounded memory that they read from, and counted there. So a slow viewer costs nobody
// anything.
type streams struct {
	*Operations
	api  *admin.API
	feed *fanout.Feed[wanted, told]
	// the shares of tenants leave half of the streams and taps to the broker's own operators
	ofTenants, taps ration

	mu   sync.Mutex
	open []string // the name of the caller of each stream
}

// enter counts a stream, if there is room. One viewer cannot take all of it.
func (st *streams) enter(name string) bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	own := 0
	for _, other := range st.open {
		if other == name {
			own++
		}
	}
	if n := len(st.open); n >= maxStreams+moreStreams || n >= maxStreams && own >= fewStreams {
		return false
	}
	st.open = append(st.open, name)
	return true
}

func (st *streams) leave(name string) {
	st.mu.Lock()
	defer st.mu.Unlock()
	i := slices.Index(st.open, name)
	st.open = slices.Delete(st.open, i, i+1)
}

// A source writes events until ctx ends.
type source func(ctx context.Context, to viewer) error

// A viewer gets events. An empty id keeps the one before.
type viewer interface {
	send(event, id string, data any) error
}

func (st *streams) mount() {
	st.feed = fanout.AddFeed(st.Nodes, "events", st.tell)
	st.ofTenants = ration{all: maxStreams / 2, what: "streams"}
	st.taps = ration{all: broker.MaxTaps / 2, what: "views of live messages"}
	st.api.HandleForTenants("GET /api/v1/events", accounts.ReadClients, http.HandlerFunc(st.serve))
}

// serve answers GET /api/v1/events?topics=stats,timeline,client:ID,trace:ID. Each topic may
// also be a parameter of its own (topic=client:ID), because client ids may contain commas.
func (st *streams) serve(w http.ResponseWriter, r *http.Request) {
	caller := admin.CallerOf(r.Context())
	var sources []source
	names := r.URL.Query()["topic"]
	for name := range strings.SplitSeq(r.URL.Query().Get("topics"), ",") {
		if name != "" {
			names = append(names, name)
		}
	}
	if len(names) == 0 || len(names) > maxTopics {
		admin.Invalid("query.topics", fmt.Sprintf("expected 1 to %d topics, such as stats,timeline",
			maxTopics)).Write(w)
		return
	}
	for _, name := range names {
		s, p := st.find(r.Context(), name, r.Header.Get("Last-Event-ID"))
		if p != nil {
			p.Write(w)
			return
		}
		sources = append(sources, s)
	}
	release, p := st.ofTenants.take(caller.Tenant, streamsOfTenant)
	if p != nil {
		p.Write(w)
		return
	}
	defer release()
	if !st.enter(caller.Name) {
		admin.NewProblem(http.StatusTooManyRequests, "too_many_streams",
			"too many viewers are connected").WithHeader("Retry-After", "10").Write(w)
		return
	}
	defer st.leave(caller.Name)
	st.run(w, r, sources)
}

// run writes events until the viewer leaves or may not watch any more, or the broker stops.
func (st *streams) run(w http.ResponseWriter, r *http.Request, sources []source) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	s := &stream{w: w, c: http.NewResponseController(w)}
	h := w.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("X-Accel-Buffering", "no") // nginx would hold events back
	w.WriteHeader(http.StatusOK)
	if s.comment("unio") != nil {
		return
	}
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	for _, source := range sources {
		running.Go(func() {
			if err := st.contain(ctx, s, source); err != nil && ctx.Err() == nil {
				if _, told := errors.AsType[*admin.Problem](err); !told && viewOf(ctx) != "" {
					err = errors.New("the events are not available now") // it may name nodes
				}
				_ = s.send("error", "", map[string]string{"detail": err.Error()})
			}
		})
	}
	t := time.NewTicker(beat)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-st.api.Done():
			return
		case <-t.C:
			if s.comment("") != nil {
				return
			}
		}
	}
}

// contain runs a source. A panic ends only this source, as one in a request ends only the request.
func (st *streams) contain(ctx context.Context, to viewer, run source) (err error) {
	defer func() {
		if v := recover(); v != nil {
			st.api.Panicked("a stream of events", v)
			err = errors.New("an internal error; see the broker's log")
		}
	}()
	return run(ctx, to)
}

// stream is the connection to one viewer.
type stream struct {
	mu sync.Mutex // held while an event is written
	w  http.ResponseWriter
	c  *http.ResponseController
}

// send implements viewer.
func (s *stream) send(event, id string, data any) error {
	text, err := json.Marshal(data)
	if err != nil {
		return err
	}
	head := "event: " + event + "\n"
	if id != "" {
		head += "id: " + id + "\n"
	}
	return s.write(head + "data: " + string(text) + "\n\n")
}

func (s *stream) comment(text string) error { return s.write(": " + text + "\n\n") }

func (s *stream) write(text string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	// the deadline for the whole answer must not end the stream
	if err := s.c.SetWriteDeadline(time.Now().Add(writeTime)); err != nil {
		return err
	}
	_, err := s.w.Write([]byte(text))
	return errors.Join(err, s.c.Flush())
}

// here returns the source of what this machine knows of a topic. after is the last id of the
// viewer.
func (st *streams) here(
	ctx context.Context, name string, c *admin.Caller, after uint64,
) (source, *admin.Problem) {
	kind, of, _ := strings.Cut(name, ":")
	if c.Tenant != "" && (kind == "stats" || kind == "timeline") {
		return nil, admin.NotForTenants("the topic " + kind).WithField("query.topics")
	}
	switch kind {
	case "stats":
		return st.stats, nil
	case "timeline":
		return st.timeline(ctx, of, after), nil
	case "client":
		return st.client(of), nil
	case "tree":
		if c.Tenant != "" {
			return st.allLevels(of), nil
		}
		return st.levels(of), nil
	case "tap":
		if err := checkFilter("query.topics", of); err != nil {
			return nil, admin.Invalid("query.topics", err.Error())
		}
		return st.tap(of, c.May(accounts.ReadPayloads)), nil
	case "trace":
		id, err := strconv.Atoi(of)
		if _, missing := st.traces.here(ctx, id); err != nil || missing != nil {
			return nil, admin.NotFound(unknownTrace, "there is no trace "+of)
		}
		if !c.May(accounts.Trace) {
			return nil, admin.NewProblem(http.StatusForbidden, "not_allowed",
				"a trace needs the scope trace")
		}
		return st.trace(id, !c.May(accounts.ReadPayloads)), nil
	}
	return nil, admin.Invalid("query.topics", fmt.Sprintf(
		"expected stats, timeline, timeline:CLIENT, client:ID, tree:PREFIX, tap:FILTER or trace:ID, not %q", name))
}

// each calls f at once, and then again and again. For a tenant, each call waits for a turn.
func each(ctx context.Context, f func() error) error {
	t := time.NewTicker(refresh)
	defer t.Stop()
	for {
		if err := inTurn(ctx, f); err != nil {
			return err
		}
		select {
		case <-t.C:
		case <-ctx.Done():
			return nil
		}
	}
}

func inTurn(ctx context.Context, f func() error) error {
	leave, p := admin.TakeTurn(ctx)
	if p != nil {
		return p
	}
	defer leave()
	return f()
}

// digest stands for the JSON that a viewer has got, which may be long.
type digest [sha256.Size]byte

func digestOf(data any) (digest, error) {
	text, err := json.Marshal(data)
	return sha256.Sum256(text), err
}

// stats sends the newest numbers for charts.
func (st *streams) stats(ctx context.Context, s viewer) error {
	return each(ctx, func() error { return s.send("stats", "", st.Recent()) })
}

// client sends the row of a client when it changes.
func (st *streams) client(id string) source {
	return func(ctx context.Context, s viewer) error {
		var last digest
		return each(ctx, func() error {
			var data any = map[string]string{"id": id, "state": "gone"}
			c, err := st.list.detail(ctx, &Which{ID: id})
			if p, ok := errors.AsType[*admin.Problem](err); err == nil {
				data = &c.Body.Client
			} else if !ok || p.Code != unknownClient {
				return ctx.Err() // its machine may be back in a second
			}
			now, err := digestOf(data)
			if err != nil || now == last {
				return err
			}
			last = now
			return s.send("client", "", data)
		})
	}
}

// levels sends what changes on the next levels below a prefix.
func (st *streams) levels(prefix string) source {
	return func(ctx context.Context, s viewer) error {
		since := uint64(0)
		return each(ctx, func() error {
			page, err := st.treeOf(prefix).Children(
				topictree.Query{Prefix: prefix, Limit: topictree.MaxLimit, Since: since})
			if err != nil || since > 0 && len(page.Topics) == 0 {
				return err
			}
			since = page.Seq
			all := topicsOf(ctx, page.Topics)
			return s.send("tree", "", map[string]any{"prefix": prefix, "items": all})
		})
	}
}

// TappedMessage is a message that a viewer of topics sees.
type TappedMessage struct {
	Topic    string    `json:"topic"`
	Size     int       `json:"size"`
	Payload  []byte    `json:"payload,omitempty"`
	QoS      byte      `json:"qos"`
	Retain   bool      `json:"retain,omitempty"`
	Client   string    `json:"client,omitempty"`
	Time     time.Time `json:"time"`
	Messages int       `json:"messages"` // how many it stands for, if too many come
}

// The messages of a tap that a viewer gets: so many at once, ten times a second.
const (
	tapPause = 100 * time.Millisecond
	tapMost  = 100
)

// tap sends the messages to the topics that a filter matches. If there are more than a viewer can
// read, it leaves some out, and counts them.
func (st *streams) tap(filter string, payloads bool) source {
	return func(ctx context.Context, s viewer) error {
		most := max(fairbuf.Share(st.Config().MemoryLimit, memoryPerTap, tapsOfTenant), 1)
		release, p := st.taps.take(admin.TenantOf(ctx), most)
		if p != nil {
			return p
		}
		defer release()
		v := viewOf(ctx)
		o := broker.TapOptions{Filter: v.mount(filter)}
		if payloads {
			o.Payload = shownPayload
		}
		t, err := st.Broker.Tap(o)
		if err != nil {
			return err
		}
		defer t.Close()
		for {
			var some []TappedMessage
			skipped := uint64(0)
			lost := t.Read(func(m *broker.Tapped) {
				name := v.unmount(string(m.Topic))
				if v.hides(filter, name) {
					return
				}
				if len(some) == tapMost {
					skipped += uint64(m.Messages)
					return
				}
				some = append(some, TappedMessage{
					name, m.Size, slices.Clone(m.Payload), m.QoS, m.Retain,
					clip.End(m.ClientID, clip.Name), m.At.UTC(), m.Messages,
				})
			})
			if len(some) > 0 || lost > 0 {
				err := s.send("tap", "", map[string]any{
					"filter": filter, "messages": some, "lost": lost + skipped,
				})
				if err != nil {
					return err
				}
			}
			select {
			case <-time.After(tapPause):
			case <-ctx.Done():
				return nil
			}
		}
	}
}

// timeline sends what happens to a client, or to all of them. It follows the timeline at once, so
// the viewer misses nothing after the stream has begun.
func (st *streams) timeline(request context.Context, client string, after uint64) source {
	f := st.Timeline.Follow(timeline.Filter{Client: client}, after)
	context.AfterFunc(request, f.Close) // the source may never run
	return func(ctx context.Context, s viewer) error {
		node := st.Nodes.Here()
		defer f.Close()
		for {
			found, lost, err := f.Next(ctx, eventsAtOne)
			if err != nil {
				return err
			}
			for i := range found {
				found[i].Node = node
			}
			id := ""
			if len(found) > 0 {
				id = strconv.FormatUint(found[len(found)-1].Seq, 10)
			}
			err = s.send("timeline", id, map[string]any{"events": found, "lost": lost})
			if err != nil {
				return err
			}
		}
	}
}

// trace sends the records of a trace, each as text and as an object.
func (st *streams) trace(id int, hide bool) source {
	return func(ctx context.Context, s viewer) error {
		r, err := st.Traces.Read(id, trace.Reading{Follow: true, Behind: 10_000, HidePayload: hide})
		if err != nil {
			return err
		}
		for lost := uint64(0); ; {
			var some []*trace.Record
			names := 0
			for len(some) == 0 || len(some) < eventsAtOne && names < namesAtOne && !r.Waits() {
				record, err := r.Next(ctx)
				if err != nil {
					return s.send("trace-end", "", map[string]int{"trace": id})
				}
				some = append(some, record)
				names += len(record.Party.Client) + len(record.Party.User)
			}
			err := s.send("trace", "", map[string]any{
				"trace": id, "records": some, "lost": r.Lost() - lost,
			})
			if lost = r.Lost(); err != nil {
				return err
			}
		}
	}
}
