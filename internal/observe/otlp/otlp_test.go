package otlp_test

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	collector "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	common "go.opentelemetry.io/proto/slim/otlp/common/v1"
	trace "go.opentelemetry.io/proto/slim/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/observe/otlp"
	"github.com/uniomq/unio/internal/testkit/brokertest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// fakeCollector accepts spans as an OpenTelemetry collector does.
type fakeCollector struct {
	*httptest.Server
	mu       sync.Mutex
	spans    []*trace.Span
	resource []*common.KeyValue
	header   http.Header
	answers  []int // status codes of the first answers, before 200
}

func collect(t *testing.T) *fakeCollector {
	t.Helper()
	c := new(fakeCollector)
	c.Server = httptest.NewServer(c)
	t.Cleanup(c.Close)
	return c
}

func (c *fakeCollector) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	body, err := io.ReadAll(r.Body)
	var request collector.ExportTraceServiceRequest
	if err := errors.Join(err, proto.Unmarshal(body, &request)); err != nil ||
		r.URL.Path != "/v1/traces" || r.Header.Get("Content-Type") != "application/x-protobuf" {
		http.Error(w, fmt.Sprint(r.URL, err), http.StatusBadRequest)
		return
	}
	if len(c.answers) > 0 {
		status := c.answers[0]
		c.answers = c.answers[1:]
		http.Error(w, "", status)
		return
	}
	c.header = r.Header
	for _, r := range request.ResourceSpans {
		c.resource = r.Resource.Attributes
		for _, s := range r.ScopeSpans {
			c.spans = append(c.spans, s.Spans...)
		}
	}
	answer, err := proto.Marshal(&collector.ExportTraceServiceResponse{})
	if err == nil {
		_, _ = w.Write(answer)
	}
}

// attributes returns attributes as text.
func attributes(all []*common.KeyValue) string {
	var s []string
	for _, a := range all {
		value := a.Value.GetStringValue()
		if value == "" {
			value = fmt.Sprint(a.Value.GetIntValue())
		}
		s = append(s, a.Key+"="+value)
	}
	slices.Sort(s)
	return strings.Join(s, " ")
}

// use puts a configuration in force.
func use(t *testing.T, s *otlp.Spans, lines ...string) {
	t.Helper()
	p, err := s.Prepare(servertest.Configure(t, lines...))
	if err != nil {
		t.Fatal(err)
	}
	p.Use()
}

// serve starts a broker that sends spans. end ends both, and with that all spans are sent.
func serve(t *testing.T, lines ...string) (at net.Addr, end func()) {
	t.Helper()
	s := otlp.New(slog.New(slog.DiscardHandler), version)
	use(t, s, lines...)
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	l := testenv.Listen(t)
	b := brokertest.Start(t, broker.Options{Follower: s.Follower()}, l)
	return l.Addr(), func() {
		ctx := context.WithoutCancel(t.Context())
		if err := errors.Join(b.Shutdown(ctx), s.Close(ctx)); err != nil {
			t.Error(err)
		}
	}
}

func connect(
	t *testing.T, at net.Addr, v mqtt.Version, id string, expiry uint32,
) *servertest.Client {
	t.Helper()
	p := mqtt.Connect{Version: v, ClientID: id, KeepAlive: 60, CleanStart: true}
	if v == mqtt.V5 && expiry > 0 {
		p.Properties.SetSessionExpiry(expiry)
	}
	return servertest.MustConnect(t, at, p)
}

const (
	traceID = "0af7651916cd43dd8448eb211c80319c"
	sampled = "00-" + traceID + "-b7ad6b7169203331-01"
	ignored = "00-" + traceID + "-b7ad6b7169203331-00"
)

func TestAMessageHasASpanForEachStepWithinTheTraceOfItsPublisher(t *testing.T) {
	t.Parallel()
	c := collect(t)
	at, end := serve(t, "otlp_endpoint "+c.URL, "otlp_sample_ratio 0")
	publisher := connect(t, at, mqtt.V5, "p", 0)
	new5, old := connect(t, at, mqtt.V5, "new", 0), connect(t, at, mqtt.V311, "old", 0)
	stored := connect(t, at, mqtt.V5, "stored", 100)
	new5.Subscribe("t", 0)
	old.Subscribe("t", 0)
	stored.Subscribe("t", 1)

	m := mqtt.Publish{Topic: []byte("t"), QoS: 1, PacketID: 1, Payload: []byte("x")}
	publisher.Send(&m) // belongs to no trace
	m.Properties.AddUser("traceparent", ignored)
	publisher.Send(&m) // its publisher does not want spans
	m.Properties.Reset()
	m.Properties.AddUser("first", "1")
	m.Properties.AddUser("traceparent", sampled)
	m.Properties.AddUser("tracestate", "vendor=1")
	publisher.Send(&m)
	var given string
	for _, conn := range []*servertest.Client{new5, stored} {
		var got *mqtt.Publish
		for range 3 {
			got = conn.Receive().(*mqtt.Publish)
		}
		user := got.Properties.User
		if len(user) != 3 || string(user[0].Name) != "first" ||
			string(user[2].Value) != "vendor=1" || given != "" && string(user[1].Value) != given {
			t.Fatalf("got %q", user)
		}
		given = string(user[1].Value)
	}
	for range 3 {
		old.Receive()
		publisher.Receive()
	}
	end()

	id := given[36:52]
	names := map[string]int{}
	for _, s := range c.spans {
		names[s.Name]++
		parent, want := hex.EncodeToString(s.ParentSpanId), id
		if s.Name == "PUBLISH" {
			want = sampled[36:52]
			if got := hex.EncodeToString(s.SpanId); got != id || given[:36] != sampled[:36] ||
				given[52:] != "-01" {
				t.Errorf("subscribers got %s, and the span is %s", given, got)
			}
			if got := attributes(s.Attributes); got != "messaging.client.id=p "+
				"messaging.destination.name=t messaging.message.body.size=1 messaging.system=mqtt "+
				"mqtt.qos=1" {
				t.Error(got)
			}
		}
		if parent != want || hex.EncodeToString(s.TraceId) != traceID ||
			s.TraceState != "vendor=1" || s.EndTimeUnixNano < s.StartTimeUnixNano {
			t.Errorf("%v is not within %s", s, want)
		}
	}
	if fmt.Sprint(names) != "map[PUBLISH:1 deliver:3 route:1 store:1]" {
		t.Errorf("spans: %v", names)
	}
	const service = "service.name=unio service.version=1.2.3"
	if got := attributes(c.resource); !strings.Contains(got, service) {
		t.Errorf("resource: %s", got)
	}
}

func TestWithoutATraceTheRatioDecides(t *testing.T) {
	t.Parallel()
	c := collect(t)
	token := t.TempDir() + "/header"
	servertest.Write(t, token, "Authorization: Bearer abc\nX-Tenant: 7\n")
	at, end := serve(t, "otlp_endpoint "+c.URL+"/", "otlp_header_file "+token)
	old, new5 := connect(t, at, mqtt.V311, "old", 0), connect(t, at, mqtt.V5, "new", 0)
	new5.Subscribe("t", 0)
	m := mqtt.Publish{Topic: []byte("$a")}
	old.Send(&m)
	m.Topic = []byte("t")
	old.Send(&m)
	got := new5.Receive().(*mqtt.Publish)
	if user := got.Properties.User; len(user) != 1 || string(user[0].Name) != "traceparent" {
		t.Errorf("got %q", user)
	}
	// neither an id nor a clean session
	conn, _ := servertest.Connect(t, at, mqtt.Connect{Version: mqtt.V311})
	conn.Close()
	end()
	var names []string
	for _, s := range c.spans {
		names = append(names, s.Name)
		if id := attributes(s.Attributes); s.Name == "CONNECT" &&
			strings.Contains(id, "messaging.client.id=0") != (s.Status != nil) {
			t.Errorf("%s: %v", id, s.Status)
		}
	}
	slices.Sort(names)
	if got := fmt.Sprint(names); got != "[CONNECT CONNECT CONNECT PUBLISH deliver route]" {
		t.Error(got)
	}
	if c.header.Get("Authorization") != "Bearer abc" || c.header.Get("X-Tenant") != "7" {
		t.Errorf("headers: %v", c.header)
	}
}

func TestSpansThatFindNoRoomAreCounted(t *testing.T) {
	t.Parallel()
	c := collect(t)
	c.mu.Lock() // the collector does not answer
	log := &testenv.Buffer{}
	s := otlp.New(slog.New(slog.NewTextHandler(log, nil)), version)
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	if s.Follower() != nil {
		t.Error("there is a follower without an endpoint")
	}
	use(t, s, "otlp_endpoint "+c.URL)
	const n = 10_000
	for range n {
		s.Follower().Connect(&broker.Client{ID: "c"}, new(mqtt.Connect))(nil)
	}
	if _, lost := s.Counts(); lost < n/2 || lost > n-4096 {
		t.Errorf("%d spans are lost", lost)
	}
	c.answers = []int{http.StatusBadRequest, http.StatusServiceUnavailable}
	c.mu.Unlock()
	testenv.Until(t, "the queue is empty", func() bool { // Close would cancel a slow request
		sent, lost := s.Counts()
		return sent+lost >= n
	})
	if err := s.Close(t.Context()); err != nil {
		t.Error(err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	sent, lost := s.Counts()
	if sent+lost != n || sent != int64(len(c.spans)) || sent == 0 {
		t.Errorf("%d spans are sent, %d lost, and %d have arrived", sent, lost, len(c.spans))
	}
	for _, want := range []string{
		"OpenTelemetry spans are being lost", "400 Bad Request", "sent again",
	} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %q:\n%s", want, log)
		}
	}
}

func TestWrongHeadersAreAMistake(t *testing.T) {
	t.Parallel()
	file := t.TempDir() + "/header"
	cfg := servertest.Configure(t, "otlp_endpoint http://localhost", "otlp_header_file "+file)
	s := otlp.New(slog.New(slog.DiscardHandler), version)
	for _, text := range []string{"", "secret\n"} {
		_, err := s.Prepare(cfg)
		if e, ok := errors.AsType[config.Errors](err); !ok || e[0].Option != "otlp_header_file" ||
			strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v", text, err)
		}
		servertest.Write(t, file, "secret\n")
	}
}

func version() string { return "1.2.3" }
