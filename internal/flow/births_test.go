package flow_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/lang/schema"
	"github.com/uniomq/unio/internal/lib/value"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// sparkplug publishes one metric.
func (s *site) sparkplug(kind, metric string, qos byte) {
	s.t.Helper()
	v, _ := value.Parse(`{"metrics": [` + metric + `]}`)
	data, err := schema.Sparkplug().Encode(nil, v, "")
	if err == nil {
		err = s.broker.Publish(&store.Message{
			Topic: "spBv1.0/g/" + kind + "/n", Payload: data, QoS: qos,
		})
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

func TestDataHasTheNamesOfTheBirthBeforeIt(t *testing.T) {
	t.Parallel()
	var up atomic.Bool
	taken := make(chan string, 10)
	w := serve(t, func(body string) int {
		if !up.Load() {
			return http.StatusServiceUnavailable
		}
		taken <- body
		return http.StatusOK
	})
	file := fmt.Sprintf(`
		connector.web = {type = "http", url = %q}
		[flow.f]
		sql = """FOREACH spb_decode(payload).metrics AS m DO m.name AS n, m.int_value AS v
			FROM 'spBv1.0/+/NDATA/#'"""
		action = [{connector = "web", body = "${n}=${v}", store_qos0 = true}]`, w.URL)
	expect := func(all ...string) {
		t.Helper()
		for _, want := range all {
			if got := testenv.Receive(t, taken); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	}
	dir := t.TempDir()
	s := begin(t, dir, file)
	s.sparkplug("NDATA", `{"alias": 1, "int_value": 0}`, 0)
	for i, name := range []string{"a", "b"} {
		s.sparkplug("NBIRTH", `{"alias": 1, "datatype": 3, "name": "`+name+`"}`, 0)
		s.sparkplug("NDATA", fmt.Sprintf(`{"alias": 1, "int_value": %d}`, -1-i), 0)
	}
	s.until(func(_ flow.ActionStatus, dead int) bool { return dead == 1 })
	if why := s.reasons(); !strings.Contains(why, "the alias 1 has no name") {
		t.Error(why)
	}
	s.end()

	up.Store(true)
	s = begin(t, dir, file)
	defer s.end()
	expect("a=-1", "b=-2")
	s.load(file + "\n# changed")
	s.sparkplug("NDATA", `{"alias": 1, "int_value": -3}`, 1)
	expect("b=-3")

	// without the flow, births are missed
	s.load("")
	s.load(file)
	s.sparkplug("NDATA", `{"alias": 1, "int_value": -4}`, 1)
	s.until(func(_ flow.ActionStatus, dead int) bool { return dead == 1 })
}

type withAttributes struct{ broker.Authenticator }

func (withAttributes) Authenticate(_ context.Context, c *broker.Client, _ []byte) error {
	c.Attributes = map[string][]string{"site": {"north"}}
	return nil
}

func TestEventsSayWhoHasSentAndSinceWhen(t *testing.T) {
	t.Parallel()
	w := serve(t, func(string) int { return http.StatusOK })
	s := begin(t, t.TempDir(), fmt.Sprintf(`
		connector.web = {type = "http", url = %q}
		[flow.f]
		sql = """SELECT event, connected_at, from_clientid, client_attrs.site AS site
			FROM '$events/#' WHERE clientid = 'to'"""
		action = [{connector = "web"}]`, w.URL))
	defer s.end()
	o := broker.Options{Store: s.store, Authenticator: withAttributes{}}
	s.flows.AddHooks(&o)
	s.broker.Reconfigure(o)
	addr := s.listen()
	to, _ := servertest.Connect(t, addr, mqtt.Connect{Version: mqtt.V5, ClientID: "to"})
	from, _ := servertest.Connect(t, addr, mqtt.Connect{Version: mqtt.V5, ClientID: "from"})
	to.Subscribe("t", 1)
	from.Publish("t", "x", 1)
	to.Acknowledge(to.Message())
	to.Send(&mqtt.Disconnect{})
	times := make(map[int64]bool)
	for range 6 {
		var e struct {
			Event, Site string
			At          int64  `json:"connected_at"`
			From        string `json:"from_clientid"`
		}
		text := testenv.Receive(t, w.got)
		err := json.Unmarshal([]byte(text), &e)
		if times[e.At] = true; err != nil || len(times) > 1 || e.At == 0 || e.Site != "north" ||
			strings.HasPrefix(e.Event, "message.") != (e.From == "from") {
			t.Errorf("%s, %v", text, err)
		}
	}
}

func TestMessagesKeepTheAttributesOfTheirPublisher(t *testing.T) {
	t.Parallel()
	var status atomic.Int64
	status.Store(http.StatusServiceUnavailable)
	taken := make(chan string, 10)
	w := serve(t, func(body string) int {
		now := int(status.Load())
		if now == http.StatusOK {
			taken <- body
		}
		return now
	})
	file := fmt.Sprintf(`
		connector.web = {type = "http", url = %q}
		[flow.f]
		sql = "SELECT client_attrs FROM 't' WHERE client_attrs.site = 'north'"
		action = [{connector = "web"}]`, w.URL)
	dir := t.TempDir()
	s := begin(t, dir, file)
	o := broker.Options{Store: s.store, Authenticator: withAttributes{}}
	s.flows.AddHooks(&o)
	s.broker.Reconfigure(o)
	c, _ := servertest.Connect(t, s.listen(), mqtt.Connect{Version: mqtt.V5, ClientID: "c"})
	c.Publish("t", "x", 1)
	s.end()

	status.Store(http.StatusBadRequest)
	s = begin(t, dir, file)
	defer s.end()
	s.until(func(_ flow.ActionStatus, dead int) bool { return dead == 1 })
	status.Store(http.StatusOK)
	if _, err := s.flows.Retry(t.Context(), "f"); err != nil {
		t.Fatal(err)
	}
	if got := testenv.Receive(t, taken); got != `{"client_attrs":{"site":"north"}}` {
		t.Error(got)
	}
}

func TestAnUndeliveredMessageNamesItsPublisher(t *testing.T) {
	t.Parallel()
	w := serve(t, func(string) int { return http.StatusOK })
	s := begin(t, t.TempDir(), fmt.Sprintf(`
		connector.web = {type = "http", url = %q}
		[flow.f]
		sql = "SELECT clientid, from_clientid FROM '$events/message/delivery_dropped'"
		action = [{connector = "web"}]`, w.URL))
	defer s.end()
	o := broker.Options{Store: s.store}
	s.flows.AddHooks(&o)
	s.broker.Reconfigure(o)
	addr, small := s.listen(), mqtt.Connect{Version: mqtt.V5, ClientID: "to"}
	small.Properties.SetMaximumPacketSize(100)
	to, _ := servertest.Connect(t, addr, small)
	from, _ := servertest.Connect(t, addr, mqtt.Connect{Version: mqtt.V5, ClientID: "from"})
	to.Subscribe("t", 1)
	from.Publish("t", strings.Repeat("x", 100), 1)
	if got := testenv.Receive(t, w.got); got != `{"clientid":"to","from_clientid":"from"}` {
		t.Error(got)
	}
}

func TestQoSAndRetainMayBeTemplates(t *testing.T) {
	t.Parallel()
	s := begin(t, t.TempDir(), `
		[flow.f]
		sql = 'SELECT payload.* FROM "in"'
		action = [{topic = "out", qos = "${q}", retain = "${r}"}]`)
	defer s.end()
	c, _ := servertest.Connect(t, s.listen(), mqtt.Connect{Version: mqtt.V5, ClientID: "c"})
	c.Subscribe("out", 1|1<<3) // Retain As Published
	for payload, set := range map[string]bool{`{"q": 1, "r": true}`: true, `{}`: false} {
		s.publish("in", payload)
		if m := c.Message(); m.Retain != set || (m.QoS == 1) != set {
			t.Errorf("%s: %+v", payload, m)
		}
	}
	s.publish("in", `{"q": 3}`)
	s.until(func(_ flow.ActionStatus, dead int) bool { return dead == 1 })
}
