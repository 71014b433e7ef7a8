// Package prometheus keeps values from messages as series, which Prometheus scrapes from the
// broker. Unlike other targets, it sends nothing: an [Action] has its series in memory, on the node
// where it runs, and [Serve] writes those of all actions as one page.
package prometheus

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/amount"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// Type is the key type of the connector.
const Type = "prometheus"

const (
	defaultMaxSeries  = 10_000
	largestMaxSeries  = 1_000_000
	defaultStaleAfter = 15 * time.Minute
	maxLabels         = 16
	maxLabelBytes     = 1 << 10 // This is the limit for all label values of a series together.
	maxNameBytes      = 200
	maxHelpBytes      = 500
	reservedPrefix    = "unio_"
)

var namePattern = lazyregexp.New(`^[a-zA-Z_][a-zA-Z0-9_]*$`)

type connector struct{}

// New makes a connector, which has no keys.
func New(sink.Table) sink.Connector { return connector{} }

// Close implements sink.Connector.
func (connector) Close() {}

// Products describes the keys.
func Products() []sink.Product {
	return []sink.Product{{
		Name: "Prometheus", Type: Type, Connector: []sink.ProductKey{},
		Action: []sink.ProductKey{
			sink.Required("metric", "Metric name", "room_celsius"),
			sink.Required("value", "Value", "${payload.temp}"),
			sink.Optional("labels", "Labels", map[string]string{"topic": "${topic}"}),
			sink.Optional("kind", "Kind (gauge or counter)", "gauge"),
			sink.Optional("stale_after", "Remove a series after", "15m"),
		},
	}}
}

// options are the keys of an action.
type options struct {
	Metric     string            `toml:"metric"`
	Help       string            `toml:"help"`
	Kind       string            `toml:"kind"`
	Value      string            `toml:"value"`
	Labels     map[string]string `toml:"labels"`
	StaleAfter amount.Duration   `toml:"stale_after"`
	MaxSeries  int               `toml:"max_series"`
}

// A Metric is what all actions with one metric name must agree on, apart from Help.
type Metric struct {
	Name    string   `json:"name"`
	Help    string   `json:"help"`
	Counter bool     `json:"counter,omitempty"`
	Labels  []string `json:"labels,omitempty"` // The names are sorted.
}

// Conflicts reports whether two definitions have one name, but cannot be one metric.
func (m Metric) Conflicts(other Metric) bool {
	return m.Name == other.Name &&
		(m.Counter != other.Counter || !slices.Equal(m.Labels, other.Labels))
}

// Action sets a gauge, or adds to a counter, for each result of a flow.
type Action struct {
	Metric Metric
	value  *lang.Template
	labels []*lang.Template // They are in the order of Metric.Labels.
	series *seriesTable
}

// Action implements sink.Connector.
func (connector) Action(t sink.Table) sink.Action {
	o := options{
		Kind: "gauge", StaleAfter: amount.Duration(defaultStaleAfter), MaxSeries: defaultMaxSeries,
	}
	if !t.Decode(&o) {
		return nil
	}
	if o.Value == "" && o.Kind == "counter" {
		o.Value = "1"
	}
	if o.Help == "" {
		o.Help = "A value from MQTT messages."
	}
	o.check(t)
	a := &Action{
		Metric: Metric{
			Name: o.Metric, Help: o.Help, Counter: o.Kind == "counter",
			Labels: slices.Sorted(maps.Keys(o.Labels)),
		},
		value:  t.Template("value", o.Value),
		series: newSeriesTable(o.MaxSeries, time.Duration(o.StaleAfter), o.Kind == "counter"),
	}
	for _, name := range a.Metric.Labels {
		a.labels = append(a.labels, t.Template("labels", o.Labels[name]))
	}
	return a
}

func isName(text string) bool {
	return len(text) <= maxNameBytes && namePattern.MatchString(text)
}

// check reports the mistakes in the keys.
func (o *options) check(t sink.Table) {
	if !isName(o.Metric) {
		t.Wrong("metric", "expected a name of at most %d letters, digits and _ that does not "+
			"begin with a digit, such as room_celsius, not %.60q", maxNameBytes, o.Metric)
	} else if strings.HasPrefix(o.Metric, reservedPrefix) {
		t.Wrong("metric", "expected a name that does not begin with %s: the broker's own "+
			"metrics do", reservedPrefix)
	}
	if len(o.Help) > maxHelpBytes {
		t.Wrong("help", "expected at most %d bytes", maxHelpBytes)
	}
	if o.Kind != "gauge" && o.Kind != "counter" {
		t.Wrong("kind", "expected gauge or counter, not %.60q", o.Kind)
	}
	if o.Value == "" {
		t.Wrong("value", "expected a template for the number, such as '${temp}'")
	} else if _, err := parseNumber(o.Value); err != nil && !strings.Contains(o.Value, "${") {
		t.Wrong("value", "expected a number, or a template such as '${%.60s}'", o.Value)
	}
	if len(o.Labels) > maxLabels {
		t.Wrong("labels", "expected at most %d labels", maxLabels)
	}
	for _, name := range slices.Sorted(maps.Keys(o.Labels)) {
		if !isName(name) || strings.HasPrefix(name, "__") {
			t.Wrong("labels", "expected names of letters, digits and _ that begin with neither "+
				"a digit nor __, not %.60q", name)
		}
	}
	if o.StaleAfter != 0 && time.Duration(o.StaleAfter) < time.Second {
		t.Wrong("stale_after", "expected a time of at least 1s, such as '15m', or '0s' for never")
	}
	if o.MaxSeries < 1 || o.MaxSeries > largestMaxSeries {
		t.Wrong("max_series", "expected a number from 1 to %d", largestMaxSeries)
	}
}

// parseNumber returns the finite number that a text stands for. True and false are 1 and 0.
func parseNumber(text string) (float64, error) {
	text = strings.TrimSpace(text)
	switch text {
	case "true":
		return 1, nil
	case "false":
		return 0, nil
	}
	n, err := strconv.ParseFloat(text, 64)
	if err != nil || math.IsNaN(n) || math.IsInf(n, 0) || strings.ContainsAny(text, "xX_") {
		return 0, fmt.Errorf("value: expected a number, true or false, not %.60q", text)
	}
	return n, nil
}

var (
	errLabelText  = errors.New("labels: expected text in UTF-8")
	errLabelBytes = fmt.Errorf("labels: expected at most %d bytes in all values", maxLabelBytes)
)

// Make implements sink.Action. A record is an update.
func (a *Action) Make(m *lang.Message, o lang.Output) (sink.Record, error) {
	text, err := a.value.Append(nil, o)
	if err != nil {
		return nil, err
	}
	number, err := parseNumber(string(text))
	if err != nil {
		return nil, err
	}
	if a.Metric.Counter && number < 0 {
		return nil, fmt.Errorf("value: a counter cannot go down by %v; use a gauge", -number)
	}
	key, err := a.seriesKey(text[:0], o)
	if err != nil {
		return nil, err
	}
	u := update{key: key, number: number, at: time.Now()}
	if !m.Timestamp.IsZero() {
		u.at = u.at.Add(-max(u.at.Sub(m.Timestamp), 0))
	}
	// An error of Make gives a dead letter at once. Many like errors of Send would make the flow
	// suspect its target, and hold up the series that exist.
	return u, a.series.checkRoom(key, time.Now())
}

// seriesKey returns the values of the labels, each followed by labelEnd. buffer is scratch space.
func (a *Action) seriesKey(buffer []byte, o lang.Output) (_ string, err error) {
	for _, label := range a.labels {
		start := len(buffer)
		buffer, err = label.Append(buffer, o)
		if err != nil {
			return "", err
		}
		if !utf8.Valid(buffer[start:]) {
			return "", errLabelText
		}
		buffer = append(buffer, labelEnd...)
	}
	if len(buffer)-len(a.labels) > maxLabelBytes {
		return "", errLabelBytes
	}
	return string(buffer), nil
}

// Most implements sink.Action.
func (*Action) Most() int { return 100 }

// Serial implements sink.Serial. A gauge must end with the last value, whoever has published it.
func (*Action) Serial() bool { return true }

// Send implements sink.Action.
func (a *Action) Send(_ context.Context, all []sink.Record) error {
	results := make(sink.Results, len(all))
	now := time.Now()
	for i, r := range all {
		if err := a.series.apply(r.(update), now); err != nil {
			results[i] = sink.Permanent(err)
		}
	}
	return results.Err()
}

// Definition implements flowfile.Exporter.
func (a *Action) Definition() (name, shape string) {
	kind := "gauge"
	if a.Metric.Counter {
		kind = "counter"
	}
	labels := strings.Join(a.Metric.Labels, ", ")
	return a.Metric.Name, fmt.Sprintf("a %s with the labels {%s}", kind, labels)
}

// MaxSeries returns the key max_series.
func (a *Action) MaxSeries() int { return a.series.maxSeries }

// LimitBytes limits the memory of the series.
func (a *Action) LimitBytes(n int64) { a.series.limitBytes(n) }

// Inherit takes over the series of the action that this one replaces, if it has the same metric.
func (a *Action) Inherit(old *Action) {
	if old.Metric.Name != a.Metric.Name || old.Metric.Conflicts(a.Metric) {
		return
	}
	a.series.inherit(old.series, time.Now()) // Beyond a lowered limit, the next message is refused.
}

// Clear removes all series. Another node may have newer values.
func (a *Action) Clear() { a.series.clear() }

// Family returns the series for a scrape. scraper is the result of ScraperOf.
func (a *Action) Family(scraper string) Family {
	return Family{Metric: a.Metric, Series: a.series.list(scraper, time.Now())}
}
