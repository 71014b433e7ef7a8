//go:build e2e

package monitoring

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestMain(m *testing.M) { os.Exit(clitest.Main(m)) }

// node is a running broker that has something to tell in all its numbers.
type node struct {
	t     *testing.T
	port  string // for clients
	admin string // the address of the admin listener
	key   string // for the admin listener
}

// run runs the command, and returns its standard output.
func run(t *testing.T, input string, args ...string) string {
	t.Helper()
	cmd := clitest.Command(t, "", args...)
	cmd.Stdin = strings.NewReader(input)
	var said strings.Builder
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("unio %s: %v\n%s", strings.Join(args, " "), err, &said)
	}
	return string(out)
}

// startBroker starts a broker with a store, passwords, a certificate and a bridge to nowhere. One
// client is away, and another was refused.
func startBroker(t *testing.T) *node {
	t.Helper()
	adminPort := testenv.FreePort(t)
	c := nodetest.OnPort(t, "allow_anonymous true", "password_file DIR/passwords",
		fmt.Sprintf("listener %d 127.0.0.1", testenv.FreePort(t)),
		"certfile DIR/localhost.crt", "keyfile DIR/localhost.key",
		fmt.Sprintf("admin_listener %d 127.0.0.1", adminPort),
		"max_queued_messages 5", "flow_file DIR/flows",
		"connection far", fmt.Sprintf("address 127.0.0.1:%d", testenv.FreePort(t)), "topic # out 1",
		"remote_clientid near")
	nodetest.NewCluster(t).Add(t, c)
	n := &node{t: t, port: fmt.Sprint(c.Port), admin: fmt.Sprint("127.0.0.1:", adminPort)}
	run(t, "", "cert", "server", "--dir", c.Dir, "localhost")
	run(t, "secret\nsecret\n", "passwd", "-c", filepath.Join(c.Dir, "passwords"), "ann")
	servertest.Write(t, filepath.Join(c.Dir, "flows"),
		`flow.f = {sql = "SELECT * FROM 'in'", action = [{topic = "out"}]}`)
	clitest.NewNode(t, c).Start()
	n.key = strings.TrimSpace(run(t, "", "admin", "key", "add", "prometheus", "--scope",
		"clients:read", "--socket", c.AdminSocket))

	run(t, "", "sub", "-p", n.port, "-i", "away", "-c", "-q", "1", "-t", "#", "-E")
	run(t, strings.Repeat("hello\n", 500), "pub", "-p", n.port, "-q", "1", "-t", "greeting", "-l")
	wrong := clitest.Command(t, "", "pub", "-p", n.port, "-u", "ann", "-P", "wrong",
		"-t", "a", "-n")
	if out, err := wrong.CombinedOutput(); err == nil {
		t.Errorf("a wrong password was accepted\n%s", out)
	}
	return n
}

// get reads a page of the admin listener.
func (n *node) get(path string) string {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), patience)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.admin+path, nil)
	if err != nil {
		n.t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+n.key)
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		n.t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != http.StatusOK {
		n.t.Fatalf("%s: %s %v\n%s", path, answer.Status, err, text)
	}
	return string(text)
}
