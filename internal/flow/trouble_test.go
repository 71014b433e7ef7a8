package flow_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

func ok(string) int   { return http.StatusOK }
func away(string) int { return http.StatusBadGateway }

// toWeb returns a file with one flow, whose action has some more keys.
func toWeb(to web, sql string, keys ...string) string {
	return fmt.Sprintf("[connector.web]\ntype = 'http'\nurl = %q\n[flow.f]\nsql = %q\n"+
		"[[flow.f.action]]\nconnector = 'web'\n%s", to.URL, sql, strings.Join(keys, "\n"))
}

// The mailbox is closed during a reload or a failover. More waits in it than for a client.
func TestAClosedMailboxDropsNothing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := toWeb(serve(t, away), `SELECT * FROM "a"`, "store_qos0 = true")
	s := begin(t, dir, file)
	err := s.flows.Close(t.Context())
	for i := range 1500 {
		err = errors.Join(err, s.broker.Publish(&store.Message{Topic: "a", QoS: byte(i % 2)}))
	}
	if err = errors.Join(err, s.broker.Shutdown(t.Context())); err != nil {
		t.Fatal(err)
	}
	s = begin(t, dir, file)
	defer s.end()
	s.until(func(a flow.ActionStatus, _ int) bool { return a.Queue == 1500 && a.Lag > 0 })
}

func TestEachResultComesOnceWithAnIDOfItsOwn(t *testing.T) {
	t.Parallel()
	to := serve(t, ok)
	file := toWeb(to, `FOREACH payload.a DO id, item FROM "a/#", "+/b"`,
		"body = '${item} ${id}'", "workers = 1")
	s := begin(t, t.TempDir(), file)
	defer s.end()
	ids := make(map[string]bool)
	for range 2 {
		s.publish("a/b", `{"a":[1,2]}`)
		s.publish("a", `{"a":[3]}`)
		for _, want := range []string{"1", "2", "3"} {
			item, id, _ := strings.Cut(<-to.got, " ")
			if item != want || ids[id] {
				t.Fatalf("got %s with the id %s, want %s with a new one", item, id, want)
			}
			ids[id] = true
		}
		s.load("")
		s.load(file)
	}
}

func TestBadInputGoesToTheErrorAction(t *testing.T) {
	t.Parallel()
	to := serve(t, ok)
	s := begin(t, t.TempDir(), toWeb(to, `SELECT sqrt(payload.n) AS r FROM "a" WHERE 1 / payload.n != 0`,
		"[flow.f.error_action]", "connector = 'web'"))
	defer s.end()
	for payload, want := range map[string]string{
		`{"n":0}`: "division by zero", `{"n":-1}`: "sqrt", `{}`: "expected numbers",
		strings.Repeat("[", 1000): "too deeply", strings.Repeat(" ", 1<<20) + "{}": "1 MiB",
	} {
		s.publish("a", payload)
		if _, got, _ := strings.Cut(<-to.got, "errorMessage"); !strings.Contains(got, want) {
			t.Errorf("%.10s: got %s, want %s", payload, got, want)
		}
	}
	s.until(func(a flow.ActionStatus, dead int) bool {
		return a.Failed["statement"] == 5 && dead == 0
	})
}

func TestALoopIsRefusedOrEnds(t *testing.T) {
	t.Parallel()
	const loop = "[flow.f]\nsql = 'SELECT qos FROM \"a/+\" %s'\n[[flow.f.action]]\ntopic = 'a/${qos}'"
	_, err := flowfile.Parse("f", fmt.Appendf(nil, loop, ""), flow.Kinds)
	if err == nil || !strings.Contains(err.Error(), "f:1: the flow's results loop back") {
		t.Error(err)
	}
	s := begin(t, t.TempDir(), fmt.Sprintf(loop, "WHERE qos = 1"))
	defer s.end()
	s.publish("a/b", "")
	s.until(func(a flow.ActionStatus, dead int) bool { return a.Sent == 8 && dead == 1 })
}

func TestAWorkerThatTriesAgainHoldsNoOther(t *testing.T) {
	t.Parallel()
	to := serve(t, func(body string) int {
		if body == "stuck" {
			return away(body)
		}
		return ok(body)
	})
	s := begin(t, t.TempDir(),
		toWeb(to, `SELECT payload FROM "a"`, "order_by = 'payload'", "body = '${payload}'"))
	defer s.end()
	for range 600 {
		s.publish("a", "stuck")
	}
	for i := range 20 {
		s.publish("a", fmt.Sprint(i))
	}
	s.until(func(a flow.ActionStatus, _ int) bool { return a.Sent > 0 && a.Queue >= 600 })
}

func TestAFullQueueRefusesOrDrops(t *testing.T) {
	t.Parallel()
	for _, full := range []string{"refuse", "drop"} {
		s := begin(t, t.TempDir(), toWeb(serve(t, away), `SELECT * FROM "a"`,
			"max_queued_messages = 2", "queue_full = '"+full+"'"))
		s.until(func(a flow.ActionStatus, _ int) bool {
			err := s.broker.Publish(&store.Message{Topic: "a", QoS: 1})
			return errors.Is(err, mqtt.QuotaExceeded) == (full == "refuse") &&
				a.Dropped["queue_full"] > 0 == (full == "drop")
		})
		s.end()
	}
}

func TestAnOldMessageIsGivenUp(t *testing.T) {
	t.Parallel()
	s := begin(t, t.TempDir(), toWeb(serve(t, away), `SELECT * FROM "a"`, "max_age = '1ms'"))
	defer s.end()
	s.publish("a", "")
	s.until(func(a flow.ActionStatus, n int) bool { return a.Failed["too_old"] == 1 && n == 1 })
	if n, err := s.flows.Retry(t.Context(), "f"); n != 1 || err != nil {
		t.Errorf("%d letters: %v", n, err)
	}
	s.until(func(a flow.ActionStatus, n int) bool { return a.Failed["too_old"] == 2 && n == 1 })
}

func TestMadeFlowsSurviveTheBroker(t *testing.T) {
	t.Parallel()
	to, dir := serve(t, ok), t.TempDir()
	file := toWeb(to, `SELECT * FROM "other"`)
	s := begin(t, dir, file)
	err := s.flows.SetFlow("made", flow.Definition{
		SQL: `SELECT payload FROM "a"`, Actions: []flow.Keys{{"connector": "web", "workers": 2.0}},
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.flows.Prepare(new(config.Config)); err == nil {
		t.Error("a reload takes the connector away")
	}
	s.end()
	s = begin(t, dir, "") // the connector is gone, and the message waits for it
	defer s.end()
	s.publish("a", "x")
	if all := s.flows.List(); !strings.Contains(all[0].Problem, `no connector "web"`) {
		t.Errorf("%+v", all)
	}
	s.load(file)
	expect(t, to.got, `{"payload":"x"}`)
}

func TestRetriedLettersNeedNoRoom(t *testing.T) {
	t.Parallel()
	to := serve(t, away)
	s := begin(t, t.TempDir(), toWeb(to, `SELECT 1 / payload.n AS r FROM "a"`))
	defer s.end()
	for range 5 {
		s.publish("a", `{"n":0}`)
	}
	s.until(func(_ flow.ActionStatus, dead int) bool { return dead == 5 })
	s.load(toWeb(to, `SELECT * FROM "a"`, "max_queued_messages = 1"))
	s.until(func(_ flow.ActionStatus, dead int) bool { return dead == 5 })
	if n, err := s.flows.Retry(t.Context(), "f"); n != 5 || err != nil {
		t.Errorf("%d letters: %v", n, err)
	}
	s.until(func(a flow.ActionStatus, _ int) bool { return a.Queue == 5 })
}

// Elasticsearch tells of each document in an answer with the status 200.
func TestAResultWaitsForItsIndex(t *testing.T) {
	t.Parallel()
	to := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"errors":true,"items":[{"create":{"status":404,"error":"no such index"}}]}`)
	}))
	defer to.Close()
	file := toWeb(web{Server: to}, `SELECT * FROM "a"`)
	s := begin(t, t.TempDir(), strings.Replace(file, "\n", "\nformat = 'elasticsearch'\n", 1))
	defer s.end()
	s.publish("a", "")
	s.until(func(a flow.ActionStatus, dead int) bool { return a.Retries > 0 && dead == 0 })
}

func TestARedisThatAnnouncesTooMuchTakesNoMemory(t *testing.T) {
	t.Parallel()
	l := testenv.Listen(t)
	s := begin(t, t.TempDir(), fmt.Sprintf(`connector.r = {type = "redis", url = "redis://%s"}
flow.f = {sql = "SELECT * FROM 'a'", action = [{connector = "r", command = ["PING"]}]}`, l.Addr()))
	defer s.end()
	defer l.Close()
	s.publish("a", "")
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, "*99999999999999\r\n")
	s.until(func(a flow.ActionStatus, _ int) bool { return strings.Contains(a.Cause, "too long") })
}
