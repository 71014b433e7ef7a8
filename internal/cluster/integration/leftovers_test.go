package integration_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// takers has a stream, a queue and a flow that all take the topic t.
const takers = `
[stream.s]
filters = ["t"]
[queue.q]
filter = "t"
[flow.f]
sql = 'SELECT payload FROM "t"'
[[flow.f.action]]
topic = "copy"
payload = "${payload}"
`

// takerSessions has the filter of each client whose stored session waits for the messages.
var takerSessions = map[string]string{
	"session": "t", "member": "$share/g/t", "flow": "copy", "delayed": "later",
}

// busyTopics are those to which a busy node gets messages.
var busyTopics = []string{"t", "$delayed/1/later"}

// newTaker returns a node with takers and delayed messages.
func newTaker(t *testing.T) *machine {
	t.Helper()
	m := newMachine(t, "", "")
	m.lines = []string{
		"delayed_messages true", "max_queued_messages 0",
		"flow_file " + testenv.WriteFile(t, filepath.Join(m.dir, "flows"), takers),
	}
	return m
}

// startBusy starts a cluster of one node, and a client that publishes until the node stops.
func startBusy(t *testing.T) *machine {
	t.Helper()
	m := newTaker(t)
	m.start()
	testenv.Until(t, "the takers and the log of delayed messages are open", func() bool {
		open := 0
		for s := range m.Broker().Sessions() {
			if s.Internal() {
				open++
			}
		}
		return open >= 4
	})
	for id, filter := range takerSessions {
		c, _ := m.connect(id)
		c.Subscribe(filter, 1)
		_ = c.Close()
	}
	var publishing sync.WaitGroup
	t.Cleanup(func() {
		_ = m.Shutdown(context.Background()) // The test has usually done that.
		publishing.Wait()
	})
	const publishers = 8
	for i := range publishers {
		id := "publisher" + strconv.Itoa(i)
		c, _ := m.connect(id)
		c.Publish("t", id, 2)
		publishing.Go(func() { publishUntilClosed(c, id) })
	}
	return m
}

// publishUntilClosed publishes at QoS 2, so each message goes through an outbox. No two payloads
// are the same.
func publishUntilClosed(c *servertest.Client, id string) {
	for n := 0; ; n++ {
		_, err := c.TryPublish(mqtt.Publish{
			QoS: 2, Topic: []byte(busyTopics[n%2]), Payload: []byte(id + "/" + strconv.Itoa(n)),
		})
		if err != nil {
			return
		}
	}
}

// backup returns a backup that the node makes.
func (m *machine) backup() []byte {
	m.t.Helper()
	r, err := m.admin.Backup(m.t.Context())
	if err != nil {
		m.t.Fatal(err)
	}
	defer r.Close()
	all, err := io.ReadAll(r)
	if err != nil {
		m.t.Fatal(err)
	}
	return all
}

// leftovers returns the parcels in the outboxes of a stopped single broker.
func (m *machine) leftovers() (all []*broker.Parcel) {
	m.t.Helper()
	s, err := disk.Open(m.config().StorePath(), disk.Options{})
	if err != nil {
		m.t.Fatal(err)
	}
	var mu sync.Mutex
	err = s.Start(func([]any) {}, store.Recovery{
		Now: clock.Now(),
		Parcel: func(_ byte, _ uint64, data []byte) error {
			p, err := broker.DecodeParcel(data)
			mu.Lock()
			defer mu.Unlock()
			all = append(all, p)
			return err
		},
	})
	if err := errors.Join(err, s.Close()); err != nil {
		m.t.Fatal(err)
	}
	return all
}

// takersOf returns the clients that must get the message of a parcel in the end.
func takersOf(p *broker.Parcel) []string {
	switch {
	case p.Group != "":
		return []string{"member"}
	case p.Message.Topic == "t":
		return []string{"session", "stream", "queue", "flow"}
	case p.Message.Topic == "copy":
		return []string{"flow"}
	default:
		return []string{"delayed"}
	}
}

// countUntilEnd returns how often a client gets each payload before the payload "end".
func countUntilEnd(c *servertest.Client) map[string]int {
	counts := make(map[string]int)
	for p := c.Message(); string(p.Payload) != "end"; p = c.Message() {
		counts[string(p.Payload)]++
		c.Acknowledge(p)
	}
	return counts
}

// expectLeftovers gets single brokers from prepare until one has leftovers, which depends on the
// moment at which its cluster has ended. It starts that broker, and checks that they arrive.
func expectLeftovers(t *testing.T, prepare func() *machine) {
	t.Helper()
	var m *machine
	var left []*broker.Parcel
	for attempt := 0; len(left) == 0; attempt++ {
		if attempt == 20 {
			t.Fatal("the traffic leaves nothing in the outboxes")
		}
		m = prepare()
		m.alone = true
		left = m.leftovers()
	}
	m.start()
	if m.Broker().InCluster() {
		t.Error("the single broker takes itself for a node of a cluster")
	}
	last := m.guest("last")
	for _, topic := range busyTopics {
		last.Publish(topic, "end", 1)
	}
	got := make(map[string]map[string]int)
	for id := range takerSessions {
		c, _ := m.connect(id)
		got[id] = countUntilEnd(c)
	}
	for id, filter := range map[string]string{"stream": "$s/earliest/t", "queue": "$queue/q"} {
		c := m.guest(id)
		c.Subscribe(filter, 1)
		got[id] = countUntilEnd(c)
	}
	for _, p := range left {
		for _, id := range takersOf(p) {
			if n := got[id][string(p.Message.Payload)]; n != 1 {
				t.Errorf("%s gets %s %d times", id, p.Message.Payload, n)
			}
		}
	}
	m.stop()
	if n := len(m.leftovers()); n > 0 {
		t.Errorf("%d parcels stay in the outboxes", n)
	}
}

func TestADissolvedNodeDeliversWhatWasOnItsWay(t *testing.T) {
	t.Parallel()
	expectLeftovers(t, func() *machine {
		m := startBusy(t)
		m.stop()
		if err := m.dissolve(); err != nil {
			t.Fatal(err)
		}
		return m
	})
}

func TestASingleBrokerDeliversWhatWasOnItsWayInABackup(t *testing.T) {
	t.Parallel()
	expectLeftovers(t, func() *machine {
		busy, m := startBusy(t), newTaker(t)
		backup := busy.backup()
		busy.stop()
		_, err := disk.Restore(m.config().StorePath(), bytes.NewReader(backup), disk.NewFolder{})
		if err != nil {
			t.Fatal(err)
		}
		return m
	})
}
