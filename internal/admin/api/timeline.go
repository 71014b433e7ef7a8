package api

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/pernode"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
)

type timelineQuery struct {
	pernode.Where
	Client string    `query:"client" doc:"the client id; without it, all clients"`
	Tenant string    `query:"tenant" json:",omitempty" maxLength:"63" doc:"only the clients of this tenant. Without it, client finds only a client that has none"`
	Event  []string  `query:"event,explode" maxItems:"20" doc:"such as disconnected, refused, denied or dropped"`
	Cause  string    `query:"cause" doc:"such as keep_alive"`
	After  uint64    `query:"after" doc:"only events with a larger seq"`
	Before uint64    `query:"before" doc:"only events with a smaller seq: that of the last one on the previous page"`
	From   time.Time `query:"from" json:",omitzero" doc:"only events at or after this time, such as 2026-01-31T22:00:00Z"`
	To     time.Time `query:"to" json:",omitzero" doc:"only events that have begun before this time"`
	Cursor string    `query:"cursor" doc:"the value of next from the previous page"`
	Limit  int       `query:"limit" default:"100" minimum:"1" maximum:"500"`
}

type timelinePage struct {
	Body struct {
		Items   []timeline.Event `json:"items"`
		Next    string           `json:"next,omitempty" doc:"the cursor for the next page"`
		Missing []string         `json:"missing,omitempty" doc:"cluster nodes that did not respond"`
	}
}

// seqs are places in the timelines of all machines: a seq for each name.
type seqs map[string]uint64

// encode returns the places as a cursor.
func (s seqs) encode() string {
	text, _ := json.Marshal(s) // such a map is always valid
	return base64.RawURLEncoding.EncodeToString(text)
}

// decodeSeqs returns the places in a cursor. It returns false if it is none.
func decodeSeqs(cursor string) (s seqs, ok bool) {
	text, err := base64.RawURLEncoding.DecodeString(cursor)
	return s, err == nil && json.Unmarshal(text, &s) == nil && s != nil
}

// events has the operation that says what has happened lately.
type events struct {
	*Operations
	some *fanout.Request[timelineQuery, []timeline.Event]
}

func (e *events) mount(a *admin.API) {
	e.some = fanout.Add(e.Nodes, "timeline", e.here)
	admin.Add(a, accounts.ReadClients, admin.Describe(http.MethodGet, "/timeline", "get-timeline",
		"Why", "List recent client events with their causes, newest first"), e.list)
}

func (e *events) here(_ context.Context, q timelineQuery) ([]timeline.Event, error) {
	f := timeline.Filter{
		Client: q.Client, Tenant: q.Tenant, Cause: q.Cause, After: q.After, Before: q.Before,
		From: q.From, To: q.To,
	}
	for _, name := range q.Event {
		event := reason.Event(name)
		if !slices.Contains(reason.Events[:], event) {
			return nil, admin.Invalid("query.event",
				fmt.Sprintf("expected some of %v, not %q", reason.Events, name))
		}
		f.Events = append(f.Events, event)
	}
	return e.Timeline.Events(f, q.Limit), nil
}

// list joins the timelines of all machines. Each has numbers of its own, so a page is where the
// last one has ended on each machine.
func (e *events) list(ctx context.Context, q *timelineQuery) (*timelinePage, error) {
	found, err := e.ask(ctx, q)
	if err != nil {
		return nil, err
	}
	out := &timelinePage{}
	out.Body.Missing = found.Missing
	all, next, more := []timeline.Event{}, seqs{}, false
	for _, a := range found.All {
		for i := range a.Value {
			a.Value[i].Node = a.Node
		}
		if len(a.Value) > 0 {
			next[a.Node] = a.Value[0].Seq + 1
		}
		all, more = append(all, a.Value...), more || len(a.Value) == q.Limit
	}
	if len(found.All) > 1 {
		slices.SortStableFunc(all, func(a, b timeline.Event) int { return b.Time.Compare(a.Time) })
	}
	more, all = more || len(all) > q.Limit, all[:min(len(all), q.Limit)]
	for i := range all {
		next[all[i].Node] = all[i].Seq
	}
	if out.Body.Items = all; more {
		out.Body.Next = next.encode()
	}
	return out, nil
}

// ask asks each machine for the events that the next page may have of it.
func (e *events) ask(
	ctx context.Context, q *timelineQuery,
) (*fanout.Answers[[]timeline.Event], error) {
	if q.Cursor == "" {
		if (q.After > 0 || q.Before > 0) && q.Node == "" && len(e.Nodes.Peers()) > 0 {
			return nil, admin.Invalid("query.node", "before and after are sequence numbers of "+
				"one node: name the node, or use cursor")
		}
		return e.some.Send(ctx, *q, q.Node)
	}
	places, ok := decodeSeqs(q.Cursor)
	if !ok {
		return nil, admin.Invalid("query.cursor", "expected the value of next from an earlier "+
			"response")
	}
	if before, alone := places[""]; alone {
		from := *q
		from.Before = before
		return e.some.Send(ctx, from, "")
	}
	each := make(map[string]timelineQuery, len(places))
	for node, before := range places {
		from := *q
		from.Before = before
		each[node] = from
	}
	return e.some.SendEach(ctx, each)
}
