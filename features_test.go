package unio

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cluster/documents"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/metrics"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/testkit/nodetest"
)

// counter is a small feature with a route, a metric, an option and a shared document.
type counter struct {
	document *state.Document
	step     atomic.Int64
	value    atomic.Int64
}

func newCounter(v *services) feature {
	c := new(counter)
	local := state.Value{Store: v.broker.Store, Table: "counter", Key: "value"}
	c.document = state.New(v.shared, state.Named("counter"), local, c.use)
	return feature{Part: c, routes: c.Routes, metrics: c.Metrics, documents: c.Documents}
}

// Prepare borrows an option of the broker.
func (c *counter) Prepare(cfg *config.Config) (part.Prepared, error) {
	return part.Prepared{Use: func() { c.step.Store(int64(cfg.MaxClients)) }}, nil
}

func (c *counter) Start() error {
	text, err := c.document.Read()
	if err != nil || len(text) == 0 {
		return err
	}
	return c.use(text)
}

func (*counter) Close(context.Context) error { return nil }

func (c *counter) use(text []byte) error {
	n, err := strconv.ParseInt(string(text), 10, 64)
	c.value.Store(n)
	return err
}

func (c *counter) Documents() []documents.Kind {
	use := func(_ *documents.File, text []byte, _ bool) error { return c.use(text) }
	return []documents.Kind{{Name: "counter", Use: use}}
}

func (c *counter) Metrics() []metrics.Metric {
	m := metrics.Metric{Name: "unio_counter", Kind: metrics.Gauge, Help: "Its value."}
	return []metrics.Metric{metrics.NewSource(c.value.Load).Metric(m,
		func(n int64, add metrics.Adder) { add(float64(n)) })}
}

func (c *counter) Routes(a *admin.API, _ *fanout.Nodes) {
	admin.Add(a, accounts.WriteConfig,
		admin.Describe(http.MethodPost, "/counter", "count", "Counter", "Count"),
		func(context.Context, *struct{}) (*struct{}, error) {
			return nil, c.document.Change(func(text []byte) ([]byte, error) {
				n, _ := strconv.ParseInt(string(text), 10, 64) // at first there is none
				return strconv.AppendInt(nil, n+c.step.Load(), 10), nil
			})
		})
}

// The test is not parallel, because it changes the list of features.
func TestAFeatureNeedsOneLineInTheList(t *testing.T) {
	before := features
	features = append(slices.Clip(features), newCounter)
	defer func() { features = before }()
	for _, clustered := range []bool{false, true} {
		node := nodetest.OnSocket(t)
		node.DataDir = node.Dir
		if clustered {
			nodetest.NewCluster(t).Add(t, node)
		}
		cfg := node.Parse(t)
		cfg.MaxClients = 7
		for _, want := range []float64{7, 14} { // the second start finds what the first has stored
			if got := count(t, cfg, node.AdminSocket); got != want {
				t.Errorf("clustered %v: the metric is %v, want %v", clustered, got, want)
			}
		}
		saved, err := documents.Saved(cfg)
		if clustered && (err != nil || string(saved["counter"]) != "14") {
			t.Errorf("a backup would have %q: %v", saved, err)
		}
	}
}

// count runs a server for one request to the route, and returns the metric.
func count(t *testing.T, cfg *config.Config, socket string) float64 {
	s := start(t, cfg, nil)
	defer func() {
		if err := s.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	}()
	var stats struct{ Items []metrics.Stat }
	c, err := client.New(client.Options{Socket: socket})
	if err == nil {
		err = errors.Join(c.Do(t.Context(), http.MethodPost, "/counter", nil, nil, nil),
			c.Do(t.Context(), http.MethodGet, "/stats", nil, nil, &stats))
	}
	i := slices.IndexFunc(stats.Items,
		func(s metrics.Stat) bool { return s.Name == "unio_counter" })
	if err != nil || i < 0 {
		t.Fatalf("no metric: %v", err)
	}
	return stats.Items[i].Values[0].Value
}
