//go:build e2e

package compat

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// node is a broker's folder and configuration, which one version after the other runs.
type node struct {
	dir, conf           string
	addr, admin, socket servertest.Addr // for MQTT, and for operators
	volatile            bool            // without persistence
	logins              servertest.Addr // for the users of a load, after prepareTraffic
	member              string          // its address in a cluster
	sections            []section
	process             *testenv.Process
}

// section is a part of a configuration, for the versions that have an option.
type section struct {
	needs string // empty for all versions
	lines []string
}

func newNode(t *testing.T) *node {
	t.Helper()
	dir, err := os.MkdirTemp("", "unio") // t.TempDir may be too long for a socket
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	must(t, os.Mkdir(filepath.Join(dir, "data"), 0o700))
	return &node{
		dir: dir, conf: filepath.Join(dir, "unio.conf"),
		addr: freeAddr(t), admin: freeAddr(t),
		socket: servertest.Addr(filepath.Join(dir, "admin.sock")),
	}
}

func freeAddr(t *testing.T) servertest.Addr {
	t.Helper()
	return servertest.Addr(fmt.Sprint("127.0.0.1:", testenv.FreePort(t)))
}

// listener returns the line of a configuration that listens on an address.
func listener(option string, addr servertest.Addr) string {
	host, port, _ := strings.Cut(addr.String(), ":")
	return option + " " + port + " " + host
}

// add adds a section to the configuration.
func (n *node) add(needs string, lines ...string) {
	n.sections = append(n.sections, section{needs, lines})
}

// configure writes the configuration for a version.
func (n *node) configure(t *testing.T, v *version) {
	t.Helper()
	lines := []string{
		"per_listener_settings true", "sys_interval 1",
		fmt.Sprint("persistence ", !n.volatile), "persistence_location " + n.dir + "/data/",
	}
	if os.Geteuid() == 0 {
		lines = append(lines, "user root")
	}
	if v.has(t, "admin_listener") { // in place of the default ones, which all brokers share
		lines = append(lines, listener("admin_listener", n.admin),
			"admin_listener 0 "+n.socket.String())
	}
	lines = append(lines, listener("listener", n.addr), "allow_anonymous true")
	for _, s := range n.sections {
		if s.needs == "" || v.has(t, s.needs) {
			lines = append(lines, s.lines...)
		}
	}
	write(t, n.conf, strings.Join(lines, "\n")+"\n")
}

// launch starts a version, and does not wait for it. If the test fails, it shows the log's end.
func (n *node) launch(t *testing.T, v *version) {
	t.Helper()
	n.configure(t, v)
	p := testenv.Start(t, command(n.dir, v.binary, "-c", n.conf))
	n.process = p
	t.Cleanup(func() {
		if t.Failed() {
			log := slices.DeleteFunc(p.Since(0), routine.MatchString)
			t.Logf("%s at %s:\n%s", v.name, n.addr, strings.Join(log[max(0, len(log)-30):], "\n"))
		}
	})
}

// routine matches the lines that a broker logs at each start, and for each client.
var routine = regexp.MustCompile(
	`: (Opening|New c|Config loaded|Client \S+ .*(connection|disconnected|closed by client)\.$)`)

// running matches the line that a broker logs when it serves clients.
const running = "unio version .* running$"

// start starts a version, and waits until it runs.
func (n *node) start(t *testing.T, v *version) {
	t.Helper()
	n.launch(t, v)
	n.process.Await(running)
}

// expectRefusedStart checks that a version does not run on the node's data, and that its error has
// a word.
func (n *node) expectRefusedStart(t *testing.T, v *version, word string) {
	t.Helper()
	n.launch(t, v)
	if _, err := n.process.Find(running); err == nil {
		t.Fatalf("%s runs on the data", v.name)
	}
	status, said := n.process.Status(), n.process.Text()
	isExplained := regexp.MustCompile("Error.*" + word).MatchString(said)
	if status == 0 || !isExplained || strings.Contains(said, "panic") {
		t.Fatalf("%s does not refuse the %s of the data:\n%s", v.name, word, said)
	}
}

// stop ends the broker with SIGTERM.
func (n *node) stop(t *testing.T) {
	t.Helper()
	must(t, n.process.Stop())
}

// operate prepares a run of a command for operators.
func (n *node) operate(v *version, args ...string) *exec.Cmd {
	return v.command(append(args, "--socket", n.socket.String())...)
}

// object is a JSON object.
type object = map[string]any

// list is an answer of the admin API with several items.
type list[T any] struct{ Items []T }

// ask sends a request to the admin API, and decodes the answer.
func ask[T any](t *testing.T, n *node, method, path string, in any) T {
	t.Helper()
	body, err := request(n.socket, "", method, "/api/v1"+path, in)
	must(t, err)
	return decode[T](t, cmp.Or(body, "null"))[0]
}

// request sends an HTTP request with in as JSON, unless in is nil. It returns the answer's body, or
// an error unless the status is a success.
func request(addr net.Addr, authorization, method, path string, in any) (string, error) {
	var body bytes.Buffer
	if in != nil {
		if err := json.NewEncoder(&body).Encode(in); err != nil {
			return "", err
		}
	}
	r, err := http.NewRequest(method, "http://localhost"+path, &body)
	if err != nil {
		return "", err
	}
	if in != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	if authorization != "" {
		r.Header.Set("Authorization", authorization)
	}
	client := http.Client{Timeout: testenv.Patience, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, addr.Network(), addr.String())
		},
	}}
	answer, err := client.Do(r)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: %s: %s", method, path, answer.Status, text)
	}
	return string(text), err
}
