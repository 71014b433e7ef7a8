package flow_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// withMode returns a file whose flow f republishes its results to the topic out.
func withMode(keys string) string {
	return "[flow.f]\nsql = \"SELECT payload.n AS n FROM 'in/#'\"\n" + keys +
		"\naction = [{topic = 'out', qos = 1}]\n"
}

// An outlet has the messages to the topic out. They wait for it while the broker is down.
type outlet struct {
	s *site
	c *broker.Consumer
}

func (s *site) outlet() outlet {
	c, err := s.broker.Consume(s.t.Context(), broker.MailboxOptions{
		ID: "$service/out", Stored: true, MaxMessages: broker.None,
		Filters: []store.Subscription{{Filter: "out", Options: 1}},
	})
	if err != nil {
		s.t.Fatal(err)
	}
	return outlet{s, c}
}

func (o outlet) next() string {
	o.s.t.Helper()
	for {
		all := o.c.Next(make([]store.Delivery, 0, 1))
		if len(all) == 0 {
			testenv.Receive(o.s.t, o.c.Ready())
			continue
		}
		if err := o.c.Commit(broker.Unit{Settle: all}, func(error) {}); err != nil {
			o.s.t.Fatal(err)
		}
		return string(all[0].Message.Payload)
	}
}

// expect checks that the next messages contain some texts.
func (o outlet) expect(texts ...string) {
	o.s.t.Helper()
	for _, want := range texts {
		if got := o.next(); !strings.Contains(got, want) {
			o.s.t.Fatalf("got %s, want %s", got, want)
		}
	}
}

func (s *site) publishNumbers(topic string, all ...int) {
	for _, n := range all {
		s.publish(topic, fmt.Sprintf(`{"n":%d}`, n))
	}
}

// untilStage waits until the first flow and its stage are as wanted.
func (s *site) untilStage(so func(f flow.Status, stage flow.ActionStatus) bool) {
	s.t.Helper()
	testenv.Eventually(s.t, func() error {
		if f := s.flows.List()[0]; !so(f, f.Actions[len(f.Actions)-1]) {
			return fmt.Errorf("the flow is %+v with %+v", f, f.Keys)
		}
		return nil
	})
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func TestChangesAreRememberedUntilTheStatementChanges(t *testing.T) {
	t.Parallel()
	dir, file := t.TempDir(), withMode("changes = true")
	s := begin(t, dir, file)
	out := s.outlet()
	s.publishNumbers("in/a", 1, 1, 2)
	out.expect(`{"n":1}`, `{"n":2}`)
	s.end()

	s = begin(t, dir, file)
	defer s.end()
	out = s.outlet()
	s.publishNumbers("in/a", 2, 3)
	out.expect(`{"n":3}`)
	s.load(withMode("changes = true\ndeadband = 1"))
	s.publishNumbers("in/a", 4, 5)
	out.expect(`{"n":5}`)
	s.load(strings.Replace(file, "in/#", "in/+", 1))
	s.publishNumbers("in/a", 5)
	out.expect(`{"n":5}`)
}

func TestChangesAtQoS0KeepTheirBytesAndSurviveAShutdown(t *testing.T) {
	t.Parallel()
	const file = "[flow.f]\nsql = \"SELECT payload FROM 'in'\"\nchanges = true\n" +
		"action = [{topic = 'out', payload = '${payload}'}]"
	dir := t.TempDir()
	for _, round := range []struct{ in, out []string }{
		{[]string{"\xfe", "\xfe", "\xff"}, []string{"\xfe", "\xff"}},
		{[]string{"\xff", "end"}, []string{"end"}},
	} {
		s := begin(t, dir, file)
		out := s.outlet()
		for _, payload := range round.in {
			s.must(s.broker.Publish(&store.Message{Topic: "in", Payload: []byte(payload)}))
		}
		out.expect(round.out...)
		s.end()
	}
}

func TestThrottleKeepsTheLastValueAcrossARestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := begin(t, dir, withMode("throttle = '1h'"))
	out := s.outlet()
	s.publishNumbers("in/a", 1, 2, 3)
	out.expect(`{"n":1}`)
	s.untilStage(func(_ flow.Status, a flow.ActionStatus) bool {
		return a.Sent == 3 && a.Queue == 0
	})
	s.must(s.flows.SetPaused("f", true))
	s.end()
	s = begin(t, dir, withMode("throttle = '1s'"))
	defer s.end()
	out = s.outlet()
	s.must(s.flows.SetPaused("f", false))
	out.expect(`{"n":3}`)
}

func TestABacklogGivesTheWindowsOfItsTime(t *testing.T) {
	t.Parallel()
	dir, file := t.TempDir(), withMode("window = '1m'")
	s := begin(t, dir, withMode("changes = true"))
	s.outlet()
	s.must(s.flows.SetPaused("f", true))
	s.load(file)
	start := time.Now().Add(-time.Hour).Truncate(time.Minute)
	const messages = 3000
	for i := range messages {
		s.must(s.broker.Publish(&store.Message{
			Topic: "in/a", Payload: []byte(`{"n":2}`), QoS: 1,
			Accepted: start.Add(time.Duration(i) * 60 * time.Millisecond).UnixMilli(),
		}))
	}
	s.untilStage(func(_ flow.Status, a flow.ActionStatus) bool {
		return a.State == flow.Paused && a.Queue == messages && a.Lag > 3000
	})
	s.end()
	s = begin(t, dir, file)
	defer s.end()
	out := s.outlet()
	s.must(s.flows.SetPaused("f", false))
	for i := range int64(3) {
		from := start.UnixMilli() + i*60_000
		out.expect(fmt.Sprintf(`{"key":"in/a","start":%d,"end":%d,"count":1000,"n":{"min":2,`+
			`"max":2,"avg":2,"sum":2000,`, from, from+60_000))
	}
}

func TestASilentKeyIsReportedOnceAndCanBeDeleted(t *testing.T) {
	t.Parallel()
	dir, file := t.TempDir(), withMode("silence = '1s'")
	s := begin(t, dir, file)
	out := s.outlet()
	s.publishNumbers("in/a", 1)
	out.expect(`{"key":"in/a","state":"silent","last_seen":1`)
	s.publishNumbers("in/b", 1)
	out.expect(`{"key":"in/b","state":"silent"`)
	s.must(s.flows.DeleteKey(t.Context(), "f", "in/b"))
	if err := s.flows.DeleteKey(t.Context(), "f", "in/b"); !errors.Is(err, flow.ErrUnknownKey) {
		t.Errorf("deleted again: %v", err)
	}
	s.end()

	s = begin(t, dir, file)
	defer s.end()
	out = s.outlet()
	s.untilStage(func(f flow.Status, _ flow.ActionStatus) bool {
		return *f.Keys == flow.KeyCounts{Count: 1, Silent: 1}
	})
	keys, err := s.flows.ListKeys("f", flow.KeyQuery{State: "silent", Limit: 5})
	if err != nil || len(keys) != 1 || keys[0].Key != "in/a" || keys[0].LastSeen.IsZero() {
		t.Errorf("the keys are %v, %v", keys, err)
	}
	s.publishNumbers("in/b", 1)
	s.publishNumbers("in/a", 1)
	out.expect(`{"key":"in/a","state":"back"`)
}

func TestAMessageBeyondALimitIsADeadLetterThatCanBeRetried(t *testing.T) {
	t.Parallel()
	s := begin(t, t.TempDir(), withMode("changes = true\nmax_keys = 1"))
	defer s.end()
	out := s.outlet()
	s.publishNumbers("in/a", 1)
	s.publishNumbers("in/b", 2)
	s.publishNumbers("in/"+strings.Repeat("x", 1024), 3)
	s.publish("in/a", `{"n":"`+strings.Repeat("x", 4096)+`"}`)
	out.expect(`{"n":1}`)
	s.until(func(_ flow.ActionStatus, dead int) bool { return dead == 3 })
	letters, _, err := s.flows.Letters("f", 0, 3)
	s.must(err)
	for i, want := range []string{"max_keys", "1 KiB", "4 KiB"} {
		if l := letters[i]; l.Action != "$state" || !strings.Contains(l.Failures[0].Message, want) {
			t.Errorf("letter %d has %s and %v, want %s", i, l.Action, l.Failures, want)
		}
	}
	s.load(withMode("changes = true"))
	s.retryLetters(3)
	out.expect(`{"n":2}`)
	s.untilStage(func(f flow.Status, a flow.ActionStatus) bool {
		return f.Letters == 2 && a.Failed["statement"] == 2
	})
	s.load(withMode(""))
	s.retryLetters(2)
	out.expect(`{"n":3}`, `{"n":"xxx`)
}

func (s *site) retryLetters(want int) {
	s.t.Helper()
	s.until(func(_ flow.ActionStatus, dead int) bool { return dead == want })
	if n, err := s.flows.Retry(s.t.Context(), "f"); err != nil || n != want {
		s.t.Fatalf("retried %d letters: %v", n, err)
	}
}

func TestAResultThatAnActionGivesUpIsRetriedAsAResult(t *testing.T) {
	t.Parallel()
	file := withMode("silence = '1s'")
	s := begin(t, t.TempDir(), strings.Replace(file, "'out'", "'${key}/#'", 1))
	defer s.end()
	out := s.outlet()
	s.publishNumbers("in/a", 1)
	s.until(func(_ flow.ActionStatus, dead int) bool { return dead == 1 })
	letters, _, err := s.flows.Letters("f", 0, 1)
	if err != nil || letters[0].Topic != "in/a" || !json.Valid(letters[0].Payload) {
		t.Fatalf("the letters are %+v, %v", letters, err)
	}
	s.load(file)
	s.retryLetters(1)
	out.expect(`{"key":"in/a","state":"silent"`)
}

func TestQueuedMessagesOutliveAChangeOfTheMode(t *testing.T) {
	t.Parallel()
	s := begin(t, t.TempDir(), withMode(""))
	defer s.end()
	out := s.outlet()
	queueAndChange := func(n int, keys string) {
		s.must(s.flows.SetPaused("f", true))
		s.load(withMode(keys) + "# The workers begin anew, and see the pause.")
		s.publishNumbers("in/a", n)
		s.untilStage(func(_ flow.Status, a flow.ActionStatus) bool { return a.Queue == 1 })
	}
	resumeWith := func(keys string) {
		s.load(withMode(keys))
		s.must(s.flows.SetPaused("f", false))
	}
	queueAndChange(1, "")
	resumeWith("changes = true")
	out.expect(`{"n":1}`)

	queueAndChange(2, "window = '1h'")
	resumeWith("")
	out.expect(`{"n":2}`)
	testenv.Until(t, "the stage is removed", func() bool {
		_, isThere := s.broker.Session("$flow/f/$state", "")
		return !isThere
	})
	s.must(s.store.Scan(store.Range{Table: format.FlowStateTable}, func(key string, _ []byte) bool {
		t.Errorf("the store still has %s", key)
		return true
	}))

	queueAndChange(3, "")
	resumeWith("window = '1h'") // The action now expects other fields.
	s.until(func(a flow.ActionStatus, dead int) bool {
		return dead == 1 && strings.Contains(a.LastFailure, "before the mode")
	})
	s.load(withMode(""))
	s.retryLetters(1)
	out.expect(`{"n":3}`)
}

func TestOnlyItsActionsSeeTheResultsOfAStage(t *testing.T) {
	t.Parallel()
	s := begin(t, t.TempDir(), withMode("changes = true")+
		"[flow.spy]\nsql = \"SELECT topic FROM '$flow/#'\"\naction = [{topic = 'out'}]")
	defer s.end()
	c, _ := servertest.Connect(t, s.listen(), mqtt.Connect{Version: mqtt.V5, ClientID: "c"})
	c.Send(&mqtt.Publish{Topic: []byte("$flow/results//f"), QoS: 1, PacketID: 1})
	if ack := servertest.Expect[*mqtt.Ack](c); !ack.Reason.Failed() {
		t.Errorf("a client has published a result: %v", ack.Reason)
	}
	for _, filter := range []string{"$flow/#", "$share/g/$flow/results/#", "out"} {
		c.Subscribe(filter, 0)
	}
	s.publishNumbers("in/a", 1, 2)
	for _, want := range []string{`{"n":1}`, `{"n":2}`} {
		if p := servertest.Expect[*mqtt.Publish](c); string(p.Payload) != want {
			t.Fatalf("got %q on %s, want %s", p.Payload, p.Topic, want)
		}
	}
}

func TestWindowsThatCloseAtOnceFitThroughTheQueueOfASubscriber(t *testing.T) {
	t.Parallel()
	s := begin(t, t.TempDir(), withMode("window = '1s'"))
	defer s.end()
	c, _ := servertest.Connect(t, s.listen(), mqtt.Connect{Version: mqtt.V5, ClientID: "c"})
	c.Subscribe("out", 1)
	const keys = 5000 // The queue of a client holds 1,000 messages.
	for i := range keys {
		s.publishNumbers(fmt.Sprint("in/", i), i)
	}
	for range keys {
		p := servertest.Expect[*mqtt.Publish](c)
		c.Send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: p.PacketID})
	}
	s.untilStage(func(f flow.Status, _ flow.ActionStatus) bool {
		return f.Keys.Count == 0 && f.Actions[0].Sent == keys
	})
}

func TestAnActionOfAFlowWithAModeCannotBackfill(t *testing.T) {
	t.Parallel()
	file := strings.Replace(withMode("window = '1m'"), "qos = 1", "start = 'earliest'", 1)
	_, err := flowfile.Parse("f", []byte(file), flow.Kinds)
	if err == nil || !strings.Contains(err.Error(), "start: expected latest") {
		t.Errorf("got %v", err)
	}
}

func TestADryRunAppliesTheMode(t *testing.T) {
	t.Parallel()
	s := begin(t, t.TempDir(), "")
	defer s.end()
	tried, err := s.flows.TryMode(t.Context(), "", flow.ModeTrial{
		SQL: "SELECT payload.n AS n FROM 'a'", Keys: flowfile.ModeKeys{Throttle: "10s"},
		Messages: []flowfile.TimedMessage{
			{Topic: "a", Payload: `{"n":1}`},
			{Topic: "a", Payload: `{"n":2}`, At: "1s"},
			{Topic: "a", Payload: `{"n":3}`},
			{Topic: "a", Payload: `no JSON`},
		},
	})
	steps, results := tried.Steps, tried.Results
	s.must(err)
	if got := strings.Join(results, ""); got != `{"n":1}{"n":3}` || steps[3].Outcome != "failed" {
		t.Errorf("got %s from %+v", got, steps)
	}
}

func TestTheStateOfATenantIsItsOwnAndWithinItsShare(t *testing.T) {
	t.Parallel()
	s := beginFleet(t, t.TempDir(), false, nil, "")
	defer s.end()
	s.limitMemory(32<<20, true)
	d := flow.Definition{
		SQL: "SELECT payload FROM 'in/+'", Actions: []flow.Keys{{"topic": "out"}},
		ModeKeys: flowfile.ModeKeys{Changes: true, MaxKeys: 10_001},
	}
	s.refused(s.flows.SetFlow("a+f", d), "max_keys: expected at most 10000")
	d.MaxKeys = 0
	for _, name := range []string{"a+f", "a+g", "b+f"} {
		s.must(s.flows.SetFlow(name, d))
	}
	s.refused(s.flows.SetFlow("a+h", d), "4 actions") // A stage counts as one.
	const keys, share = 100, 128 << 10
	for i := range keys {
		s.publish(fmt.Sprint("$tenant/a/in/", i), strings.Repeat("x", 3000))
	}
	s.untilStage(func(f flow.Status, _ flow.ActionStatus) bool {
		return f.Keys.Count+f.Letters == keys && f.Actions[0].Sent == int64(f.Keys.Count)
	})
	all := s.flows.List()
	if kept := all[0].Keys.Count; kept*3000 > share || kept*3500 < share || all[2].Keys.Count != 0 {
		t.Errorf("the tenants have %d and %d keys", kept, all[2].Keys.Count)
	}
	first, err := s.flows.ListKeys("a+f", flow.KeyQuery{Limit: 1})
	if err != nil || first[0].Key != "in/0" {
		t.Errorf("the first key is %v, %v", first, err)
	}
	s.must(s.flows.RemoveTenant("a"))
	s.must(s.store.Scan(store.Range{Table: format.FlowStateTable, Prefix: "$flow/a+"},
		func(key string, _ []byte) bool {
			t.Errorf("the store still has %s", key)
			return true
		}))
}

func TestAStageWaitsForAnActionThatRefusesMessages(t *testing.T) {
	t.Parallel()
	var isDown atomic.Bool
	isDown.Store(true)
	to := serve(t, func(string) int {
		if isDown.Load() {
			return http.StatusServiceUnavailable
		}
		return http.StatusOK
	})
	file := strings.Replace(fmt.Sprintf(toServer, to.URL), "sql =", "changes = true\nsql =", 1)
	s := begin(t, t.TempDir(), file+"max_queued_messages = 2\nqueue_full = 'refuse'")
	defer s.end()
	for n := 1; n <= 2; n++ {
		s.publishNumbers("a/b", n)
		s.until(func(a flow.ActionStatus, _ int) bool { return a.Queue == n })
	}
	s.publishNumbers("a/b", 3)
	s.untilStage(func(_ flow.Status, a flow.ActionStatus) bool {
		return a.State == flow.Failing && a.Queue == 1
	})
	isDown.Store(false)
	expect(t, to.got, `{"n":1}`, `{"n":2}`, `{"n":3}`)
	s.untilStage(func(_ flow.Status, a flow.ActionStatus) bool { return a.State == flow.Running })
}

func TestTheErrorActionAndTheTraceSeeTheStage(t *testing.T) {
	t.Parallel()
	s := begin(t, t.TempDir(), withMode("changes = true\nkey = 'payload.device'")+
		"error_action = {topic = 'out', qos = 1, payload = '${actionName} ${topic}'}")
	defer s.end()
	out := s.outlet()
	s.publishNumbers("in/keyless", 1)
	out.expect("$state in/keyless")
	traced := make(chan []flow.Step, 1)
	go func() {
		steps, _ := s.flows.Trace(t.Context(), "f", 20) // Without steps the test fails below.
		traced <- steps
	}()
	for n := 0; len(traced) == 0; n++ {
		s.publish("in/a", fmt.Sprintf(`{"device":"d","n":%d}`, n))
		out.expect(fmt.Sprintf(`{"n":%d}`, n))
	}
	seen := make(map[string]bool)
	for _, step := range <-traced {
		text := fmt.Sprintf("%s %s %s %.4s", step.Action, step.Outcome, step.Topic, step.Results)
		seen[text] = true
	}
	if !seen[`$state passed in/a [{"n"]`] || !seen[`publish sent in/a [{"n"]`] {
		t.Errorf("the trace has %v", seen)
	}
}

func TestSparkplugKeepsItsNamesWhileAModeIsAdded(t *testing.T) {
	t.Parallel()
	const file = `
		[flow.f]
		sql = """FOREACH spb_decode(payload).metrics AS m DO m.name AS name, m.int_value AS v
			FROM 'spBv1.0/+/NDATA/#'"""
		action = [{topic = "out", payload = "${name}=${v}", workers = 1}]
		`
	s := begin(t, t.TempDir(), file)
	defer s.end()
	out := s.outlet()
	s.must(s.flows.SetPaused("f", true))
	s.sparkplug("NBIRTH", `{"alias": 1, "datatype": 3, "name": "a"}`, 1)
	s.sparkplug("NDATA", `{"alias": 1, "int_value": 1}`, 1)
	s.until(func(a flow.ActionStatus, _ int) bool { return a.Queue == 2 })
	queued := time.Now().UnixMilli() // Births cannot order what happens within a millisecond.
	testenv.Until(t, "it is later", func() bool { return time.Now().UnixMilli() > queued })
	s.load(file + "changes = true\nkey = 'name'")
	s.must(s.flows.SetPaused("f", false))
	out.expect("a=1")
	for _, v := range []int{2, 2, 3} {
		s.sparkplug("NDATA", fmt.Sprintf(`{"alias": 1, "int_value": %d}`, v), 1)
	}
	out.expect("a=2", "a=3")
	s.load(file)
	s.sparkplug("NDATA", `{"alias": 1, "int_value": 4}`, 1)
	out.expect("a=4")
}

func TestAnEmptyKeyIsAMissingKey(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"n", "payload.n"} {
		s := begin(t, t.TempDir(), withMode("silence = '1h'\nkey = '"+key+"'"))
		s.publish("in/a", `{"n":""}`)
		s.untilStage(func(f flow.Status, _ flow.ActionStatus) bool {
			return f.Letters == 1 && f.Keys.Count == 0
		})
		s.end()
	}
}

func TestNeitherAWillNorAClearingIsASignOfLife(t *testing.T) {
	t.Parallel()
	s := begin(t, t.TempDir(), withMode("silence = '1s'"))
	defer s.end()
	out := s.outlet()
	s.publishNumbers("in/a", 1)
	out.expect(`{"key":"in/a","state":"silent"`)
	s.must(s.broker.Publish(&store.Message{Topic: "in/a", QoS: 1, Retain: true}))
	hello := mqtt.Connect{Version: mqtt.V5, CleanStart: true}
	watcher := servertest.MustConnect(t, s.listen(), hello)
	watcher.Subscribe("in/a", 0)
	dying := servertest.MustConnect(t, s.listen(), mqtt.Connect{
		Version: mqtt.V5, CleanStart: true,
		Will: &mqtt.Will{Topic: "in/a", Payload: []byte("{}"), QoS: 1},
	})
	s.must(dying.Close())
	watcher.Message()
	s.publishNumbers("in/b", 1)
	out.expect(`{"key":"in/b","state":"silent"`)
}

func TestAChangeAtQoS0WaitsForItsTargetAcrossARestart(t *testing.T) {
	t.Parallel()
	var status atomic.Int64
	status.Store(http.StatusServiceUnavailable)
	hook := serve(t, func(string) int { return int(status.Load()) })
	dir := t.TempDir()
	file := "[connector.hook]\ntype = 'http'\nurl = '" + hook.URL + "'\n[flow.f]\n" +
		"sql = \"SELECT payload FROM 'in'\"\nchanges = true\naction = [{connector = 'hook'}]"
	s := begin(t, dir, file)
	s.must(s.broker.Publish(&store.Message{Topic: "in", Payload: []byte("open")}))
	s.untilStage(func(f flow.Status, _ flow.ActionStatus) bool { return f.Actions[0].Retries > 0 })
	s.end()
	status.Store(http.StatusOK)
	s = begin(t, dir, file)
	defer s.end()
	expect(t, hook.got, `{"payload":"open"}`)
}
