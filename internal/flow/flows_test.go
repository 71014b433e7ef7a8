package flow_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/testkit/brokertest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// site is a broker with flows.
type site struct {
	t      testing.TB
	dir    string
	broker *broker.Broker
	flows  *flow.Flows
	store  *disk.Store
}

type allowAll struct{}

func (allowAll) Authorize(broker.Access) bool { return true }

// begin starts a broker that the test ends. A test that starts several uses the same folder.
func begin(t testing.TB, dir, file string) *site {
	t.Helper()
	return beginWith(t, dir, file, func(s *disk.Store) store.Store { return s })
}

// beginWith is like begin, and gives the broker what wrap makes of the store.
func beginWith(t testing.TB, dir, file string, wrap func(*disk.Store) store.Store) *site {
	t.Helper()
	return beginSite(t, dir, file, wrap, allowAll{})
}

// beginWithRules is like begin without a file, and has rules for the users of flows.
func beginWithRules(t testing.TB, dir string, rules broker.Authorizer) *site {
	t.Helper()
	return beginSite(t, dir, "", func(s *disk.Store) store.Store { return s }, rules)
}

func beginSite(
	t testing.TB, dir, file string, wrap func(*disk.Store) store.Store, rules broker.Authorizer,
) *site {
	t.Helper()
	s := &site{t: t, dir: dir, broker: broker.Make()}
	var err error
	if s.store, err = disk.Open(filepath.Join(dir, "db"), disk.Options{}); err != nil {
		t.Fatal(err)
	}
	s.flows = flow.New(flow.Options{
		Log: slog.New(slog.DiscardHandler), Broker: s.broker, Changed: func() {},
		Client:     func(string, string) (*broker.Client, string) { return nil, "" },
		Authorizer: rules,
		Alone:      func(f func() error) error { return f() },
	})
	s.load(file)
	o := broker.Options{Store: wrap(s.store)}
	s.flows.AddHooks(&o)
	err = s.broker.Start(o)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.flows.Start(); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *site) end() {
	s.t.Helper()
	err := errors.Join(s.flows.Close(context.Background()), s.broker.Shutdown(context.Background()))
	if err != nil {
		s.t.Error(err)
	}
}

// listen has the broker accept clients until it ends.
func (s *site) listen() net.Addr {
	s.t.Helper()
	l := testenv.Listen(s.t)
	brokertest.Serve(s.t, s.broker, l)
	return l.Addr()
}

// load uses a file with flows, as a reload does.
func (s *site) load(text string) {
	s.t.Helper()
	name := filepath.Join(s.dir, "flows.toml")
	servertest.Write(s.t, name, text)
	p, err := s.flows.Prepare(&config.Config{
		FlowFile: name, FlowKeyFile: filepath.Join(s.dir, "key"),
		FlowAllowHosts: []string{"127.0.0.1"},
	})
	if err != nil {
		s.t.Fatal(err)
	}
	p.Use()
}

func (s *site) publish(topic, payload string) {
	err := s.broker.Publish(&store.Message{Topic: topic, Payload: []byte(payload), QoS: 1})
	if err != nil {
		s.t.Fatal(err)
	}
}

// until waits until the first action, and the number of its flow's dead letters, are as wanted.
func (s *site) until(so func(a flow.ActionStatus, dead int) bool) {
	s.t.Helper()
	testenv.Eventually(s.t, func() error {
		if f := s.flows.List()[0]; !so(f.Actions[0], f.Letters) {
			return fmt.Errorf("the flow is %+v", f)
		}
		return nil
	})
}

// web is a web server that tells what it has got, and refuses what the test wants.
type web struct {
	*httptest.Server
	got chan string
}

// serve starts a server that answers each request with the status that answer returns.
func serve(t *testing.T, answer func(body string) int) web {
	s := web{got: make(chan string, 1000)}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return // the broker has ended
		}
		status := answer(string(body))
		if status < 300 {
			s.got <- string(body)
		}
		w.WriteHeader(status)
	}))
	t.Cleanup(s.Close)
	return s
}

func expect(t *testing.T, got <-chan string, want ...string) {
	t.Helper()
	for _, w := range want {
		if g := testenv.Receive(t, got); g != w {
			t.Fatalf("got %s, want %s", g, w)
		}
	}
}

const toServer = `
[connector.web]
type = "http"
url = "%s"

[flow.hot]
sql = 'SELECT payload.n AS n FROM "a/#" WHERE n > 0'

[[flow.hot.action]]
connector = "web"
`

func TestAMessageWaitsUntilTheTargetTakesIt(t *testing.T) {
	t.Parallel()
	failures := 3
	to := serve(t, func(string) int {
		if failures > 0 { // one worker after the other, because no message has a client id
			failures--
			return http.StatusServiceUnavailable
		}
		return http.StatusOK
	})
	s := begin(t, t.TempDir(), fmt.Sprintf(toServer, to.URL))
	defer s.end()
	for i := range 4 {
		s.publish("a/b", fmt.Sprintf(`{"n":%d}`, i))
	}
	expect(t, to.got, `{"n":1}`, `{"n":2}`, `{"n":3}`)
	s.until(func(a flow.ActionStatus, _ int) bool {
		return a.State == flow.Running && a.Retries == 3 && a.Matched == 4 && a.Passed == 3
	})
}

// The broker ends while the target does not answer. The next one sends what was left.
func TestMessagesSurviveTheBroker(t *testing.T) {
	t.Parallel()
	down := true
	to := serve(t, func(string) int {
		if down {
			return http.StatusBadGateway
		}
		return http.StatusOK
	})
	dir, file := t.TempDir(), fmt.Sprintf(toServer, to.URL)
	s := begin(t, dir, file)
	for i := range 5 {
		s.publish("a/b", fmt.Sprintf(`{"n":%d}`, i+1))
	}
	s.end()
	down = false
	s = begin(t, dir, file)
	defer s.end()
	expect(t, to.got, `{"n":1}`, `{"n":2}`, `{"n":3}`, `{"n":4}`, `{"n":5}`)
}

func TestAMessageThatTheTargetRefusesIsADeadLetter(t *testing.T) {
	t.Parallel()
	bad := true
	to := serve(t, func(body string) int {
		if bad && strings.Contains(body, "2") {
			return http.StatusUnprocessableEntity
		}
		return http.StatusOK
	})
	s := begin(t, t.TempDir(), fmt.Sprintf(toServer, to.URL))
	defer s.end()
	for i := range 3 {
		s.publish("a/b", fmt.Sprintf(`{"n":%d}`, i+1))
	}
	expect(t, to.got, `{"n":1}`, `{"n":3}`)
	s.until(func(_ flow.ActionStatus, dead int) bool { return dead == 1 })
	all, _, err := s.flows.Letters("hot", 0, 10)
	if err != nil || len(all) != 1 || all[0].Topic != "a/b" ||
		string(all[0].Payload) != `{"n":2}` ||
		!strings.Contains(all[0].Failures[0].Message, "422") {
		t.Fatalf("%+v, %v", all, err)
	}
	bad = false
	if n, err := s.flows.Retry(t.Context(), "hot"); n != 1 || err != nil {
		t.Errorf("%d letters, %v", n, err)
	}
	expect(t, to.got, `{"n":2}`)
	if all, _, err := s.flows.Letters("hot", 0, 10); len(all) != 0 || err != nil {
		t.Errorf("%+v, %v", all, err)
	}
}

// The server takes several lines at once, or none of them.
func TestOneBadMessageDoesNotHoldTheOthers(t *testing.T) {
	t.Parallel()
	open := make(chan struct{})
	to := serve(t, func(body string) int {
		<-open
		if strings.Contains(body, "=7") {
			return http.StatusBadRequest
		}
		return http.StatusNoContent
	})
	s := begin(t, t.TempDir(), fmt.Sprintf(`
[connector.db]
type = "http"
format = "influxdb"
url = "%s/write?db=x"

[flow.all]
sql = 'SELECT payload.n AS n FROM "a"'

[[flow.all.action]]
connector = "db"
body = "x n=${n}"
`, to.URL))
	defer s.end()
	for i := range 20 {
		s.publish("a", fmt.Sprintf(`{"n":%d}`, i))
	}
	close(open)
	var lines []string
	for len(lines) < 19 {
		lines = append(lines, strings.Split(testenv.Receive(t, to.got), "\n")...)
	}
	for i, line := range lines {
		lines[i] = line[:strings.LastIndexByte(line, ' ')] // without the time
	}
	if slices.Contains(lines, "x n=7") || lines[0] != "x n=0" || lines[18] != "x n=19" {
		t.Errorf("%q", lines)
	}
}

func TestAResultIsPublished(t *testing.T) {
	t.Parallel()
	s := begin(t, t.TempDir(), `
[flow.up]
sql = 'SELECT upper(payload) AS text FROM "a/#"'

[[flow.up.action]]
topic = "b/${text}"
payload = "${text}!"
`)
	defer s.end()
	tap, err := s.broker.Consume(t.Context(), broker.MailboxOptions{
		ID: "test", Filters: []store.Subscription{{Filter: "b/#", Options: 2}},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer tap.Close(true)
	s.publish("a", "x")
	<-tap.Ready()
	all := tap.Next(make([]store.Delivery, 0, 10))
	for len(all) == 0 {
		<-tap.Ready()
		all = tap.Next(make([]store.Delivery, 0, 10))
	}
	m := all[0].Message
	if m.Topic != "b/X" || string(m.Payload) != "X!" || m.QoS != 1 || m.Hops != 1 {
		t.Errorf("%+v", m)
	}
}

// The address is known to WHERE, and to SELECT after a restart.
func TestAFlowKnowsTheAddressOfThePublisher(t *testing.T) {
	t.Parallel()
	var up atomic.Bool
	to := serve(t, func(string) int {
		if !up.Load() {
			return http.StatusBadGateway
		}
		return http.StatusOK
	})
	dir, file := t.TempDir(), fmt.Sprintf(`
[connector.web]
type = "http"
url = "%s"

[flow.from]
sql = "SELECT peerhost FROM 'a' WHERE peerhost = '127.0.0.1'"
action = [{connector = "web"}]
`, to.URL)
	s := begin(t, dir, file)
	conn, _ := servertest.Connect(t, s.listen(), mqtt.Connect{Version: mqtt.V5, ClientID: "c"})
	conn.Send(&mqtt.Publish{Topic: []byte("a"), QoS: 1, PacketID: 1})
	conn.Receive()
	s.end()
	up.Store(true)
	s = begin(t, dir, file)
	defer s.end()
	expect(t, to.got, `{"peerhost":"127.0.0.1"}`)
}

func TestAnotherFileReplacesTheFlows(t *testing.T) {
	t.Parallel()
	to := serve(t, func(string) int { return http.StatusOK })
	file := fmt.Sprintf(toServer, to.URL)
	s := begin(t, t.TempDir(), file)
	defer s.end()
	s.publish("a", `{"n":1}`)
	expect(t, to.got, `{"n":1}`)
	s.load(strings.ReplaceAll(file, "n > 0", "n > 5"))
	s.publish("a", `{"n":2}`)
	s.publish("a", `{"n":6}`)
	expect(t, to.got, `{"n":6}`)
	s.load("")
	s.publish("a", `{"n":7}`)
	if all := s.flows.List(); len(all) != 0 {
		t.Errorf("%+v", all)
	}
	for session := range s.broker.Sessions() {
		t.Errorf("there is still a session %+v", session)
	}
}
