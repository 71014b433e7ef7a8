package integration_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/testkit/uniotest"
	"github.com/uniomq/unio/mqtt"
)

// node is a server of a cluster, on a folder of its own.
type machine struct {
	t          *testing.T
	dir        string
	membership *nodetest.Member
	// the broker is in no cluster
	alone bool
	admin *client.Client // one for all requests, so that the broker has few connections
	// lines of the configuration, in which DIR is the folder
	lines []string
	more  []string // lines for the listener
	log   testenv.Buffer
	*unio.Server
}

// newMachine returns a node that has not started yet. Without a secret its cluster uses no TLS.
func newMachine(t *testing.T, seed, secret string) *machine {
	t.Helper()
	m := &machine{t: t, dir: t.TempDir(), membership: nodetest.NewMember(t)}
	if seed != "" {
		m.membership.Seeds = []string{seed}
	}
	if secret != "" {
		if err := cluster.WriteSecret(m.config().ClusterSecret(), secret); err != nil {
			t.Fatal(err)
		}
	}
	return m
}

func (m *machine) address() string { return m.membership.Address() }

func (m *machine) config() *config.Config {
	m.t.Helper()
	c := nodetest.Config{
		Dir: m.dir, DataDir: m.dir,
		Socket: filepath.Join(m.dir, "mqtt"), AdminSocket: filepath.Join(m.dir, "admin"),
		Lines: slices.Concat(m.more, []string{"allow_anonymous true"}, m.lines),
	}
	if !m.alone {
		c.Member = m.membership
	}
	return c.Parse(m.t)
}

// startError is start for a node that must refuse to run.
func (m *machine) startError() error {
	_, err := uniotest.TryStart(m.t, m.config(), nil)
	return err
}

// start starts the node. It joins the cluster if it is new, and stops at the end of the test.
func (m *machine) start() {
	m.t.Helper()
	node := uniotest.Start(m.t, m.config(), slog.New(slog.NewTextHandler(&m.log, nil)))
	m.Server, m.admin = node.Server, node.Admin
}

func (m *machine) stop() {
	m.t.Helper()
	if err := m.Shutdown(m.t.Context()); err != nil {
		m.t.Error(err)
	}
}

// nodes returns what the node says of the cluster.
func (m *machine) nodes() []api.Node {
	m.t.Helper()
	var all struct{ Items []api.Node }
	m.do("GET", "/nodes", nil, &all)
	return all.Items
}

func (m *machine) do(method, path string, body, answer any) {
	m.t.Helper()
	if err := m.try(method, path, body, answer); err != nil {
		m.t.Fatalf("%s %s: %v\nThe log of the node:\n%s", method, path, err, m.log.String())
	}
}

func (m *machine) try(method, path string, body, answer any) error {
	return m.admin.Do(m.t.Context(), method, path, nil, body, answer)
}

// await waits until the node says of another one what is wanted.
func (m *machine) await(other *machine, wanted func(*api.Node) bool) (id string) {
	m.t.Helper()
	err := testenv.Poll(5*time.Minute, func() error { // shards move slowly under the race detector
		all := m.nodes()
		for i := range all {
			if all[i].Address == other.address() && wanted(&all[i]) {
				id = all[i].ID
				return nil
			}
		}
		return fmt.Errorf("%s is not as expected: %+v", other.address(), all)
	})
	if err != nil {
		m.t.Fatal(err)
	}
	return id
}

// connect connects a client with a stored session.
func (m *machine) connect(id string) (conn *servertest.Client, present bool) {
	m.t.Helper()
	p := mqtt.Connect{Version: mqtt.V5, ClientID: id}
	p.Properties.SetSessionExpiry(3600)
	var ack mqtt.Connack
	testenv.Until(m.t, "the session stays at a machine", func() bool {
		conn, ack = servertest.Connect(m.t, m.Addrs()[0], p)
		return ack.Reason != mqtt.UseAnotherServer && ack.Reason != mqtt.ServerUnavailable
	})
	if ack.Reason != mqtt.Success {
		m.t.Fatalf("%s is refused: %v", id, ack.Reason)
	}
	return conn, ack.SessionPresent
}

// ask connects a client, sends a packet unless it is nil, and returns the first one that comes
// back. If the session moves to another node meanwhile, the client does all this again. If the
// test stalls for 10 seconds, ask can fail with EOF, because the nodes then give up their
// connection for proxied clients.
func (m *machine) ask(id string, p mqtt.Packet) (answer mqtt.Packet, present bool) {
	m.t.Helper()
	for range 10 {
		var conn *servertest.Client
		conn, present = m.connect(id)
		if p != nil {
			// If this fails, the node has closed the connection, and its DISCONNECT says why.
			_ = conn.TrySend(p)
		}
		answer = conn.Receive()
		if d, ok := answer.(*mqtt.Disconnect); !ok || d.Reason != mqtt.UseAnotherServer {
			break
		}
	}
	return answer, present
}

func hasAll(n *api.Node) bool { return n.Copies == 100 }

// toleratesOneFailure reports whether all of three nodes have their votes. Until then, the first
// node is a majority by itself, and the others are none.
func toleratesOneFailure(n *api.Node) bool { return n.Cluster.Tolerates == 1 }

// A session goes on when the first node comes back with an empty disk, and when it is drained,
// removed and stopped.
func TestAMachineIsReplaced(t *testing.T) {
	t.Parallel()
	secret := cluster.NewSecret()
	a, b, c := trio(t, secret)
	b.subscribe("x")

	first := c.await(a, hasAll)
	a.stop()
	a.dir, a.lines = newMachine(t, "", secret).dir, []string{"cluster_bootstrap false"}
	a.start() // it has no seed, so the others must invite it
	old := c.await(a, hasAll)
	if all := c.nodes(); len(all) != 3 || old == first {
		t.Fatalf("%s is not replaced: %+v", first, all)
	}
	c.await(c, func(n *api.Node) bool {
		return n.Cluster.Tolerates == 1 && len(n.Cluster.Problems) == 0 && n.DrainRisk != ""
	})
	b.do("POST", "/nodes/"+old+"/drain", map[string]any{"seconds": 0}, nil)
	b.await(a, func(n *api.Node) bool { return n.State == "drained" })
	b.do("DELETE", "/nodes/"+old, nil, nil)
	a.stop()
	if all := c.nodes(); len(all) != 2 {
		t.Errorf("there are %d machines after one of three was removed", len(all))
	}

	b.publish()
	c.expect("x")
	b.stop()
	testenv.Until(t, "one of two is not ready", func() bool {
		err := c.admin.Ready(t.Context())
		return err != nil && strings.Contains(err.Error(), "no quorum")
	})
	c.await(c, func(n *api.Node) bool {
		return !n.Cluster.Quorum && n.Cluster.WithoutQuorum == 256 && len(n.Cluster.Problems) == 2
	})
	c.stop()
}

func TestAStrangerIsNotLetIn(t *testing.T) {
	t.Parallel()
	a := newMachine(t, "", cluster.NewSecret())
	a.start()
	defer a.stop()
	b := newMachine(t, a.address(), cluster.NewSecret())
	var log testenv.Buffer
	s, err := unio.New(b.config(), slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	started := make(chan error, 1)
	go func() { started <- s.Start() }()
	testenv.Until(t, "two attempts to join have failed", func() bool {
		if len(started) > 0 {
			t.Fatalf("a machine with another secret is in the cluster: %v", <-started)
		}
		return strings.Count(log.String(), "no node has admitted this one") >= 2
	})
	if all := a.nodes(); len(all) != 1 {
		t.Errorf("the cluster has %d machines", len(all))
	}
	if err := s.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
	if err := <-started; err == nil {
		t.Error("the start succeeded")
	}
}

func TestAWrongSecretIsExplained(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "", "short")
	s, err := unio.New(m.config(), nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Start(); err == nil || !strings.Contains(err.Error(), "at least 32") {
		t.Errorf("got %v, want what is wrong with the secret", err)
	}
}

// If the store cannot be opened, the node says so and stops.
func TestAMachineWithADamagedStoreStops(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "", cluster.NewSecret())
	servertest.Write(t, m.config().StorePath(), "no folder")
	s, err := unio.New(m.config(), nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Start(); err == nil {
		t.Error("the machine runs")
	}
}

func TestAMachineThatHasLostAFolderDoesNotStart(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "", "")
	m.start()
	m.stop()
	folder := m.config().ClusterFolder()
	for _, dir := range []string{
		m.config().StorePath(), filepath.Join(folder, "logs"),
		filepath.Join(folder, "machine.json"),
	} {
		if err := os.Rename(dir, dir+".away"); err != nil {
			t.Fatal(err)
		}
		err := m.startError()
		_, checked := cluster.CheckState(m.config())
		for _, err := range []error{err, checked} {
			if err == nil || !strings.Contains(err.Error(), dir+" is missing") {
				t.Errorf("got %v", err)
			}
		}
		if err := os.Rename(dir+".away", dir); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAMachineWithoutDataBeginsNoCluster(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "", "")
	m.lines = []string{"cluster_data false"}
	err := m.startError()
	if err == nil || !strings.Contains(err.Error(), "cannot create a cluster") {
		t.Errorf("it begins one: %v", err)
	}
}

// trio starts a cluster of three nodes, and waits until all have the data.
func trio(t *testing.T, secret string, lines ...string) (a, b, c *machine) {
	t.Helper()
	a = newMachine(t, "", secret)
	b, c = newMachine(t, a.address(), secret), newMachine(t, a.address(), secret)
	for _, m := range []*machine{a, b, c} {
		m.more = lines
		m.start()
	}
	for _, m := range []*machine{b, c} {
		a.await(m, hasAll)
	}
	a.await(a, toleratesOneFailure)
	return a, b, c
}

// subscribe makes a session that has subscribed to the topic "t".
func (m *machine) subscribe(id string) {
	m.t.Helper()
	p, _ := m.ask(id, &mqtt.Subscribe{
		PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "t", Options: 1}},
	})
	if _, ok := p.(*mqtt.Suback); !ok {
		m.t.Fatalf("got %+v, want a SUBACK", p)
	}
}

// publish publishes a message to the topic "t", and retains it.
func (m *machine) publish() {
	m.t.Helper()
	p, _ := m.ask("publisher", &mqtt.Publish{
		PacketID: 1, QoS: 1, Retain: true, Topic: []byte("t"), Payload: []byte("p"),
	})
	if _, ok := p.(*mqtt.Ack); !ok {
		m.t.Fatalf("got %+v, want a PUBACK", p)
	}
}

// expect checks that a session is there, and gets the message of publish.
func (m *machine) expect(id string) {
	m.t.Helper()
	p, present := m.ask(id, nil)
	if !present {
		m.t.Error("the session is lost")
	}
	if message, ok := p.(*mqtt.Publish); !ok || string(message.Topic) != "t" {
		m.t.Errorf("got %v %+v, want the message that was sent before", p.Type(), p)
	}
}
