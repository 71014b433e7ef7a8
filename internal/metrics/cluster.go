package metrics

import (
	"cmp"
	"context"
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/metrics/history"
)

// In a cluster each machine counts what its own clients do. Operators see the sums.

// nodes has the questions about numbers.
type nodes struct {
	features []Metric
	*fanout.Nodes
	stats *fanout.Request[struct{}, []Stat]
	chart *fanout.Request[chartQuery, *packedChart]
	tree  *fanout.Request[struct{}, map[string]int64]

	mu     sync.Mutex // held while recent is made
	recent Chart
	made   time.Time
}

func (c *nodes) addQuestions(s *Part) {
	c.stats = fanout.Add(c.Nodes, "stats",
		func(context.Context, struct{}) ([]Stat, error) { return s.Stats(), nil })
	c.chart = fanout.Add(c.Nodes, "chart",
		func(_ context.Context, q chartQuery) (*packedChart, error) {
			return pack(s.history.Range(q.Names, q.From, q.To, q.Points)), nil
		})
	c.tree = fanout.Add(c.Nodes, "sys",
		func(context.Context, struct{}) (map[string]int64, error) { return s.tree.summands(), nil })
}

// larger and smaller are the metrics whose numbers are not added up: each machine says the same, or
// the largest or the smallest number says more than a sum.
var (
	larger = []string{
		"unio_build_info", "unio_uptime_seconds", "unio_retained_messages", "unio_retained_bytes",
		"unio_store_full", "unio_cluster_machines", "unio_cluster_connected_machines",
		"unio_cluster_replicas", "unio_cluster_broken_links", "unio_retained_user_messages",
		"unio_cluster_shards_without_quorum", "unio_cluster_shards_underreplicated",
	}
	smaller = []string{
		"unio_certificate_not_after_seconds", "unio_store_free_bytes",
		"unio_cluster_quorum", "unio_cluster_tolerated_failures",
	}
)

func joinOf(metric string, features []Metric) Join {
	switch i := slices.IndexFunc(features, func(m Metric) bool { return m.Name == metric }); {
	case i >= 0:
		return features[i].Join
	case slices.Contains(larger, metric):
		return Max
	case slices.Contains(smaller, metric):
		return Min
	}
	return Sum
}

// of makes one value of those of two nodes.
func (j Join) of(a, b float64) float64 {
	switch j {
	case Max:
		return max(a, b)
	case Min:
		return min(a, b)
	default:
		return a + b
	}
}

// joinStats returns each metric once, with the numbers of all machines.
func joinStats(found []fanout.Answer[[]Stat], features ...Metric) []Stat {
	var all []Stat
	at := map[string]int{}
	for _, a := range found {
		for _, s := range a.Value {
			i, known := at[s.Name]
			if !known {
				at[s.Name] = len(all)
				all = append(all, s)
				continue
			}
			for _, v := range s.Values {
				all[i].add(v, joinOf(s.Name, features))
			}
		}
	}
	return all
}

func (s *Stat) add(v StatValue, by Join) {
	i := slices.IndexFunc(s.Values,
		func(o StatValue) bool { return maps.Equal(o.Labels, v.Labels) })
	if i < 0 {
		s.Values = append(s.Values, v)
		return
	}
	sum := &s.Values[i]
	sum.Value, sum.Sum = by.of(sum.Value, v.Value), sum.Sum+v.Sum
	for b := range min(len(sum.Buckets), len(v.Buckets)) {
		sum.Buckets[b].Count += v.Buckets[b].Count
	}
}

// chartQuery asks for a part of the history.
type chartQuery struct {
	Names    []string
	From, To time.Time
	Points   int
}

// packedChart is a history.Chart on its way to another machine. The numbers are float32.
type packedChart struct {
	From   time.Time
	Step   time.Duration
	Series map[string][]byte
	Starts []time.Time `json:",omitempty"`
}

func pack(c history.Chart) *packedChart {
	p := &packedChart{c.From, c.Step, make(map[string][]byte, len(c.Series)), c.Starts}
	for name, numbers := range c.Series {
		data := make([]byte, 0, 4*len(numbers))
		for _, n := range numbers {
			data = binary.LittleEndian.AppendUint32(data, math.Float32bits(n))
		}
		p.Series[name] = data
	}
	return p
}

func (p *packedChart) numbers(name string) history.Numbers {
	data := p.Series[name]
	all := make(history.Numbers, len(data)/4)
	for i := range all {
		all[i] = math.Float32frombits(binary.LittleEndian.Uint32(data[4*i:]))
	}
	return all
}

// late is how old the newest numbers of a cluster are. Every machine has them by then.
const late = 2 * time.Second

// history returns the numbers of all machines as one chart, and those of each machine.
func (c *nodes) history(
	ctx context.Context, q chartQuery, node string,
) (Chart, *fanout.Answers[*packedChart], error) {
	asked := q
	asked.Names = append(slices.Clone(q.Names), history.Recorded)
	found, err := c.chart.Send(ctx, asked, node)
	if err != nil || len(found.All) == 0 {
		return Chart{Series: map[string]Curve{}}, found, err
	}
	out := joinCharts(found.All, q.Names, c.features)
	out.Missing = found.Missing
	return out, found, nil
}

// ofEach are the series that a Chart has of each machine.
var ofEach = []string{
	"connections", "offline_sessions", "messages_received", "messages_sent", "queue_messages",
	"cpu", "heap_bytes", "resident_bytes", "offline_clients",
}

// newest returns the last numbers of all machines together and of each one. However many operators
// look, the machines are asked once a second.
func (c *nodes) newest(names []string) Chart {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if now.Sub(c.made) < time.Second*9/10 {
		return c.recent
	}
	chart, found, err := c.history(context.Background(), chartQuery{
		Names: names, From: now.Add(-late - 2*time.Second), To: now.Add(-late), Points: 2,
	}, "")
	if err != nil {
		return c.recent
	}
	chart.Nodes = make(map[string]map[string]float64, len(found.All))
	for _, a := range found.All {
		numbers := map[string]float64{}
		for _, name := range ofEach {
			for _, n := range a.Value.numbers(name) {
				if !math.IsNaN(float64(n)) {
					numbers[name] = float64(n)
				}
			}
		}
		chart.Nodes[a.Node] = numbers
	}
	c.recent, c.made = chart, now
	return chart
}

// summed are the topics whose values are also there as sums over a cluster, below clusterRoot.
var summed = []string{
	"clients/total", "clients/connected", "clients/disconnected", "clients/expired",
	"connections/socket/count", "subscriptions/count", "shared_subscriptions/count",
	"messages/received", "messages/sent", "bytes/received", "bytes/sent",
	"publish/messages/received", "publish/messages/sent", "publish/messages/dropped",
	"publish/bytes/received", "publish/bytes/sent",
}

const clusterRoot = root + "cluster/"

// summands returns the numbers of this machine for the sums.
func (s *SysTree) summands() map[string]int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.valuesSample.take(time.Now())
	values := make(map[string]int64, len(summed))
	for i := range s.counts {
		c := &s.counts[i] // run changes its text at the same time
		for _, topic := range c.topics {
			if name := strings.TrimPrefix(topic, root); slices.Contains(summed, name) {
				values[name] = c.read(&s.valuesSample)
			}
		}
	}
	return values
}

// sums publishes the sums over a cluster each time that due gets a value, until ctx ends.
func (s *Part) sums(ctx context.Context, due <-chan struct{}) {
	published := map[string]int64{}
	show := func(name string, n int64) {
		if last, known := published[name]; known && last == n {
			return
		}
		if s.tree.publishCount(clusterRoot+name, n) == nil {
			published[name] = n
		}
	}
	for {
		select {
		case <-due:
		case <-ctx.Done():
			return
		}
		found, err := s.cluster.tree.Send(ctx, struct{}{}, "")
		if err != nil {
			continue
		}
		all := map[string]int64{}
		for _, a := range found.All {
			for name, n := range a.Value {
				all[name] += n
			}
		}
		for _, name := range slices.SortedFunc(maps.Keys(all), cmp.Compare[string]) {
			show(name, all[name])
		}
		show("machines/total", int64(len(found.All)+len(found.Missing)))
		show("machines/connected", int64(len(found.All)))
	}
}
