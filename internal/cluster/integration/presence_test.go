//go:build e2e

package integration_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// presenceWatcher is a persistent session that subscribes to the presence of all clients.
type presenceWatcher struct {
	id     string
	states map[string]string // the last one of each device
	left   map[string]bool   // the devices with the event "disconnected"
}

func newPresenceWatcher(t *testing.T, m *machine, id string) *presenceWatcher {
	t.Helper()
	answer, _ := m.ask(id, &mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{
		{Filter: "$SYS/broker/connection/client/+/state", Options: 1 | 2<<4}, // nothing retained
		{Filter: "$SYS/brokers/+/clients/+/disconnected", Options: 1},
	}})
	if _, ok := answer.(*mqtt.Suback); !ok {
		t.Fatalf("got %+v, want a SUBACK", answer)
	}
	return &presenceWatcher{id: id, states: map[string]string{}, left: map[string]bool{}}
}

// read takes the messages that wait for the session, until none is left or the session moves.
func (w *presenceWatcher) read(m *machine) {
	conn, _ := m.connect(w.id)
	defer conn.Close()
	for more := true; more; {
		more = conn.TrySend(&mqtt.Pingreq{}) == nil && w.readUntilPong(conn)
	}
}

// readUntilPong reports whether messages have come before PINGRESP.
func (w *presenceWatcher) readUntilPong(conn *servertest.Client) (hadMessages bool) {
	for {
		packet, _ := conn.TryReceive() // the next read continues after an error
		p, ok := packet.(*mqtt.Publish)
		if !ok {
			return hadMessages
		}
		hadMessages = true
		levels := strings.Split(string(p.Topic), "/")
		switch id := levels[4]; {
		case !strings.HasPrefix(id, "device"):
		case levels[5] == "state":
			w.states[id] = string(p.Payload)
		default:
			w.left[id] = true
		}
		_ = conn.TrySend(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: p.PacketID})
	}
}

// awaitMessagesAtStop lets nodes that stop wait until their last messages have arrived. With the
// race detector, a handover takes longer than the product allows it. The test must not be parallel.
func awaitMessagesAtStop(t *testing.T) {
	t.Helper()
	usual := cluster.DefaultTimeouts.Leave
	cluster.DefaultTimeouts.Leave = 5 * usual
	t.Cleanup(func() { cluster.DefaultTimeouts.Leave = usual })
}

func TestPresenceIsRightAfterARollingRestart(t *testing.T) {
	if testenv.Race {
		awaitMessagesAtStop(t)
	} else {
		t.Parallel()
	}
	a, b, c := three(t, "presence true", "max_queued_messages 0")
	balance(a, b, c)
	var watchers []*presenceWatcher
	for i := range 9 {
		watchers = append(watchers, newPresenceWatcher(t, a, fmt.Sprint("watcher", i)))
	}
	want := make(map[string]string)
	expect := func(what string, check func(*presenceWatcher) bool) {
		t.Helper()
		testenv.Eventually(t, func() error {
			for _, w := range watchers {
				w.read(a)
				if !check(w) {
					return fmt.Errorf("%s: %s has %v and %v", what, w.id, w.states, w.left)
				}
			}
			return nil
		})
	}
	hasStates := func(w *presenceWatcher) bool { return maps.Equal(w.states, want) }
	var leaving []string
	for i, m := range []*machine{a, b, c} {
		id := fmt.Sprint("device-leaves-", i)
		m.guest(id)
		want[id], leaving = "1", append(leaving, id)
	}
	expect("before the restart", hasStates)

	for _, m := range []*machine{a, b, c} {
		m.stop()
		m.start()
		if m != a {
			continue
		}
		for i := range 6 { // their sessions move when the other nodes stop
			id := fmt.Sprint("device-stays-", i)
			a.connect(id)
			want[id] = "1"
		}
	}
	balance(a, b, c)

	for _, id := range leaving {
		want[id] = "0"
	}
	for i := range 6 { // a client whose move has failed reconnects
		id := fmt.Sprint("device-stays-", i)
		if !isConnected(id, a, b, c) {
			a.connect(id)
		}
	}
	expect("states after the restart", hasStates)
	expect("events after the restart", func(w *presenceWatcher) bool {
		return w.left[leaving[0]] && w.left[leaving[1]] && w.left[leaving[2]]
	})
}

func isConnected(id string, nodes ...*machine) bool {
	for _, m := range nodes {
		for _, c := range m.Broker().Clients() {
			if c.ID == id {
				return true
			}
		}
	}
	return false
}
