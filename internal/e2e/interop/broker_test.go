//go:build e2e

package interop

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// patience is how long a test waits for an event. A correct broker needs only a small part of it.
const patience = 30 * time.Second

// brokerAddr is the address of the tested broker, as host:port. TestMain sets it.
var brokerAddr string

func TestMain(m *testing.M) { os.Exit(clitest.Main(withBroker{m})) }

// withBroker runs tests that share one broker.
type withBroker struct{ tests *testing.M }

func (w withBroker) Run() int {
	if brokerAddr = os.Getenv("UNIO_INTEROP_BROKER"); brokerAddr != "" {
		return w.tests.Run()
	}
	var ports testenv.Ports
	defer ports.Release()
	port, err := ports.Free()
	if err != nil {
		return complain(err)
	}
	cmd := exec.Command(clitest.Binary, "-p", strconv.Itoa(port), "-v")
	b, err := nodetest.Launch(cmd, testenv.Patience)
	if err != nil {
		return complain(err)
	}
	defer b.Kill()
	brokerAddr = net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	status := w.tests.Run()
	if err := b.Stop(); err != nil {
		return complain(err)
	}
	return status
}

func complain(err error) int {
	fmt.Fprintln(os.Stderr, "interop:", err)
	return 1
}
