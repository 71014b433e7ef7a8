package api

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"strings"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/topictree"
)

// wanted is a topic of a stream that another machine follows.
type wanted struct {
	Topic string `json:"topic"`
	After uint64 `json:"after"` // the last id of the viewer
}

// told is an event that comes from another machine.
type told struct {
	Event string          `json:"event"`
	ID    string          `json:"id,omitempty"`
	Data  json.RawMessage `json:"data"`
}

// relay is a viewer of another machine.
type relay func(told) error

func (r relay) send(event, id string, data any) error {
	text, err := json.Marshal(data)
	if err != nil {
		return err
	}
	return r(told{event, id, text})
}

// tell tells another machine what this one knows of a topic.
func (st *streams) tell(ctx context.Context, w wanted, say func(told) error) error {
	s, p := st.here(ctx, w.Topic, admin.CallerOf(ctx), w.After)
	if p != nil {
		return p
	}
	return st.contain(ctx, relay(say), s)
}

// find returns the source of a topic, with what all machines know. last is the last id of the
// viewer.
func (st *streams) find(ctx context.Context, name, last string) (source, *admin.Problem) {
	kind, of, _ := strings.Cut(name, ":")
	c := admin.CallerOf(ctx)
	if len(st.Nodes.Peers()) == 0 {
		after, _ := strconv.ParseUint(last, 10, 64) // 0, from now on, if there is none
		return st.here(ctx, name, c, after)
	}
	if kind == "trace" && c.May(accounts.Trace) {
		return st.traceOf(ctx, name, of)
	}
	s, p := st.here(ctx, name, c, 0)
	switch {
	case p != nil:
		return nil, p
	case kind == "tree":
		return st.allLevels(of), nil
	case kind == "timeline" || kind == "tap":
		return st.everywhere(name, last), nil
	}
	return s, nil // it asks the other machines itself
}

// everywhere returns the source of a topic about which each machine tells what it knows.
func (st *streams) everywhere(topic, last string) source {
	return func(ctx context.Context, to viewer) error {
		seen, ok := decodeSeqs(last)
		if !ok {
			seen = seqs{}
		}
		return st.feed.All(ctx, func(node string) wanted { return wanted{topic, seen[node]} },
			func(node string, t told) error {
				if seq, err := strconv.ParseUint(t.ID, 10, 64); err == nil {
					seen[node] = seq
					t.ID = seen.encode()
				}
				return to.send(t.Event, t.ID, t.Data)
			})
	}
}

// traceOf returns the source of a trace, which one machine has.
func (st *streams) traceOf(ctx context.Context, name, id string) (source, *admin.Problem) {
	number, err := strconv.Atoi(id)
	if err != nil {
		return nil, admin.NotFound(unknownTrace, "there is no trace "+id)
	}
	_, node, err := st.traces.get.Find(ctx, number, unknownTrace)
	if p, ok := errors.AsType[*admin.Problem](err); ok {
		return nil, p
	}
	return func(ctx context.Context, to viewer) error {
		return st.feed.From(ctx, node, wanted{Topic: name}, func(t told) error {
			return to.send(t.Event, t.ID, t.Data)
		})
	}, nil
}

// allLevels is levels for what all machines know. A sum changes if one of its parts does, so it
// compares the sums.
func (st *streams) allLevels(prefix string) source {
	return func(ctx context.Context, to viewer) error {
		before := map[digest]bool{}
		return each(ctx, func() error {
			page, err := st.topics.list(ctx, &topicQuery{Prefix: prefix, Limit: topictree.MaxLimit})
			if err != nil {
				return err
			}
			if err := admin.CheckAnswer(ctx, page); err != nil {
				return err
			}
			now, changed := make(map[digest]bool, len(page.Body.Items)), []Topic{}
			for _, t := range page.Body.Items {
				row, err := digestOf(&t)
				if err != nil {
					return err
				}
				now[row] = true
				if !before[row] {
					changed = append(changed, t)
				}
			}
			if before = now; len(changed) == 0 {
				return nil
			}
			return to.send("tree", "", map[string]any{"prefix": prefix, "items": changed})
		})
	}
}
