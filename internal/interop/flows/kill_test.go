//go:build e2e && unix

package flows

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/auth/servers"
	"github.com/uniomq/unio/internal/cli/clitest"
	"github.com/uniomq/unio/internal/client"
	"github.com/uniomq/unio/internal/testenv"
	"github.com/uniomq/unio/mqtt"
)

var (
	seeds  = flag.Int("seeds", 1, "the number of runs")
	first  = flag.Uint64("seed", 1, "the seed of the first run")
	outage = flag.Duration("outage", time.Second, "how long all targets are away in the first run")
	load   = flag.Int("load", 1, "how many messages are in flight; each makes up to 100 a second")
)

func TestMain(m *testing.M) { os.Exit(clitest.Main(m)) }

const patience = 3 * time.Minute

// Each message that the broker has acknowledged must be in all targets. The broker is killed while
// it has wrong passwords, and while the targets are slow or away. All connections go through a
// proxy, most of them with TLS and a client certificate.
func TestNoAcknowledgedMessageIsMissing(t *testing.T) {
	w := &world{t: t, dir: t.TempDir(), port: testenv.FreePort(t)}
	w.openGate()
	w.configure(w.databases(), w.queues(), w.webServers(), w.aws())
	w.life("not "+servers.Password, func(broker *testenv.Process) {
		for _, to := range w.targets {
			if strings.Contains(to.connector, "password_file") {
				broker.Await("action " + to.name + ", tries again")
			}
		}
	})
	for seed := *first; seed < *first+uint64(*seeds); seed++ {
		random := rand.New(rand.NewPCG(seed, 1))
		some := func() { pause(time.Duration(50+random.IntN(300)) * time.Millisecond) }
		for _, away := range []bool{true, false, true} {
			w.life(servers.Password, func(*testenv.Process) {
				w.network.Delay(time.Duration(random.IntN(2)*random.IntN(100)) * time.Millisecond)
				if some(); away {
					w.network.Cut(true)
				}
				some()
			})
		}
		w.life(servers.Password, func(broker *testenv.Process) {
			if some(); seed == *first {
				w.network.Cut(true)
				pause(*outage)
				w.network.Cut(false)
			}
			w.stop()
			w.check(broker)
		})
		t.Logf("seed %d: all %d acknowledged messages are in %d targets",
			seed, len(w.acknowledged), len(w.targets))
	}
}

func pause(d time.Duration) { <-time.After(d) }

// world has the targets, and what the broker needs.
type world struct {
	t       *testing.T
	dir     string
	port    int
	targets []target
	gate

	stop func()       // ends the publisher
	sent atomic.Int64 // how many messages were published

	mu           sync.Mutex
	acknowledged []int
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) write(name, text string) {
	text = strings.ReplaceAll(text, "DIR/", w.dir+"/")
	w.must(os.WriteFile(filepath.Join(w.dir, name), []byte(text), 0o600))
}

func (w *world) configure(all ...[]target) {
	w.targets = slices.Concat(all...)
	var file strings.Builder
	file.WriteString("[flow.all]\nsql = 'SELECT id, payload.n AS n FROM \"a\"'\n")
	for _, to := range w.targets {
		fmt.Fprintf(&file, "[[flow.all.action]]\nconnector = '%s'\norder_by = 'payload.n'\n%s\n"+
			"[connector.%[1]s]\n%[3]s\n", to.name, to.action, to.connector)
		if to.name != "file" {
			fmt.Fprintf(&file, "proxy = 'http://127.0.0.1:%d'\nca_file = 'DIR/cert'\n"+
				"cert_file = 'DIR/cert'\nkey_file = 'DIR/key'\n", w.network.Port())
		}
	}
	w.write("flows.toml", file.String())
	w.write("unio.conf", fmt.Sprintf("listener %d 127.0.0.1\nallow_anonymous true\nuser root\n"+
		"persistence true\npersistence_location DIR/\nflow_file DIR/flows.toml\nadmin_listener off\n",
		w.port))
}

// life starts the broker, calls meanwhile while a client publishes, and kills the broker.
func (w *world) life(password string, meanwhile func(*testenv.Process)) {
	w.write("password", password)
	w.write("guest", strings.Replace(password, servers.Password, "guest", 1))
	w.network.Cut(false)
	w.network.Delay(0)
	broker := testenv.Start(w.t,
		exec.Command(clitest.Binary, "-c", filepath.Join(w.dir, "unio.conf")))
	broker.Await(" running$")
	nc, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", w.port))
	w.must(err)
	ctx, cancel := context.WithTimeout(w.t.Context(), patience)
	defer cancel()
	c, err := client.Connect(ctx, nc, client.Options{
		Connect: mqtt.Connect{Version: mqtt.V5, ClientID: "device", CleanStart: true},
	})
	w.must(err)
	if !w.publish(c) {
		w.t.Fatalf("the broker takes no message\n%s", broker.Text())
	}
	var publishing sync.WaitGroup
	for range *load {
		publishing.Go(func() {
			for w.publish(c) {
				pause(10 * time.Millisecond)
			}
		})
	}
	w.stop = func() {
		_ = c.Close()
		publishing.Wait()
	}
	defer w.stop()
	meanwhile(broker)
	broker.Kill()
	for _, bad := range []string{servers.Password, "DATA RACE", "panic"} {
		if strings.Contains(broker.Text(), bad) {
			w.t.Fatalf("the log has %q:\n%s", bad, broker.Text())
		}
	}
}

// publish publishes the next number, and reports whether the broker has acknowledged it.
func (w *world) publish(c *client.Client) bool {
	n := firstNumber + int(w.sent.Add(1))
	d, err := c.Publish(context.Background(), &mqtt.Publish{
		Topic: []byte("a"), QoS: 1, Payload: fmt.Appendf(nil, `{"n":%d}`, n),
	})
	if err != nil {
		return false
	}
	select {
	case <-d.Done():
	case <-c.Done():
		return false
	case <-time.After(patience):
		w.t.Errorf("message %d is not acknowledged", n)
		return false
	}
	if !d.Reason().Failed() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.acknowledged = append(w.acknowledged, n)
	}
	return !d.Reason().Failed()
}

// The numbers of messages differ from all others in what a target tells.
const firstNumber = 700_000

var number = regexp.MustCompile(`\b7\d{5}\b`)

// check waits until all targets have all acknowledged messages.
func (w *world) check(broker *testenv.Process) {
	for _, to := range w.targets {
		if err := testenv.Poll(patience, func() error {
			err := w.complete(to)
			if err != nil && strings.Contains(broker.Text(), "gives up") {
				w.t.Fatalf("%v\n%s", err, broker.Text())
			}
			return err
		}); err != nil {
			w.t.Fatalf("%v\n%s", err, broker.Text())
		}
	}
}

// complete returns an error if a target lacks acknowledged messages.
func (w *world) complete(to target) error {
	got := make(map[string]int)
	for _, n := range number.FindAllString(to.content(), -1) {
		if got[n]++; got[n] > 1 && strings.Contains(to.action, "INSERT") {
			w.t.Fatalf("%s has message %s with two ids", to.name, n)
		}
	}
	missing := slices.DeleteFunc(slices.Clone(w.acknowledged),
		func(n int) bool { return got[strconv.Itoa(n)] > 0 })
	if len(missing) > 0 {
		return fmt.Errorf("%s lacks %d of %d acknowledged messages",
			to.name, len(missing), len(w.acknowledged))
	}
	return nil
}
