package api

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/retired"
	"github.com/uniomq/unio/internal/stream"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/internal/stream/logset"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
)

// counter is a statement that counts messages. It takes bytesEach of memory for each.
type counter struct {
	stream.Statement
	count, bytesEach int
}

func (c *counter) NewAggregation() stream.Aggregation { return c }
func (*counter) Close()                               {}
func (*counter) Filter() string                       { return "" }
func (c *counter) Size() int                          { return c.count * c.bytesEach }
func (*counter) Skipped() int64                       { return 0 }
func (*counter) Columns() []string                    { return []string{"count"} }

func (c *counter) Add(context.Context, *store.Message, string) error {
	c.count++
	return nil
}

func (c *counter) Rows(_ context.Context, _ bool, each func([]string) error) error {
	return each([]string{fmt.Sprint(c.count)})
}

// withThreeMessages returns routes whose pages have no time, and the first request of a query.
func withThreeMessages(t *testing.T, bytesEach int) (*routes, messagesQuery) {
	t.Helper()
	b, err := broker.New(broker.Options{})
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	c := catalog.New(catalog.Options{
		Host:  logset.Host{Log: log, Broker: b, Retired: retired.New(log, b)},
		Alone: func(f func() error) error { return f() }, ParseFile: flowfile.ParseLogs,
	})
	nodes := fanout.New(admin.NewPart(admin.Options{}, nil, nil).API, nil)
	streams := stream.New(stream.Options{Catalog: c, Nodes: nodes})
	parts, cfg := part.List{c, streams}, config.Default()
	t.Cleanup(func() { _, _ = parts.Close(t.Context()), b.Shutdown(t.Context()) })
	cfg.Persistence = true
	cfg.FlowFile = testenv.WriteFile(t, filepath.Join(t.TempDir(), "flows.toml"),
		"[stream.s]\nfilters = ['#']")
	prepared, err := parts.Prepare(cfg)
	if err != nil {
		t.Fatal(err)
	}
	prepared.Use()
	if err := parts.Start(); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if err := b.PublishAndWait(t.Context(), &store.Message{Topic: "t", QoS: 1}); err != nil {
			t.Fatal(err)
		}
	}
	compile := func(context.Context, string, string, string) (stream.Statement, error) {
		return &counter{bytesEach: bytesEach}, nil
	}
	in := messagesQuery{SQL: "count"}
	in.Name, in.Format = "s", "csv"
	return &routes{Feature: Feature{Streams: streams, Compile: compile}, aggregateTime: -1}, in
}

func TestOnlyTheLastPageOfAggregatesHasRows(t *testing.T) {
	s, in := withThreeMessages(t, 0)
	for pages := 1; ; pages++ {
		out, err := s.messages(t.Context(), &in)
		if err != nil {
			t.Fatal(err)
		}
		if out.Cursor == "" {
			if string(out.Body) != "count\n3\n" || pages < 3 {
				t.Errorf("page %d is %q", pages, out.Body)
			}
			break
		}
		if len(out.Body) > 0 {
			t.Errorf("page %d is not the last, and has %q", pages, out.Body)
		}
		in.Cursor = out.Cursor
	}
	if _, err := s.messages(t.Context(), &in); err == nil {
		t.Error("a cursor has worked twice")
	}
}

func TestPausedAggregatesAreBounded(t *testing.T) {
	s, in := withThreeMessages(t, maxGroupBytes+1)
	var cursors []string
	for range maxPaused + 1 {
		out, err := s.messages(t.Context(), &in)
		if err != nil {
			t.Fatal(err)
		}
		cursors = append(cursors, out.Cursor)
	}
	for i, want := range []string{"begin again", "the groups need more"} {
		in.Cursor = cursors[i]
		_, err := s.messages(t.Context(), &in)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("query %d: got %v, want %s", i, err, want)
		}
	}
}

func TestAPausedAggregateDoesNotOutliveAnErasure(t *testing.T) {
	s, in := withThreeMessages(t, 0)
	out, err := s.messages(t.Context(), &in)
	if err != nil {
		t.Fatal(err)
	}
	id := s.Find("", "s").Logs[0]
	_, err = s.Erase(t.Context(), id, stream.Erasure{Filter: "t"}, stream.Progress{}, 0)
	if err != nil {
		t.Fatal(err)
	}
	for err == nil && out.Cursor != "" {
		in.Cursor = out.Cursor
		out, err = s.messages(t.Context(), &in)
	}
	if err == nil || !strings.Contains(err.Error(), "erased") {
		t.Errorf("got %+v, %v", out, err)
	}
}
