package stream

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/retired"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/internal/stream/logset"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
)

// site is a broker with the streams of a flow_file.
type site struct {
	*Streams
	t     testing.TB
	b     *broker.Broker
	parts part.List
	file  string
	log   testenv.Buffer
}

// newSite starts a site. s may be nil.
func newSite(t testing.TB, s store.Store, file string) *site {
	t.Helper()
	b, err := broker.New(broker.Options{Store: s})
	if err != nil {
		t.Fatal(err)
	}
	h := &site{t: t, b: b, file: filepath.Join(t.TempDir(), "flows.toml")}
	t.Cleanup(h.stop)
	h.makeParts()
	h.reload(file)
	if err := h.parts.Start(); err != nil {
		t.Fatal(err)
	}
	return h
}

func (h *site) makeParts() {
	log := slog.New(slog.NewTextHandler(&h.log, nil))
	c := catalog.New(catalog.Options{
		Host:  logset.Host{Log: log, Broker: h.b, Retired: retired.New(log, h.b)},
		Alone: func(f func() error) error { return f() }, ParseFile: flowfile.ParseLogs,
	})
	h.Streams = New(Options{
		Catalog: c, Nodes: fanout.New(admin.NewPart(admin.Options{}, nil, nil).API, nil),
	})
	h.parts = part.List{c, h.Streams}
}

// restart starts the streams again on the same store, with another file.
func (h *site) restart(file string) error {
	h.t.Helper()
	h.kill()
	h.Stopped()
	return h.start(file)
}

// kill ends the streams as a crash does, except that the store keeps all messages.
func (h *site) kill() {
	h.t.Helper()
	if err := h.parts.Close(h.t.Context()); err != nil {
		h.t.Fatal(err)
	}
}

func (h *site) start(file string) error {
	h.t.Helper()
	h.makeParts()
	h.reload(file)
	return h.parts.Start()
}

func (h *site) stop() {
	ctx := h.t.Context()
	_ = h.parts.Close(ctx)
	_ = h.b.Shutdown(ctx) // The context of a test has ended by now.
}

func (h *site) reload(file string) {
	h.t.Helper()
	if err := h.tryReload(file); err != nil {
		h.t.Fatal(err)
	}
}

func (h *site) tryReload(file string) error {
	cfg := config.Default()
	cfg.Persistence, cfg.FlowFile = true, testenv.WriteFile(h.t, h.file, file)
	cfg.PersistenceLocation = filepath.Dir(h.file)
	if err := os.MkdirAll(cfg.StorePath(), 0o700); err != nil {
		return err
	}
	p, err := h.parts.Prepare(cfg)
	if err == nil {
		p.Use()
	}
	return err
}

// publish publishes a message with a time, or with the present one for 0.
func (h *site) publish(topic, payload string, at int64) {
	h.t.Helper()
	h.publishAs("", topic, payload, at)
}

func (h *site) publishAs(client, topic, payload string, at int64) {
	h.t.Helper()
	err := h.b.Publish(
		&store.Message{ClientID: client, Topic: topic, Payload: []byte(payload), Accepted: at})
	if err != nil {
		h.t.Fatal(err)
	}
}

// reader returns a Reader of the stream s.
func (h *site) reader(sel Selection, start Start) *Reader {
	h.t.Helper()
	r, err := h.NewReader(h.t.Context(), h.Find("", "s"), sel, start)
	if err != nil {
		h.t.Fatal(err)
	}
	return r
}

// rest returns the payloads that a reader gets until its end, and how many messages it has missed.
func (h *site) rest(r *Reader, limit int) (payloads []string, missed int64) {
	h.t.Helper()
	for {
		page, err := r.Next(h.t.Context(), limit, false)
		if err != nil || len(page.Entries) > limit {
			h.t.Fatalf("%d entries, %v", len(page.Entries), err)
		}
		for _, e := range page.Entries {
			payloads = append(payloads, string(e.Message.Payload))
		}
		missed += page.Missed
		if page.End {
			return payloads, missed
		}
	}
}

// all returns the payloads of a selection.
func (h *site) all(sel Selection) string {
	h.t.Helper()
	payloads, _ := h.rest(h.reader(sel, Start{}), 100)
	return fmt.Sprint(payloads)
}

// partition returns the first partition of the stream s.
func (h *site) partition() *partition {
	h.t.Helper()
	var p *partition
	testenv.Until(h.t, "the partition is open", func() bool {
		p = h.owners.partition(h.Find("", "s").Logs[0])
		return p != nil
	})
	return p
}
