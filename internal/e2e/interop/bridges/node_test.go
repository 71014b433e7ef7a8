//go:build e2e && unix

package bridges

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/faultynet"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
)

// patience is how long a test waits for an event. Correct brokers need only a small part of it.
const patience = testenv.Patience

// The two brokers. pathOf returns their paths.
const unio, mosquitto = "unio", "mosquitto"

func pathOf(t *testing.T, broker string) string {
	t.Helper()
	if broker == unio {
		return clitest.Binary
	}
	return testenv.Program(t, mosquitto, "mosquitto")
}

func TestMain(m *testing.M) { os.Exit(clitest.Main(m)) }

// node is a broker that can be killed and started again with the same data.
type node struct {
	*clitest.Node
	t       *testing.T
	program string // unio or mosquitto
}

// begin starts a broker with a listener and the given lines.
func begin(t *testing.T, program string, lines ...string) *node {
	t.Helper()
	n := newNode(t, program, lines...)
	n.Start()
	return n
}

// newNode is like begin, but does not start the broker.
func newNode(t *testing.T, program string, lines ...string) *node {
	t.Helper()
	dir := t.TempDir()
	c := &nodetest.Config{Dir: dir, DataDir: dir, Port: testenv.FreePort(t)}
	c.Lines = append([]string{"allow_anonymous true", "max_queued_messages 0", "log_type all"},
		lines...)
	n := &node{Node: clitest.NewNode(t, c), t: t, program: program}
	n.Program = pathOf(t, program)
	n.Prepare = func(cmd *exec.Cmd) { cmd.Args = append(cmd.Args, "-v") }
	return n
}

// crash kills the broker, and starts it again.
func (n *node) crash() {
	n.t.Helper()
	n.Kill()
	n.Start()
}

// restart kills the broker and starts it again. Mosquitto ends normally, and saves its data.
func (n *node) restart() {
	n.t.Helper()
	if n.program == mosquitto {
		if err := n.Stop(); err != nil {
			n.t.Fatal(err)
		}
		n.Start()
		return
	}
	n.crash()
}

// station is a client that gets the messages of a broker. It connects again after a crash.
type station struct {
	t    *testing.T
	node *node
	o    client.Options
	c    *client.Client
	got  chan string
}

// join connects a client that gets the messages of filter.
func (n *node) join(filter string, qos byte) *station {
	n.t.Helper()
	s := &station{t: n.t, node: n, got: make(chan string, 100_000)}
	s.o = client.Options{
		Connect: mqtt.Connect{
			Version: mqtt.V311, ClientID: fmt.Sprintf("station%d", time.Now().UnixNano()),
		},
		Session:   new(client.Session),
		OnPublish: func(p *mqtt.Publish) { s.got <- fmt.Sprintf("%s %s", p.Topic, p.Payload) },
	}
	s.connect()
	s.subscribe(filter, qos)
	n.t.Cleanup(func() { _ = s.c.Close() })
	return s
}

// awaitBridge waits until the bridge x of the broker is connected.
func (n *node) awaitBridge() {
	n.t.Helper()
	const state = "$SYS/broker/connection/x/state"
	s := n.join(state, 0)
	defer s.c.Close()
	late := time.NewTimer(patience)
	defer late.Stop()
	for {
		select {
		case got := <-s.got:
			if got == state+" 1" {
				return
			}
		case <-late.C:
			n.t.Fatalf("the bridge does not connect:\n%s", n.Text())
		}
	}
}

func (s *station) connect() {
	s.t.Helper()
	if s.c != nil {
		_ = s.c.Close() // it may still handle a packet, and only one client may use the session
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	testenv.Eventually(s.t, func() error {
		nc, err := net.Dial("tcp", s.node.Address())
		if err == nil {
			s.c, err = client.Connect(ctx, nc, s.o)
		}
		return err
	})
}

func (s *station) subscribe(filter string, qos byte) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	_, err := s.c.Subscribe(ctx, &mqtt.Subscribe{Subscriptions: []mqtt.Subscription{
		{Filter: filter, Options: mqtt.SubscribeOptions(qos)},
	}})
	if err != nil {
		s.t.Fatal(err)
	}
}

// publish publishes a message, and waits for the acknowledgement.
func (s *station) publish(name, payload string, qos byte) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*patience) // a machine may have been killed
	defer cancel()
	d, err := s.c.Publish(ctx,
		&mqtt.Publish{Topic: []byte(name), Payload: []byte(payload), QoS: qos})
	if err != nil {
		s.t.Fatal(err)
	}
	select {
	case <-d.Done():
	case <-s.c.Done():
		s.t.Fatal(s.c.Err())
	case <-ctx.Done():
		s.t.Fatalf("%s %s is not acknowledged", name, payload)
	}
}

// expect expects the next messages.
func (s *station) expect(want ...string) {
	s.t.Helper()
	late := time.NewTimer(patience)
	defer late.Stop()
	for _, w := range want {
		select {
		case got := <-s.got:
			if got != w {
				s.t.Fatalf("got %q, want %q", got, w)
			}
		case <-late.C:
			s.t.Fatalf("nothing came; want %q", w)
		}
	}
}

// newWire returns a network that can fail, between a broker and its bridges.
func newWire(t *testing.T, to *node) *faultynet.Proxy {
	t.Helper()
	p, err := faultynet.Listen(to.Address())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	return p
}
