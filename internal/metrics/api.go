package metrics

import (
	"context"
	"net/http"
	"slices"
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
	To     time.Time `query:"to" doc:"by default now, with the bucket that is not complete yet"`
	Points int       `query:"points" default:"300" minimum:"1" maximum:"2000" doc:"maximum count"`
}

// Chart is an answer about the history.
type Chart struct {
	From    time.Time        `json:"from" doc:"of the first sample"`
	Step    float64          `json:"step" doc:"seconds between two samples"`
	Series  map[string]Curve `json:"series" doc:"by name; null is a gap"`
	Starts  []Start          `json:"starts,omitempty" doc:"the starts of the broker within the range, the oldest first"`
	Unknown []string         `json:"unknown,omitempty" doc:"the requested series that do not exist"`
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
	known := s.history.Names()
	q := chartQuery{in.Series, in.From, in.To, in.Points}
	if len(q.Names) == 0 {
		q.Names = known
	}
	newest := time.Now()
	if q.To.IsZero() {
		q.To = newest
	}
	if q.From.IsZero() {
		q.From = q.To.Add(-15 * time.Minute)
	}
	isSum := in.Node == "" && len(s.cluster.Peers()) > 0
	if isSum {
		newest = newest.Add(-late)
	}
	from := q.From
	if in.To.IsZero() || isSum && q.To.After(newest) {
		q = s.untilOpenBucket(q, newest)
	}
	var c Chart
	var err error
	if in.Node == "" && !isSum {
		c = s.chart(q.Names, q.From, q.To, q.Points)
	} else {
		c, _, err = s.cluster.history(ctx, q, in.Node)
	}
	c.trim(from, in.Points)
	for _, name := range in.Series {
		if !slices.Contains(known, name) {
			c.Unknown = append(c.Unknown, name)
		}
	}
	return &struct{ Body Chart }{c}, err
}

// untilOpenBucket returns a query for whole buckets, the last of which has the time newest. That
// can be one more than q allows. Nodes of any release answer it with the same buckets.
func (s *Part) untilOpenBucket(q chartQuery, newest time.Time) chartQuery {
	q.To = newest
	step := s.history.Step(q.From, q.To, q.Points)
	if q.From.Unix() >= newest.Unix() {
		return q
	}
	seconds := int64(step / time.Second)
	begin := max(q.From.Unix(), 0) / seconds * seconds
	end := endOfStep(newest, step)
	return chartQuery{q.Names, time.Unix(begin, 0), end, int((end.Unix() - begin) / seconds)}
}

// trim removes the starts before a time, and the oldest numbers beyond so many points.
func (c *Chart) trim(from time.Time, points int) {
	isEarlier := func(s Start) bool { return s.Time.Unix() < from.Unix() }
	c.Starts = slices.DeleteFunc(c.Starts, isEarlier)
	surplus := 0
	for name, curve := range c.Series {
		surplus = max(len(curve.Numbers)-points, 0)
		c.Series[name] = Curve{curve.Numbers[surplus:]}
	}
	c.From = c.From.Add(time.Duration(float64(surplus)*c.Step) * time.Second)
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
