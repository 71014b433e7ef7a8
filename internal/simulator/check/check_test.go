package check

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/mqtt"
)

// scene is a history without a fault. A subscriber gets eight retained messages on one topic, and a
// reader then gets the last one as retained.
type scene struct {
	*history.History
	publisher, subscriber, reader *history.Connection
}

func (s *scene) connect(id string, at time.Duration, filter string) *history.Connection {
	c := &history.Client{Client: &plan.Client{ID: id, Version: 5, KeepAlive: 60}}
	conn := &history.Connection{
		Client: c, CleanStart: true, Sent: at, Answered: at, Left: never, Ended: never,
	}
	if filter != "" {
		conn.Requests = []*history.Request{{Filter: filter, QoS: 2, Sent: at, Answered: at}}
	}
	c.Connections, s.Clients = []*history.Connection{conn}, append(s.Clients, c)
	return conn
}

func deliver(conn *history.Connection, m *history.Message, at time.Duration) *history.Delivery {
	d := &history.Delivery{
		Connection: conn, ID: m.ID, Topic: m.Topic, Payload: m.Payload, Label: m.Label,
		Lifetime: never, QoS: 2, At: at, Acked: at,
	}
	conn.Deliveries = append(conn.Deliveries, d)
	return d
}

func newScene() *scene {
	s := &scene{History: &history.History{
		Plan: &plan.Plan{Setup: plan.Setup{Sites: []int{1}}}, Settled: time.Minute,
		Sites: []*history.Site{{Counters: make(map[string]float64)}},
	}}
	s.publisher, s.subscriber = s.connect("p", 0, ""), s.connect("s", 0, "a/#")
	s.reader = s.connect("r", 30*time.Second, "a/1")
	var m *history.Message
	for n := 1; n <= 8; n++ {
		at := time.Duration(n) * 2 * time.Second
		m = &history.Message{
			ID: fmt.Sprint("p.", n), Connection: s.publisher, Number: n, Topic: "a/1", QoS: 2,
			Retain: true, Sent: at, LastSent: at, Sends: 1, Answered: at + time.Millisecond,
			Payload: "{}", Label: "label",
		}
		s.publisher.Client.Messages = append(s.publisher.Client.Messages, m)
		deliver(s.subscriber, m, m.Answered)
	}
	deliver(s.reader, m, 30*time.Second).Retain = true
	return s
}

func (s *scene) message(n int) *history.Message { return s.publisher.Client.Messages[n-1] }

func (s *scene) loseLast() { s.subscriber.Deliveries = s.subscriber.Deliveries[:7] }

// fallBehind makes the subscriber lose the last message, while all others are in its queue.
func (s *scene) fallBehind() {
	s.loseLast()
	for _, d := range s.subscriber.Deliveries {
		d.At, d.Acked = d.At+20*time.Second, d.At+20*time.Second
	}
}

func TestEachKindOfFaultIsFound(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*scene)
		want   history.Rule
	}{
		"nothing": {func(*scene) {}, ""},
		"a loss":  {(*scene).loseLast, lost},
		"a repeat": {
			func(s *scene) { deliver(s.subscriber, s.message(8), 20*time.Second) },
			duplicate,
		},
		"a stranger": {
			func(s *scene) { deliver(s.publisher, s.message(1), 20*time.Second) },
			unexpected,
		},
		"a swap": {func(s *scene) {
			all := s.subscriber.Deliveries
			all[0].ID, all[1].ID, all[0].At = all[1].ID, all[0].ID, all[1].At
		}, outOfOrder},
		"another payload": {func(s *scene) { s.subscriber.Deliveries[0].Payload = "[]" }, altered},
		"lost properties": {func(s *scene) { s.reader.Deliveries[0].Label = "" }, altered},
		"a lost expiry":   {func(s *scene) { s.message(1).Lifetime = time.Hour }, altered},
		"a lost subscription identifier": {
			func(s *scene) { s.subscriber.Requests[0].SubscriptionID = 7 }, altered,
		},
		"an unwanted retained message": {
			func(s *scene) { s.reader.Requests[0].RetainHandling = noRetained }, unexpected,
		},
		"an old retained message": {func(s *scene) { s.reader.Deliveries[0].ID = "p.7" }, staleRetained},
		"no retained message":     {func(s *scene) { s.reader.Deliveries = nil }, missingRetained},
		"a session from nowhere": {
			func(s *scene) { s.reader.SessionPresent = true },
			staleSession,
		},
		"a disconnect": {func(s *scene) {
			s.publisher.Left, s.publisher.Ended, s.publisher.Ending = 40*time.Second,
				40*time.Second, history.Dropped
		}, notServed},
		"a refusal": {func(s *scene) {
			s.loseLast()
			s.message(8).Code, s.reader.Deliveries[0].ID = mqtt.QuotaExceeded, "p.7"
		}, falseRefusal},
		"a green status": {func(s *scene) {
			s.Probes = []history.Probe{{
				At: 40 * time.Second, Connection: s.publisher,
				IsAnswered: true,
			}}
		}, greenWhileBroken},
		"a drop that is true and counted": {func(s *scene) {
			s.Plan.Setup.MaxQueued, s.Sites[0].Counters[queueFull] = 5, 1
			s.fallBehind()
		}, ""},
		"a drop that is not counted": {func(s *scene) {
			s.Plan.Setup.MaxQueued = 5
			s.fallBehind()
		}, lost},
		"a drop while nobody could read the counters": {func(s *scene) {
			s.Plan.Setup.MaxQueued = 5
			s.Sites[0].Unwatched = []history.Period{{From: 15 * time.Second, To: 17 * time.Second}}
			s.fallBehind()
		}, ""},
		"a drop after the counters were lost": {func(s *scene) {
			s.Plan.Setup.MaxQueued = 5
			s.Sites[0].Unwatched = []history.Period{{To: 10 * time.Second}}
			s.fallBehind()
		}, lost},
		"a drop with a false cause": {func(s *scene) {
			s.Plan.Setup.MaxQueued, s.Sites[0].Counters[queueFull] = 5, 1
			s.loseLast()
		}, lost},
	} {
		s := newScene()
		c.change(s)
		verdict := Judge(s.History)
		var got []string
		for _, f := range slices.Concat(verdict.Failures, verdict.Known) {
			got = append(got, f.Name)
		}
		if strings.Join(got, " ") != string(c.want) {
			t.Errorf("%s gives %+v, want %q", name, verdict, c.want)
		}
	}
}

func TestAFailureTellsItsStory(t *testing.T) {
	s := newScene()
	s.loseLast()
	failure := Judge(s.History).Failures[0]
	const want = `   0.0000 p connects to node0 (MQTT 5.0, clean start)
   0.0000 p gets CONNACK from node0: success (0x00)
   0.0000 s connects to node0 (MQTT 5.0, clean start)
   0.0000 s gets CONNACK from node0: success (0x00)
   0.0000 s subscribes to a/# at QoS 2: success (0x00) after 0s
  16.0000 p publishes p.8 on a/1 at QoS 2 (retained)
  16.0010 p gets the answer to p.8: success (0x00)
  24.0010 => s has never got the message p.8 on a/1
  24.0010    The queue of s had no limit, and enough room.`
	if got := strings.Join(failure.Story, "\n"); got != want {
		t.Errorf("the story is\n%s", got)
	}
	if !slices.Equal(failure.Suspects.Clients, []string{"p", "s"}) {
		t.Errorf("the suspects are %v", failure.Suspects)
	}
}

func TestEachKnownFaultHasAPlan(t *testing.T) {
	for _, name := range KnownFaults() {
		_, err := os.Stat(filepath.Join("..", "..", "..", "testdata", "simulation",
			name+".json"))
		if err != nil {
			t.Errorf("%v: make one with make simulate HUNT=%s", err, name)
		}
	}
}
