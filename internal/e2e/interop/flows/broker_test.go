//go:build e2e && unix

package flows

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/sink/prometheus"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servers"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// world has the broker, its targets, and the account of the messages.
type world struct {
	t       *testing.T
	dir     string
	targets []*target
	gate

	step   string
	broker *clitest.Node
	admin  *client.Client

	sent              atomic.Int64
	once, atLeastOnce []string       // the numbers of good messages that were acknowledged
	letters           map[string]int // how many bad ones each target has got
}

func newWorld(t *testing.T) *world {
	c := nodetest.OnPort(t, "allow_anonymous true", "flow_file DIR/flows.toml",
		fmt.Sprint("admin_listener ", testenv.FreePort(t)))
	c.DataDir = c.Dir
	w := &world{t: t, dir: c.Dir, broker: clitest.NewNode(t, c), letters: make(map[string]int)}
	w.broker.Prepare = func(cmd *exec.Cmd) {
		cmd.Env = append(os.Environ(), clock.Variable+"="+filepath.Join(w.dir, "clock"))
	}
	w.openGate()
	return w
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) fatal(err error) { w.t.Fatalf("%s: %v\n%s", w.step, err, w.broker.Text()) }

func (w *world) write(name, text string) {
	text = strings.ReplaceAll(text, "DIR/", w.dir+"/")
	w.must(os.WriteFile(filepath.Join(w.dir, name), []byte(text), 0o600))
}

// configure gives each target a flow with its name.
func (w *world) configure() {
	for kind := range flow.Kinds {
		has := func(to *target) bool { return strings.HasPrefix(to.connector, "type = '"+kind+"'") }
		// Prometheus fetches the latest values, so the contract for messages does not apply to it.
		sends := kind != flowfile.Publish && kind != prometheus.Type
		if *only == "" && sends && !slices.ContainsFunc(w.targets, has) {
			w.t.Fatalf("no target has the type %s", kind)
		}
	}
	var file strings.Builder
	for _, to := range w.targets {
		fmt.Fprintf(&file, `[flow.%[1]s]
sql = '''SELECT id, payload.n AS n, payload.v AS v, payload.text AS text, payload.to AS place%[2]s
  FROM "all", "only/%[1]s"'''
[[flow.%[1]s.action]]
connector = '%[1]s'
%[3]s
[connector.%[1]s]
%[4]s
`, to.name, to.columns, to.action, to.connector)
		if !to.local {
			fmt.Fprintf(&file, "proxy = 'http://127.0.0.1:%d'\nca_file = 'DIR/cert'\n"+
				"cert_file = 'DIR/cert'\nkey_file = 'DIR/key'\n", w.network.Port())
		}
	}
	w.write("flows.toml", file.String())
	w.write("clock", "-6h")
}

// start starts the broker with a password for the targets.
func (w *world) start(password string) {
	w.write("password", password)
	w.write("twice", password+password)
	w.write("guest", strings.Replace(password, servers.Password, "guest", 1))
	w.broker.Start()
	w.admin = w.broker.Admin()
}

func (w *world) kill() {
	w.broker.Kill()
	for _, bad := range []string{servers.Password, "DATA RACE", "panic"} {
		if strings.Contains(w.broker.Text(), bad) {
			w.fatal(fmt.Errorf("the log has %q", bad))
		}
	}
}

// status returns the flows by their names. It fails at once at a dead letter too many.
func (w *world) status() map[string]flow.Status {
	var list struct{ Items []flow.Status }
	w.must(w.admin.Do(w.t.Context(), http.MethodGet, "/flows", nil, nil, &list))
	all := make(map[string]flow.Status)
	for _, f := range list.Items {
		maps.DeleteFunc(f.Actions[0].Dropped, func(_ string, n int64) bool { return n == 0 })
		if all[f.Name] = f; f.Letters > w.letters[f.Name] {
			w.fatal(fmt.Errorf("%s has given up a good message: %+v", f.Name, f.Actions[0]))
		}
	}
	if len(all) != len(w.targets) {
		w.fatal(fmt.Errorf("the API tells %d of %d flows", len(all), len(w.targets)))
	}
	return all
}

// packet is a message with its number.
type packet struct {
	*mqtt.Publish
	n string
}

func (w *world) packet(topic string, differs message) packet {
	n := int(w.sent.Add(1))
	m := message{"n": firstNumber + n, "v": 1, "text": "1", "to": "t"}
	maps.Copy(m, differs)
	payload, _ := json.Marshal(m) // it has only numbers and texts
	return packet{
		&mqtt.Publish{Topic: []byte(topic), QoS: 1, PacketID: uint16(n) | 1<<15, Payload: payload},
		strconv.Itoa(firstNumber + n),
	}
}

func (w *world) connect(id string) *servertest.Client {
	c, _ := servertest.Connect(w.t, servertest.Addr(w.broker.Address()),
		mqtt.Connect{Version: mqtt.V311, ClientID: id, CleanStart: true})
	return c
}

// send publishes good messages with one write, and others in their midst.
func (w *world) send(client string, good int, others []packet) {
	var all []mqtt.Packet
	for i := range good {
		if i == good/2 {
			for _, p := range others {
				all = append(all, p.Publish)
			}
		}
		p := w.packet("all", nil)
		all, w.once = append(all, p.Publish), append(w.once, p.n)
	}
	c := w.connect(client)
	defer c.Close()
	c.Send(all...)
	for range all {
		servertest.Expect[*mqtt.Ack](c)
	}
}

// publishUntilKilled has clients publish up to 100 messages a second each.
func (w *world) publishUntilKilled(clients int) (wait func()) {
	var all sync.WaitGroup
	var mu sync.Mutex
	for i := range clients {
		c := w.connect(fmt.Sprint("device", i))
		publish := func() bool {
			p := w.packet("all", nil)
			_, err := c.TryPublish(*p.Publish)
			if err == nil {
				mu.Lock()
				defer mu.Unlock()
				w.atLeastOnce = append(w.atLeastOnce, p.n)
			}
			return err == nil
		}
		if !publish() {
			w.fatal(fmt.Errorf("the broker takes no message of client %d", i))
		}
		all.Go(func() {
			for publish() {
				pause(10 * time.Millisecond)
			}
		})
	}
	return all.Wait
}
