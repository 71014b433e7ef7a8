//go:build e2e && unix

package listeners

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// patience is how long a test waits for an event. A correct broker needs only a small part of it.
const patience = 30 * time.Second

func TestMain(m *testing.M) { os.Exit(clitest.Main(m)) }

// broker is a process of unio.
type broker struct {
	*clitest.Node
	t    *testing.T
	once sync.Once // for stop
}

// startBroker starts unio with a configuration, and waits until it runs.
func startBroker(t *testing.T, lines ...string) *broker {
	t.Helper()
	return startCommand(t, nil, lines...)
}

// startCommand is like startBroker, but can change the command before it starts.
func startCommand(t *testing.T, change func(*exec.Cmd), lines ...string) *broker {
	t.Helper()
	n := clitest.NewNode(t, &nodetest.Config{Dir: t.TempDir(), Lines: lines})
	n.Prepare = change
	return startNode(t, n)
}

// startNode starts a node that must end without an error at the end of the test.
func startNode(t *testing.T, n *clitest.Node) *broker {
	t.Helper()
	b := &broker{Node: n, t: t}
	b.Start()
	t.Cleanup(b.stop)
	return b
}

// configure writes the configuration file.
func (b *broker) configure(lines ...string) {
	b.t.Helper()
	b.Lines = lines
	b.Configure()
}

// stop ends the broker with a signal, as an operator does, and checks its exit status.
func (b *broker) stop() { b.once.Do(b.end) }

func (b *broker) end() {
	if err := b.Stop(); err != nil {
		b.t.Error(err)
	}
}

// withoutTime returns the message in a line of the log, without the time before it.
func withoutTime(line string) string {
	_, message, _ := strings.Cut(line, ": ")
	return message
}

// since returns the messages in the log after a mark.
func (b *broker) since(mark int) []string {
	lines := b.Since(mark)
	for i := range lines {
		lines[i] = withoutTime(lines[i])
	}
	return lines
}

// await waits for a message in the log that matches a pattern.
func (b *broker) await(pattern string) string {
	b.t.Helper()
	return b.awaitFrom(0, pattern)
}

// awaitFrom is like await, but only for messages after a mark.
func (b *broker) awaitFrom(mark int, pattern string) string {
	b.t.Helper()
	if message, begins := strings.CutPrefix(pattern, "^"); begins {
		pattern = `^\d+: ` + message
	}
	return withoutTime(b.AwaitFrom(mark, pattern))
}

// reload makes the broker read its files again, and waits until it has done so. The broker handles
// signals one after the other, and logs a message for each.
func (b *broker) reload() {
	b.t.Helper()
	mark := b.Mark()
	b.Signal(syscall.SIGHUP)
	b.awaitFrom(mark, "Reloading config")
	b.Signal(syscall.SIGUSR1)
	b.awaitFrom(mark, "There is nothing to save")
}

// listen returns the configuration line for a listener.
func listen(port int) string { return fmt.Sprintf("listener %d 127.0.0.1", port) }

// dial connects to a port of this machine.
func dial(t *testing.T, port int) net.Conn {
	t.Helper()
	c := testenv.Dial(t, fmt.Sprintf("127.0.0.1:%d", port))
	if err := c.SetDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	return c
}
