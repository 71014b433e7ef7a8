//go:build e2e

package alerts

import (
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/pki"
	"github.com/uniomq/unio/mqtt"
)

// A service is an HTTP server that can be down, and remembers the requests that it has accepted.
type service struct {
	url    string
	isDown atomic.Bool
	got    testenv.Buffer
}

func newService(t *testing.T) *service {
	t.Helper()
	s := new(service)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.isDown.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		var event struct{ Event, Kind, Text string }
		_ = json.NewDecoder(r.Body).Decode(&event) // Only a notifier gets such events.
		fmt.Fprintln(&s.got, event.Event, event.Kind, event.Text)
	}))
	t.Cleanup(server.Close)
	s.url = server.URL
	return s
}

func (s *service) stop() (start func()) {
	s.isDown.Store(true)
	return func() { s.isDown.Store(false) }
}

// A scene is a broker with two notifiers and a flow to a target.
type scene struct {
	t                     *testing.T
	node                  *clitest.Node
	phone, pager, storage *service
	flowFile              string // This is the line of a configuration.
}

func newScene(t *testing.T) *scene {
	t.Helper()
	s := &scene{t: t, phone: newService(t), pager: newService(t), storage: newService(t)}
	var flows []string
	for name, to := range map[string]*service{"phone": s.phone, "pager": s.pager, "db": s.storage} {
		from := "$events/problem/+"
		if to == s.storage {
			from = "readings"
		}
		flows = append(flows, fmt.Sprintf("[connector.%[1]s]\ntype = 'http'\nurl = %[2]q\n"+
			"[flow.%[1]s]\nsql = \"SELECT * FROM '%[3]s'\"\naction = [{connector = '%[1]s'}]",
			name, to.url, from))
	}
	s.flowFile = "flow_file " + clitest.File(t, flows...)
	s.node = clitest.NewNode(t, nodetest.OnPort(t, "allow_anonymous true", s.flowFile))
	s.node.DataDir = s.node.Dir
	return s
}

func (s *scene) start(lines ...string) {
	s.node.Lines = append(s.node.Lines, lines...)
	s.node.Start()
}

func (s *scene) startOnVolume() *volume {
	v := newVolume(s.t)
	s.node.DataDir = v.dir
	s.start()
	return v
}

func (s *scene) connect() *servertest.Client {
	c := clitest.Dial(s.t, s.node.Port, mqtt.V5)
	c.Connect(mqtt.Connect{Version: mqtt.V5, CleanStart: true})
	return c
}

// write sends a message that the broker must store, and does not wait for the answer.
func (s *scene) write(c *servertest.Client) {
	c.Send(&mqtt.Publish{
		Topic: []byte("a"), Payload: []byte("1"), QoS: 1, PacketID: 1, Retain: true,
	})
}

// status returns a line for each problem of a kind.
func (s *scene) status(kind string) string {
	var problems struct{ Items []api.Finding }
	err := s.node.Admin().Do(s.t.Context(), http.MethodGet, "/problems", nil, nil, &problems)
	if err != nil {
		s.t.Fatal(err)
	}
	var lines []string
	for _, p := range problems.Items {
		if p.Kind == kind && p.Severity == api.SeverityError {
			lines = append(lines, p.Text)
		}
	}
	return strings.Join(lines, "\n")
}

func (s *scene) metrics() string {
	conn, err := net.Dial("unix", s.node.AdminSocket)
	if err != nil {
		s.t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, "GET /metrics HTTP/1.0\r\nHost: localhost\r\n\r\n")
	page, err := io.ReadAll(conn)
	if err != nil || !strings.Contains(string(page), "unio_uptime_seconds") {
		s.t.Fatalf("the metrics: %.500s, %v", page, err)
	}
	return string(page)
}

// await waits until a text matches a pattern or, without want, until it does not.
func (s *scene) await(what string, read func() string, pattern string, want bool) {
	s.t.Helper()
	matcher := regexp.MustCompile(pattern)
	err := testenv.Poll(4*time.Minute, func() error {
		if text := read(); matcher.MatchString(text) != want {
			return fmt.Errorf("%s: want a match of %q: %v\n%.2000s", what, pattern, want, text)
		}
		return nil
	})
	if err != nil {
		s.t.Fatal(err)
	}
}

// A dependency is something that a broker needs. The texts are patterns.
type dependency struct {
	kind, problem string
	// The log names the beginning and the end.
	begun, ended string
	// fail starts the broker, breaks the thing, and returns the function that mends it.
	fail func(*scene) (mend func())
}

var dependencies = map[string]dependency{
	"full disk": {"store", "disk is full", "disk is full", "has space again", fillDisk},
	"hung disk": {"store", "disk does not respond", "not respond", "responds again", hangDisk},
	"memory":    {"broker", "memory_limit", "eighths of memory", "room for messages", fillMemory},
	"descriptors": {
		"broker", "too many open files", "too many open files", "has ended.*open files", useUpFiles,
	},
	"certificate": {
		"certificate", "expired", "begun.*certificate", "ended.*certificate", expireCertificate,
	},
	"login backend": {"broker", "by http failed", "begun.*http", "ended.*http", stopLogins},
	"bridge": {
		"bridge", "not connected", "(?i)bridge.*cloud.*refused", "(?i)bridge.*cloud.*connected",
		stopRemote,
	},
	"target":   {"flow", "action db is failing", "db.*503", "db, has recovered", stopTarget},
	"notifier": {"flow", "pager is failing", "pager.*503", "pager, has recovered", stopPager},
	"node":     {"machine", "is not responding", "(?i)cluster: .*lost", "(?i)cluster: ", killNode},
}

func TestWhatBreaksIsNamedEverywhereAndRecovers(t *testing.T) {
	t.Parallel()
	skipInGate(t)
	var rows sync.WaitGroup // They only wait, so they need not take turns as parallel tests do.
	for name, d := range dependencies {
		rows.Go(func() { t.Run(name, d.check) })
	}
	rows.Go(func() { t.Run("failing disk", checkFailingDisk) })
	rows.Wait()
}

func (d dependency) check(t *testing.T) {
	s := newScene(t)
	mend := d.fail(s)
	status := func() string { return s.status(d.kind) }
	metric := fmt.Sprintf(`unio_problems\{kind="%s",severity="error"\} [1-9]`, d.kind)
	event := " " + d.kind + " .*" + d.problem
	s.await("notification", s.phone.got.String, "problem.raised"+event, true)
	s.await("status", status, d.problem, true)
	s.await("metric", s.metrics, metric, true)
	s.await("log", s.node.Text, d.begun, true)

	mark := s.node.Mark()
	mend()
	s.await("notification", s.phone.got.String, "problem.resolved"+event, true)
	s.await("status", status, ".", false)
	s.await("metric", s.metrics, metric, false)
	s.await("log", func() string { return strings.Join(s.node.Since(mark), "\n") }, d.ended, true)
}

// checkFailingDisk differs from the others, because the broker ends. So status and metric tell of
// it only after the next start.
func checkFailingDisk(t *testing.T) {
	s := newScene(t)
	v := s.startOnVolume()
	c := s.connect()
	repair := v.fail()
	s.write(c)
	s.await("notification", s.phone.got.String, "raised broker the broker stops: store", true)
	s.node.Await("store: .* has failed")
	if s.node.Status() == 0 {
		t.Error("the broker has ended without an error")
	}
	repair()
	s.start()
	s.await("notification", s.phone.got.String, "raised broker the broker crashed", true)
	s.await("metric", s.metrics, `unio_problems\{kind="broker",severity="warning"\} 1`, true)
	s.node.Await("has not ended in order")
	if errors := s.status("broker") + s.status("store"); errors != "" {
		t.Errorf("after the repair: %s", errors)
	}
}

func fillDisk(s *scene) func() { return s.startOnVolume().fill() }

func hangDisk(s *scene) func() {
	thaw := s.startOnVolume().freeze()
	s.await("readiness", func() string { return fmt.Sprint(s.node.Admin().Ready(s.t.Context())) },
		"does not respond", true)
	return thaw
}

func fillMemory(s *scene) func() {
	s.start("memory_limit 64000000")
	c, stored := s.connect(), 0
	retain := func(n, size int) mqtt.ReasonCode {
		return c.PublishPacket(mqtt.Publish{
			Topic: fmt.Append(nil, "big/", n), Payload: make([]byte, size), QoS: 1, Retain: true,
		})
	}
	s.await("status", func() string {
		for !retain(stored, 100_000).Failed() {
			stored++
		}
		return s.phone.got.String()
	}, "memory_limit", true)
	return func() {
		for n := range stored {
			if code := retain(n, 0); code.Failed() {
				s.t.Fatalf("clearing a topic: %v", code)
			}
		}
	}
}

func useUpFiles(s *scene) func() {
	const limit = 200
	s.node.Prepare = func(cmd *exec.Cmd) {
		script := fmt.Sprint("ulimit -n ", limit, `; exec "$@"`)
		cmd.Args = append([]string{"sh", "-c", script, "sh"}, cmd.Args...)
		cmd.Path = "/bin/sh"
	}
	s.start()
	var clients []*servertest.Client
	// The broker may have had a file open for a moment, so clients keep coming.
	s.await("notification", func() string {
		for isAccepted := true; isAccepted; {
			c := clitest.Dial(s.t, s.node.Port, mqtt.V5)
			ack, err := c.TryConnect(mqtt.Connect{Version: mqtt.V5, CleanStart: true})
			isAccepted = err == nil && !ack.Reason.Failed()
			if isAccepted {
				clients = append(clients, c)
			} else {
				_ = c.Close() // The broker has closed it already.
			}
		}
		return s.phone.got.String()
	}, "raised broker .*too many open files", true)
	return func() {
		for _, c := range clients {
			if err := c.Close(); err != nil {
				s.t.Error(err)
			}
		}
	}
}

func expireCertificate(s *scene) func() {
	issue := func(end time.Time) {
		template := &x509.Certificate{NotBefore: end.AddDate(-2, 0, 0), NotAfter: end}
		pair, err := pki.Issue(template, nil, nil)
		if err != nil {
			s.t.Fatal(err)
		}
		key, err := pair.KeyPEM()
		if err != nil {
			s.t.Fatal(err)
		}
		servertest.Write(s.t, s.node.Dir+"/server.pem", string(pair.CertPEM())+string(key))
	}
	issue(time.Now().Add(-time.Hour))
	s.start("certfile DIR/server.pem", "keyfile DIR/server.pem")
	return func() {
		issue(time.Now().AddDate(1, 0, 0))
		s.node.Signal(syscall.SIGHUP)
	}
}

func stopLogins(s *scene) func() {
	backend := newService(s.t)
	s.start("auth_http_url "+backend.url, "auth_http_reply status")
	restart := backend.stop()
	s.connect()
	return func() {
		restart()
		s.await("status", func() string {
			s.connect()
			return s.status("broker")
		}, ".", false)
	}
}

func stopRemote(s *scene) func() {
	remote := clitest.StartNode(s.t, "allow_anonymous true")
	s.start("connection cloud", "address "+remote.Address(), "topic a out 1", "restart_timeout 1")
	remote.Terminate()
	return remote.Start
}

func stopTarget(s *scene) func() {
	s.start()
	restart := s.storage.stop()
	s.connect().Publish("readings", "1", 1)
	return restart
}

// stopPager also stops the target, so that the notifier has something to send.
func stopPager(s *scene) func() {
	restartPager, restartTarget := s.pager.stop(), stopTarget(s)
	return func() {
		restartPager()
		restartTarget()
	}
}

func killNode(s *scene) func() {
	nodes := clitest.StartCluster(s.t, 3, s.flowFile)
	s.node = nodes[0]
	nodes[2].Kill()
	return nodes[2].Start
}
