package integration_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// An outside has what a broker has sent to those who have no right to payloads.
type outside struct {
	t   *testing.T
	url string

	mu  sync.Mutex
	got map[string]string // The key is the path of a request, or a topic.
}

// newOutside starts a web server that takes notifications and spans. At /hook it is the hook of a
// validation, whose answer quotes the payload and is invalid.
func newOutside(t *testing.T) *outside {
	o := &outside{t: t, got: make(map[string]string)}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/hook" {
			fmt.Fprintf(w, `{%q: 1}`, markedPayload)
			return
		}
		body, _ := io.ReadAll(r.Body) // The test waits for a body that is cut short.
		o.add(r.URL.Path, body)
	}))
	t.Cleanup(server.Close)
	o.url = server.URL
	return o
}

func (o *outside) add(place string, data []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.got[place] += string(data) + "\n"
}

func (o *outside) has(place, text string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return strings.Contains(o.got[place], text)
}

// await collects the messages of a subscriber until a place has a text. A problem is announced in
// the second round that finds it, and the rounds are 10 seconds apart.
func (o *outside) await(subscriber *servertest.Client, place, text string) {
	o.t.Helper()
	deadline := time.After(time.Minute)
	poll := time.NewTicker(20 * time.Millisecond)
	defer poll.Stop()
	for !o.has(place, text) {
		select {
		case <-deadline:
			o.t.Fatalf("%s has not got %q", place, text)
		case <-poll.C:
		}
		for _, p := range subscriber.Ping() {
			o.add(string(p.Topic), p.Payload)
		}
	}
}

func (o *outside) expectNoMark() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for place, text := range o.got {
		if at := payloadMark.FindStringIndex(text); at != nil {
			o.t.Errorf("%s has a payload: %q", place, text[max(at[0]-200, 0):at[1]])
		}
	}
}

const configOfAllFeatures = `log_dest topic
flow_allow_hosts 127.0.0.1
delayed_messages true
presence true
otlp_endpoint OUTSIDE
`

const flowsOfAllFeatures = `
[connector.checker]
type = "http"
url = "OUTSIDE/hook"
[validation.hooked]
sql = 'SELECT * FROM "hooked"'
connector = "checker"
on_error = "pass"
[flow.keyed]
sql = 'SELECT payload FROM "feature"'
key = "payload"
silence = "1s"
action = [{topic = "silent"}]
[stream.1]
filters = ["feature"]
[queue.1]
filter = "feature"
`

// TestAMarkedPayloadGoesOnlyWhereItMay puts a marked payload through each feature. It then looks
// for the mark in the routes, metrics, events, notifications, spans and published log lines.
func TestAMarkedPayloadGoesOnlyWhereItMay(t *testing.T) {
	t.Parallel()
	out := newOutside(t)
	fill := strings.NewReplacer("OUTSIDE", out.url).Replace
	d := startMarked(t, fill(configOfAllFeatures), fill(flowsOfAllFeatures))
	subscriber := d.connect("subscriber")
	for _, filter := range []string{"$SYS/#", "$events/problem/#", "$flow/dead/watch"} {
		subscriber.Subscribe(filter, 0)
	}
	phone := []flow.Keys{{"connector": "phone"}}
	d.do("PUT", "/connectors/phone", flow.Keys{"type": "http", "url": out.url + "/phone"}, nil)
	notify := flow.Definition{SQL: "SELECT * FROM '$events/problem/+'", Actions: phone}
	d.do("PUT", "/flows/notify", notify, nil)
	watch := flow.Definition{SQL: "SELECT int(payload) AS n FROM 'feature'", Actions: phone}
	watch.Silence = "1s"
	d.do("PUT", "/flows/watch", watch, nil)

	connect := mqtt.Connect{Version: mqtt.V5, ClientID: "1", Properties: markedProperties(false)}
	connect.Will = &mqtt.Will{
		Topic: "feature", Payload: []byte(markedPayload), Properties: markedProperties(true),
	}
	device := servertest.MustConnect(t, d.Addrs()[0], connect)
	for _, topic := range []string{"feature", "hooked", "$delayed/900/feature"} {
		_ = device.PublishPacket(mqtt.Publish{
			Topic: []byte(topic), Payload: []byte(markedPayload), QoS: 0,
			Properties: markedProperties(true),
		})
	}
	d.awaitProblem("flow", "error", markedPayload)
	d.awaitProblem("flow", "warning", "keys are silent: "+markedPayload)
	d.shows("/validations", "hook_error")

	for _, place := range []string{"/phone", "$events/problem/raised"} {
		out.await(subscriber, place, "action busy is failing")
		out.await(subscriber, place, "the hook of the validation hooked failed")
		out.await(subscriber, place, "messages fail the validation v")
	}
	out.await(subscriber, "/phone", `"state":"silent"`)
	out.await(subscriber, "$SYS/broker/log/E", "The hook of the validation hooked failed")
	out.await(subscriber, "/v1/traces", "hooked")
	out.expectNoMark()
	all, _ := d.describe()
	d.showsNoMarks(all)
	testenv.Until(t, "the history has the error for those who may read it", func() bool {
		return payloadMark.MatchString(fmt.Sprint(d.history("flow")))
	})
}

func markedProperties(ofMessage bool) (p mqtt.Properties) {
	p.AddUser(markedPayload, markedPayload)
	if ofMessage {
		p.SetCorrelationData([]byte(markedPayload))
	}
	return p
}
