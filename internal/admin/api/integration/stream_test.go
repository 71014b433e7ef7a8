package integration_test

import (
	"bufio"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
)

// watch opens a stream. next returns the data of the next event of a kind.
func (d *desk) watch(query ...string) (next func(event string) string) {
	d.t.Helper()
	ctx, cancel := context.WithTimeout(d.t.Context(), time.Minute)
	d.t.Cleanup(cancel)
	answer, err := d.operator.Open(ctx, "GET", "/events", queryOf(query), nil)
	if err != nil {
		d.t.Fatal(err)
	}
	d.t.Cleanup(func() { _ = answer.Close() })
	lines := bufio.NewScanner(answer)
	if !lines.Scan() { // a comment: the stream has begun
		d.t.Fatal(lines.Err())
	}
	waiting := map[string][]string{} // the kinds come in any order
	return func(event string) string {
		d.t.Helper()
		for name := ""; len(waiting[event]) == 0; {
			if !lines.Scan() {
				d.t.Fatalf("the stream has ended without %s: %v", event, lines.Err())
			}
			if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
				waiting[name] = append(waiting[name], data)
			} else if kind, ok := strings.CutPrefix(lines.Text(), "event: "); ok {
				name = kind
			}
		}
		data := waiting[event][0]
		waiting[event] = waiting[event][1:]
		return data
	}
}

func TestAStreamTellsWhatHappens(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	next := d.watch("topics", "timeline,stats", "topic", "client:a,b")
	if data := next("client"); !strings.Contains(data, "gone") {
		t.Errorf("at first %s", data)
	}
	conn := d.connect("a,b")
	if data := next("timeline"); !strings.Contains(data, `"event":"connected"`) {
		t.Errorf("the timeline says %s", data)
	}
	if data := next("client"); !strings.Contains(data, `"state":"connected"`) {
		t.Errorf("then %s", data)
	}
	if data := next("stats"); !strings.Contains(data, `"step":1`) {
		t.Errorf("the numbers are %s", data)
	}
	_ = conn.Close()
	for !strings.Contains(next("client"), `"state":"offline"`) {
	}
	d.refused(d.operator, "GET", "/events", "invalid")
	d.refused(d.operator, "GET", "/events", "invalid", "topics", "weather")
	d.refused(d.operator, "GET", "/events", "unknown_trace", "topics", "trace:7")
}

func TestATraceIsReadAndFollowed(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	conn := d.connect("a")
	var info struct{ ID int }
	d.do("POST", "/traces", map[string]any{"client": "a", "payload": 10}, &info)
	next := d.watch("topics", "trace:1")
	conn.Publish("x/y", "secret", 1)
	if data := next("trace"); !strings.Contains(data, "x/y") {
		t.Errorf("the stream says %s", data)
	}
	read := func(key string) string {
		c := d.operator
		if key != "" {
			c = d.key(key)
		}
		answer, err := c.Open(t.Context(), "GET", "/traces/1/records", nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Close()
		text, err := io.ReadAll(answer)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	if text := read(""); !strings.Contains(text, "secret") || !strings.Contains(text, "x/y") {
		t.Errorf("the trace is\n%s", text)
	}
	if text := read("trace"); strings.Contains(text, "secret") {
		t.Errorf("without payloads:read the trace is\n%s", text)
	}
	d.refused(d.key("trace"), "GET", "/events", "not_allowed", "topics", "trace:1")
	d.do("POST", "/traces/1/stop", nil, nil)
	d.do("DELETE", "/traces/1", nil, nil)
	d.refused(d.operator, "GET", "/traces/1", "unknown_trace")
}

func TestATapShowsMessagesAsTheyCome(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	next, conn := d.watch("topic", "tap:home/+"), d.connect("a")
	var both []byte
	for _, topic := range []string{"other/a", "home/a"} {
		both = (&mqtt.Publish{Topic: []byte(topic), Payload: []byte("on")}).Append(both, mqtt.V5)
	}
	ended := make(chan struct{})
	go func() { // the tap may begin a bit later, so the messages come again and again
		defer close(ended)
		for err := error(nil); err == nil; _, err = conn.Write(both) {
			<-time.After(time.Millisecond)
		}
	}()
	data := next("tap")
	_ = conn.Close()
	<-ended
	if !strings.Contains(data, `"topic":"home/a"`) || strings.Contains(data, "other/a") {
		t.Errorf("the tap shows %s", data)
	}
	d.refused(d.operator, "GET", "/events", "invalid", "topic", "tap:a/#/b")
}

// TestAPanicInAStreamEndsOnlyIt has the numbers panic, which a stream asks for in a goroutine.
func TestAPanicInAStreamEndsOnlyIt(t *testing.T) {
	t.Parallel()
	a := admin.New(admin.Options{
		Accounts: accounts.New(nil, nil), Log: slog.New(slog.DiscardHandler),
	})
	b := broker.Make()
	if err := b.Start(broker.Options{}); err != nil {
		t.Fatal(err)
	}
	api.Mount(a, api.Sources{Broker: b, Recent: func() any { panic("test") }})
	path := servertest.OnSockets(t, "s").Listeners[0].Path
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	s, served := a.Server(config.Listener{Path: path}), make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	d := &desk{t: t, socket: path}
	d.operator = d.client("")
	data := d.watch("topics", "stats")("error")
	if !strings.Contains(data, "see the broker's log") {
		t.Errorf("the viewer gets %s", data)
	}
	a.Close()
	s.Close()
	if err := errors.Join(<-served, b.Shutdown(t.Context())); err != nil {
		t.Error(err)
	}
}
