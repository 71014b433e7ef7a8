package metrics

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/pernode"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/metrics/history"
)

// Routes adds the pages for Prometheus and the operations about numbers to the admin listeners.
func (s *Part) Routes(a *admin.API, m *fanout.Nodes) {
	const tag = "Numbers"
	s.cluster = &nodes{Nodes: m, features: s.Features}
	s.cluster.addQuestions(s)
	a.Handle("GET /metrics", accounts.ReadClients, s.Handler())
	a.Handle("GET /metrics/clients", accounts.ReadClients, s.ClientsHandler())
	admin.Add(a, accounts.ReadClients, admin.Describe(http.MethodGet, "/stats", "get-stats", tag,
		"Get all metrics, as in /metrics. In a cluster they are summed across nodes"),
		func(ctx context.Context, in *pernode.Where) (*admin.Items[Stat], error) {
			found, err := s.cluster.stats.Send(ctx, struct{}{}, in.Node)
			if err != nil {
				return nil, err
			}
			out := admin.ItemsOf(joinStats(found.All, s.Features...))
			out.Body.Missing = found.Missing
			return out, nil
		})
	admin.Add(a, accounts.ReadClients, admin.Describe(http.MethodGet, "/history", "get-history",
		tag, "Get the history of metrics, for charts"), s.answerHistory)
}

type historyQuery struct {
	pernode.Where
	Series []string  `query:"series,explode" doc:"the metric names; all by default"`
	From   time.Time `query:"from" doc:"by default 15 minutes before the end"`
	To     time.Time `query:"to" doc:"now by default"`
	Points int       `query:"points" default:"300" minimum:"1" maximum:"2000" doc:"maximum count"`
}

// Chart is an answer about the history.
type Chart struct {
	From   time.Time        `json:"from" doc:"of the first sample"`
	Step   float64          `json:"step" doc:"seconds between two samples"`
	Series map[string]Curve `json:"series" doc:"by name; null is a gap"`
	Starts []Start          `json:"starts,omitempty" doc:"the starts of the broker within the range, the oldest first"`
	// Nodes has the newest numbers of each machine of a cluster. Only the stream of events has
	// them.
	Nodes   map[string]map[string]float64 `json:"nodes,omitempty" doc:"the latest metrics of each cluster node, in the event stream"`
	Missing []string                      `json:"missing,omitempty" doc:"cluster nodes that did not respond"`
}

// Start is a start of the broker, or of one node of a cluster.
type Start struct {
	Time time.Time `json:"time"`
	Node string    `json:"node,omitempty" doc:"the cluster node that has started"`
}

// Curve has the numbers of one series in a Chart.
type Curve struct{ history.Numbers }

// Schema implements huma.SchemaProvider.
func (Curve) Schema(huma.Registry) *huma.Schema {
	return &huma.Schema{
		Type: huma.TypeArray, Items: &huma.Schema{Type: huma.TypeNumber, Nullable: true},
	}
}

func (s *Part) answerHistory(ctx context.Context, in *historyQuery) (*struct{ Body Chart }, error) {
	names := in.Series
	if len(names) == 0 {
		names = s.history.Names()
	}
	if in.To.IsZero() {
		in.To = time.Now()
	}
	if in.From.IsZero() {
		in.From = in.To.Add(-15 * time.Minute)
	}
	if in.Node == "" && len(s.cluster.Peers()) == 0 {
		return &struct{ Body Chart }{s.chart(names, in.From, in.To, in.Points)}, nil
	}
	c, _, err := s.cluster.history(ctx, chartQuery{names, in.From, in.To, in.Points}, in.Node)
	return &struct{ Body Chart }{c}, err
}

// Recent returns the numbers of the last seconds, for those who follow them.
func (s *Part) Recent() any {
	if len(s.cluster.Peers()) > 0 {
		return s.cluster.newest(s.history.Names())
	}
	now := time.Now()
	return s.chart(s.history.Names(), now.Add(-2*time.Second), now, 2)
}

func (s *Part) chart(names []string, from, to time.Time, points int) Chart {
	found := s.history.Range(names, from, to, points)
	out := Chart{
		From: found.From, Step: found.Step.Seconds(), Series: make(map[string]Curve),
	}
	for name, numbers := range found.Series {
		out.Series[name] = Curve{numbers}
	}
	for _, at := range found.Starts {
		out.Starts = append(out.Starts, Start{Time: at})
	}
	return out
}
