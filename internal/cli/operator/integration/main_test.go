//go:build e2e

package integration_test

import (
	"os"
	"os/exec"
	"strconv"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestMain(m *testing.M) { os.Exit(clitest.Main(m)) }

// site is a broker that runs, as an operator on its machine sees it.
type site struct {
	t      *testing.T
	conf   string // its configuration
	socket string // for operators
	port   string // for clients
	admin  string // the port for operators
	log    *clitest.Process
}

// start starts a broker whose configuration has more lines.
func start(t *testing.T, lines ...string) *site {
	t.Helper()
	admin := strconv.Itoa(testenv.FreePort(t))
	n := clitest.StartNode(t,
		append([]string{"allow_anonymous true", "admin_listener " + admin}, lines...)...)
	s := siteOf(t, n.Config)
	s.admin, s.log = admin, n.Process
	return s
}

// startWithStore is start for a test that creates bans, users or keys, and expects no warning.
func startWithStore(t *testing.T, lines ...string) *site {
	t.Helper()
	return start(t, append(lines, "persistence true", "persistence_location DIR/")...)
}

// siteOf returns an operator's view of a node.
func siteOf(t *testing.T, c *nodetest.Config) *site {
	return &site{t: t, conf: c.File(), socket: c.AdminSocket, port: strconv.Itoa(c.Port)}
}

// ask runs a command that asks the broker, and returns what it prints. The command must succeed.
func (s *site) ask(args ...string) string {
	s.t.Helper()
	status, out, errs := clitest.Unio(append(args, "-c", s.conf)...)
	if status != exit.OK || errs != "" {
		s.t.Fatalf("%q: status %d\n%s%s", args, status, out, errs)
	}
	return out
}

// fail runs a command that must fail with a status, and returns what it prints.
func (s *site) fail(status int, args ...string) string {
	s.t.Helper()
	got, out, errs := clitest.Unio(args...)
	if got != status {
		s.t.Errorf("%q: status %d, want %d\n%s%s", args, got, status, out, errs)
	}
	return out + errs
}

// connect connects a client until the end of the test. It has subscribed to everything.
func (s *site) connect(id string, flags ...string) *testenv.Process {
	s.t.Helper()
	args := append([]string{"sub", "-p", s.port, "-i", id, "-t", "#", "-d"}, flags...)
	p := testenv.Talk(s.t, exec.Command(clitest.Binary, args...))
	p.Await("^Subscribed")
	return p
}

// leave makes a stored session of a client that is away, and queues messages for it.
func (s *site) leave(id string, messages ...string) {
	s.t.Helper()
	s.run("sub", "-V", "5", "-x", "3600", "-i", id, "-c", "-q", "1", "-t", "to/"+id, "-E")
	s.awaitEnd(id)
	for _, m := range messages {
		s.run("pub", "-q", "1", "-t", "to/"+id, "-m", m)
	}
}

// awaitEnd waits until the broker has seen the end of a connection.
func (s *site) awaitEnd(id string) {
	s.t.Helper()
	testenv.Until(s.t, id+" has left", func() bool {
		return s.ask("clients", "--state", "connected", "-q", id) == "None.\n"
	})
}

// run runs a command of a client.
func (s *site) run(command string, args ...string) {
	s.t.Helper()
	status, out, errs := clitest.Unio(append([]string{command, "-p", s.port}, args...)...)
	if status != exit.OK {
		s.t.Fatalf("%s %q: status %d\n%s%s", command, args, status, out, errs)
	}
}
