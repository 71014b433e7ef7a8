package metrics_test

import (
	"fmt"
	"maps"
	"math"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/metrics"
	"github.com/uniomq/unio/mqtt"
)

// startPart starts the part of a server that has all numbers of x.
func (x *bench) startPart(from ...metrics.Sources) *metrics.Part {
	x.t.Helper()
	p := &metrics.Part{Broker: x.b, Version: func() string { return "1.2.3" }}
	for _, sources := range from {
		p.Sources = sources
	}
	prepared, err := p.Prepare(config.Default())
	if err != nil {
		x.t.Fatal(err)
	}
	prepared.Use()
	if err := p.Start(); err != nil {
		x.t.Fatal(err)
	}
	x.t.Cleanup(func() { _ = p.Close(x.t.Context()) })
	return p
}

// scrape returns the numbers of a page as Prometheus reads it, such as `unio_sessions{state="a"}`.
func scrape(t *testing.T, page http.Handler, path string) map[string]float64 {
	t.Helper()
	w := httptest.NewRecorder()
	page.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
	if w.Code != http.StatusOK {
		t.Fatalf("%s: %d %s", path, w.Code, w.Body)
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(w.Body)
	if err != nil {
		t.Fatal(err)
	}
	numbers := make(map[string]float64)
	for name, family := range families {
		for _, m := range family.Metric {
			var labels []string
			for _, l := range m.Label {
				labels = append(labels, fmt.Sprintf("%s=%q", l.GetName(), l.GetValue()))
			}
			series := name
			if len(labels) > 0 {
				series += "{" + strings.Join(labels, ",") + "}"
			}
			switch {
			case m.Gauge != nil:
				numbers[series] = m.Gauge.GetValue()
			case m.Counter != nil:
				numbers[series] = m.Counter.GetValue()
			case m.Histogram != nil:
				numbers[series] = float64(m.Histogram.GetSampleCount())
				numbers[series+" sum"] = m.Histogram.GetSampleSum()
				for _, b := range m.Histogram.Bucket {
					if math.IsInf(b.GetUpperBound(), 1) {
						continue // that is the count
					}
					bucket := fmt.Sprintf("%s %g", series, b.GetUpperBound())
					numbers[bucket] = float64(b.GetCumulativeCount())
				}
			}
		}
	}
	return numbers
}

// flatten returns the numbers of Stats as scrape does.
func flatten(all []metrics.Stat) map[string]float64 {
	numbers := make(map[string]float64)
	for _, m := range all {
		for _, n := range m.Values {
			var labels []string
			for _, name := range slices.Sorted(maps.Keys(n.Labels)) {
				labels = append(labels, fmt.Sprintf("%s=%q", name, n.Labels[name]))
			}
			series := m.Name
			if len(labels) > 0 {
				series += "{" + strings.Join(labels, ",") + "}"
			}
			numbers[series] = n.Value
			if m.Kind != metrics.Histogram {
				continue
			}
			numbers[series+" sum"] = n.Sum
			for _, b := range n.Buckets {
				numbers[fmt.Sprintf("%s %g", series, b.Seconds)] = float64(b.Count)
			}
		}
	}
	return numbers
}

// live has clients connect, publish, subscribe and leave. One stays.
func (x *bench) live() {
	away := mqtt.Connect{ClientID: "away"}
	away.Properties.SetSessionExpiry(1 << 31)
	c, sub := x.connect(away), x.watch("a/+", "$share/g/b")
	c.subscribe(1, "a/+")
	for range 3 {
		c.publish("a/b", "hello", 1)
		synctest.Wait()
	}
	c.publish("nobody", "12345678", 0)
	synctest.Wait()
	_ = c.nc.Close()
	arrived(sub)
}

// selections says which numbers of /metrics are the value of a topic: those that the expression
// matches, added up. The list is written by hand, so that a mistake in the table is seen.
var selections = []struct{ topic, numbers string }{
	{"uptime", `unio_uptime_seconds`},
	{"clients/total", `unio_sessions{.*}`},
	{"clients/maximum", `unio_connections_peak`},
	{"clients/(connected|active)", `unio_connections{.*}`},
	{"clients/(disconnected|inactive)", `unio_sessions{state="disconnected"}`},
	{"clients/expired", `unio_sessions_expired_total`},
	{"connections/socket/count", `unio_connections_opened_total`},
	{"connections/refused/(.*)", `unio_connections_refused_total{cause="$1"}`},
	{"messages/(received|sent)", `unio_packets_${1}_total{.*}`},
	{"bytes/(received|sent)", `unio_${1}_bytes_total`},
	{"packet/out/count", `unio_output_packets`},
	{"packet/out/bytes", `unio_output_bytes`},
	{"publish/messages/(received|sent)", `unio_messages_${1}_total{.*}`},
	{"publish/bytes/(received|sent)", `unio_payload_${1}_bytes_total`},
	{"publish/messages/dropped", `unio_messages_dropped_total{cause="(queue|buffer)_full"}`},
	{"publish/messages/dropped/(.*)", `unio_messages_dropped_total{cause="$1"}`},
	{"store/messages/count|messages/stored|retained messages/count", `unio_retained_messages`},
	{"store/messages/bytes", `unio_retained_bytes`},
	{"store/full", `unio_store_full`},
	{"subscriptions/count", `unio_subscriptions{kind="plain"}`},
	{"shared_subscriptions/count", `unio_subscriptions{kind="shared"}`},
	{"subscriptions/pending", `unio_subscriptions_pending`},
	{"faults", `unio_faults_total`},
}

// selected returns the value that a topic must have, and false for topics that other tests compare:
// the version, and the averages of loads.
func selected(t *testing.T, topic string, numbers map[string]float64) (sum float64, ok bool) {
	for _, s := range selections {
		e := regexp.MustCompile("^(?:" + s.topic + ")$")
		at := e.FindStringSubmatchIndex(topic)
		if at == nil {
			continue
		}
		series := regexp.MustCompile("^" + string(e.ExpandString(nil, s.numbers, topic, at)) + "$")
		found := false
		for name, n := range numbers {
			if series.MatchString(name) {
				sum, found = sum+n, true
			}
		}
		if !found {
			t.Errorf("%s: nothing matches %s", topic, series)
		}
		return sum, true
	}
	return 0, false
}

// moves reports whether a number can change at any time, because it is the process's.
func moves(name string) bool {
	return strings.HasPrefix(name, "unio_heap_") || name == "unio_cpu_seconds_total" ||
		name == "unio_resident_bytes"
}

func TestTopicsMetricsAndStatsHaveTheSameNumbers(t *testing.T) {
	inBubble(t, 0, func(x *bench) {
		p := x.startPart()
		x.live()
		time.Sleep(4 * time.Hour) // now only the uptime changes, and its length does not
		synctest.Wait()           // A refresh is due now, and replaces retained messages.
		page, stats := scrape(t, p.Handler(), "/metrics"), flatten(p.Stats())
		for name, n := range stats {
			if got, ok := page[name]; !ok || got != n && !moves(name) {
				t.Errorf("%s is %v in Stats, and %v in /metrics", name, n, got)
			}
			delete(page, name)
		}
		for name := range page {
			if strings.HasPrefix(name, "unio_") {
				t.Errorf("%s is in /metrics only", name)
			}
		}
		compared := 0
		for topic, text := range x.tree() {
			topic = strings.TrimPrefix(topic, "$SYS/broker/")
			want, ok := selected(t, topic, stats)
			if !ok {
				if !regexp.MustCompile("^(version$|load/|heap/)").MatchString(topic) {
					t.Errorf("nothing is known of %s", topic)
				}
				continue
			}
			compared++
			text = strings.TrimSuffix(text, " seconds")
			if got, err := strconv.ParseFloat(text, 64); err != nil || got != want {
				t.Errorf("%s is %s, and %v in Stats", topic, text, want)
			}
		}
		if compared < 45 {
			t.Errorf("%d topics", compared)
		}
	})
}

func TestAStrangeListenerDoesNotHideTheOtherNumbers(t *testing.T) {
	inBubble(t, 0, func(x *bench) {
		p := x.startPart(metrics.Sources{
			CertificateEnds: func(fn func(string, time.Time)) {
				fn("/\xff", time.Unix(8, 0))
				fn("/\xfe", time.Unix(9, 0)) // after this it has the same name
			},
		})
		page := scrape(t, p.Handler(), "/metrics")
		if page[`unio_certificate_not_after_seconds{listener="/?"}`] != 8 ||
			page["unio_retained_messages"] == 0 {
			t.Errorf("%d numbers", len(page))
		}
	})
}

func TestMetricsCountWhatClientsDo(t *testing.T) {
	inBubble(t, 0, func(x *bench) {
		p := x.startPart()
		x.live()
		page := scrape(t, p.Handler(), "/metrics")
		for name, want := range map[string]float64{
			`unio_build_info{goversion="*",version="1.2.3"}`:                 1,
			`unio_connections{listener="",version="5.0"}`:                    1,
			`unio_connections_accepted_total`:                                2,
			`unio_disconnects_total{by="network",reason="closed"}`:           1,
			`unio_sessions{state="disconnected"}`:                            1,
			`unio_messages_received_total{qos="1"}`:                          3,
			`unio_messages_received_total{qos="0"}`:                          1,
			`unio_messages_unrouted_total`:                                   1,
			`unio_packets_received_total{type="subscribe"}`:                  2,
			`unio_packets_sent_total{type="puback"}`:                         3,
			`unio_authorizations_total{action="subscribe",outcome="denied"}`: 0,
			`unio_subscriptions{kind="shared"}`:                              1,
		} {
			got, ok := page[name]
			if before, after, found := strings.Cut(name, "*"); found {
				for series, n := range page {
					if strings.HasPrefix(series, before) && strings.HasSuffix(series, after) {
						got, ok = n, true
					}
				}
			}
			if !ok || got != want {
				t.Errorf("%s is %v, want %v", name, got, want)
			}
		}
		for _, name := range []string{"go_goroutines", "process_start_time_seconds"} {
			if page[name] <= 0 {
				t.Errorf("%s is %v", name, page[name])
			}
		}
	})
}
