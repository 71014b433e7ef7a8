package integration_test

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

const seriesFlows = `
[connector.prom]
type = "prometheus"

[flow.rooms]
sql = "SELECT payload.room AS room, payload.temp AS temp FROM 'rooms/#'"

[[flow.rooms.action]]
connector = "prom"
metric = "room_celsius"
value = "${temp}"
labels = {room = "${room}"}
max_series = 3

[flow.doors]
sql = "SELECT payload FROM 'doors/#'"

[[flow.doors.action]]
connector = "prom"
metric = "door_openings_total"
kind = "counter"
value = "${payload}"
stale_after = "2s"
`

// page returns a page for Prometheus, as an operator of the broker gets it.
func (d *desk) page(path string) string {
	d.t.Helper()
	c, r := d.begin("", "GET", path)
	defer c.Close()
	response := d.response(r)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		d.t.Fatalf("%s: %s %s, %v", path, response.Status, text, err)
	}
	return string(text)
}

// awaitPage waits until a page for Prometheus has some lines, and returns it.
func (d *desk) awaitPage(path string, lines ...string) (page string) {
	d.t.Helper()
	testenv.Eventually(d.t, func() error {
		page = d.page(path)
		for _, line := range lines {
			if !strings.Contains(page, "\n"+line+"\n") {
				return fmt.Errorf("%s lacks %s:\n%s", path, line, page)
			}
		}
		return nil
	})
	return page
}

func TestTopicCountersCountEachMatchingFilter(t *testing.T) {
	t.Parallel()
	d := flowTenants(t, "", "topic_metrics rooms/+", "topic_metrics #", "topic_metrics never")
	c := d.outsider("c")
	c.Publish("rooms/1", "12345", 1)
	c.Publish("rooms/1/x", "1", 1)
	page := d.awaitPage("/metrics",
		`unio_topic_messages_total{filter="rooms/+"} 1`, `unio_topic_bytes_total{filter="#"} 6`,
		`unio_topic_messages_total{filter="#"} 2`, `unio_topic_messages_total{filter="never"} 0`)
	if n := strings.Count(page, "\nunio_topic_last_timestamp_seconds{"); n != 2 {
		t.Errorf("%d filters have a time", n)
	}
}

func TestValuesBecomeSeriesAndBadOnesDeadLetters(t *testing.T) {
	t.Parallel()
	d := flowTenants(t, seriesFlows)
	c := d.outsider("c")
	for _, payload := range []string{
		`{"room": "a", "temp": 20}`, `{"room": "b", "temp": true}`, `{"room": "a", "temp": "warm"}`,
		`{"room": "c\"\n\\} 1", "temp": "-1.5e1"}`, `{"room": "a"}`,
	} {
		c.Publish("rooms/1", payload, 1)
	}
	d.awaitPage("/metrics/flows", `room_celsius{room="c\"\n\\} 1"} -15`)
	c.Publish("rooms/1", `{"room": "one too many", "temp": 1}`, 1)
	c.Publish("rooms/1", `{"room": "a", "temp": 21.5}`, 1)
	d.awaitPage("/metrics/flows", `room_celsius{room="a"} 21.5`, `room_celsius{room="b"} 1`)
	d.awaitPage("/metrics", `unio_flow_dead_letters{flow="rooms"} 3`)
}

func TestACounterAddsAndEndsWhenItIsStale(t *testing.T) {
	t.Parallel()
	d := flowTenants(t, seriesFlows)
	c := d.outsider("c")
	c.Publish("doors/1", "-1", 1)
	d.awaitPage("/metrics", `unio_flow_dead_letters{flow="doors"} 1`)
	// On a slow machine the series may end between two steps, or pass the sum between two looks.
	// It then gets nothing more, so that it ends and begins again.
	isBeyond := regexp.MustCompile(`\ndoor_openings_total [1-9]`)
	testenv.Eventually(t, func() error {
		page := d.page("/metrics/flows")
		if strings.Contains(page, "\ndoor_openings_total 0.75\n") {
			return nil
		}
		if !isBeyond.MatchString(page) {
			c.Publish("doors/1", "0.25", 1)
		}
		return fmt.Errorf("the page is %s", page)
	})
	testenv.Eventually(t, func() error {
		if page := d.page("/metrics/flows"); strings.Contains(page, "door_openings_total") {
			return fmt.Errorf("the page is %s", page)
		}
		return nil
	})
}

func TestATenantGetsOnlyItsOwnSeries(t *testing.T) {
	t.Parallel()
	d := flowTenants(t, seriesFlows)
	gauge := func(more flow.Keys) flow.Keys {
		keys := flow.Keys{"connector": "prom", "metric": "room_celsius", "value": "${payload}"}
		maps.Copy(keys, more)
		return keys
	}
	for tenant, value := range map[string]string{"acme": "1", "zebra": "2"} {
		d.do("PUT", "/connectors/prom", flow.Keys{"type": "prometheus"}, nil, "tenant", tenant)
		d.flowOf(tenant, "f", "SELECT * FROM 't'", gauge(nil))
		d.enter("c", "ann@"+tenant).Publish("t", value, 1)
		d.awaitPage("/metrics/flows?tenant="+tenant, "room_celsius "+value)
	}
	d.asks("GET", "/metrics/flows", "", http.StatusOK, "\nroom_celsius 1\n")
	d.asks("GET", "/metrics/flows?tenant=other", "", http.StatusNotFound)
	if page := d.page("/metrics/flows"); strings.Contains(page, "room_celsius") {
		t.Errorf("the broker's own page has %s", page)
	}
	d.flowOf("acme", "f", "SELECT * FROM 't', 'u'", gauge(nil))
	d.asks("GET", "/metrics/flows", "", http.StatusOK, "\nroom_celsius 1\n")
	for want, keys := range map[string]flow.Keys{
		"but a gauge with the labels {} in the flow f": {"labels": flow.Keys{"a": "b"}},
		"max_series: expected at most 10000":           {"max_series": 10_001},
		"does not begin with unio_":                    {"metric": "unio_up"},
		"metric: expected a name":                      {"metric": "a b"},
		"labels: expected names":                       {"labels": flow.Keys{"__name__": "x"}},
	} {
		body, _ := json.Marshal(
			flow.Definition{SQL: "SELECT * FROM 't'", Actions: []flow.Keys{gauge(keys)}})
		d.asks("PUT", "/flows/g", string(body), http.StatusUnprocessableEntity, want)
	}
}
