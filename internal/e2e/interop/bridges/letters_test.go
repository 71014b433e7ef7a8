//go:build e2e && unix

package bridges

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// refusingHub starts a broker that lets nobody publish below sensors/, until grant is called. It
// also returns the lines of a bridge to it.
func refusingHub(t *testing.T, program string) (hub *node, section []string, grant func()) {
	t.Helper()
	rules := filepath.Join(t.TempDir(), "acl")
	servertest.Write(t, rules, "topic read #\ntopic site7/#\n")
	// With 0, Debian's Mosquitto 2.0.11 ends a connection after each message that it denies.
	hub = begin(t, program, "acl_file "+rules, "max_queued_messages 100000")
	section = []string{
		"connection x", "address " + hub.Address(), "remote_clientid x",
		"restart_timeout 1", "topic sensors/# out 1",
	}
	return hub, section, func() {
		servertest.Write(t, rules, "topic #\n")
		hub.restart()
	}
}

// refuse publishes numbered messages, and waits until they are dead letters.
func (m *machine) refuse(n int) (all []string) {
	m.t.Helper()
	sensor := m.join("none", 0)
	for i := range n {
		sensor.publish("sensors/1", fmt.Sprint(i), 1)
		all = append(all, fmt.Sprint("sensors/1 ", i))
	}
	m.awaitOutput(fmt.Sprintf(`"dead_letters":%d,`, n), "bridge", "list", "--json",
		"--socket", m.AdminSocket)
	return all
}

// awaitOutput repeats a command until it prints a text.
func (m *machine) awaitOutput(want string, args ...string) {
	m.t.Helper()
	if !slices.Contains(args, "--socket") {
		args = append(args, "-c", m.File())
	}
	testenv.Eventually(m.t, func() error {
		if _, out, errs := clitest.Unio(args...); !strings.Contains(out, want) {
			return fmt.Errorf("%v lacks %q:\n%s%s", args, want, out, errs)
		}
		return nil
	})
}

func TestRefusedMessagesOutlastAKillAndARetirement(t *testing.T) {
	t.Parallel()
	for _, program := range []string{unio, mosquitto} {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			hub, section, grant := refusingHub(t, program)
			edge := &machine{node: newNode(t, unio, section...)}
			edge.AdminSocket = filepath.Join(edge.Dir, "admin")
			edge.Start()
			all := edge.refuse(1000)
			edge.crash()
			edge.awaitOutput("it has dead letters", "status")
			edge.awaitOutput("not authorized", "bridge", "list")
			edge.awaitOutput("sensors/1", "bridge", "letters", "x")

			withBridge := edge.Lines
			edge.Lines = withBridge[:len(withBridge)-len(section)]
			edge.crash()
			edge.awaitOutput(`"messages":1000`, "retired", "list", "--json")
			edge.Lines = withBridge
			edge.crash()
			// A kill may have put the newest letters back into the queue, to be refused again.
			edge.awaitOutput(`"dead_letters":1000,`, "bridge", "list", "--json")

			grant()
			center := hub.join("sensors/#", 1)
			edge.awaitOutput("Queued 1000 messages again.", "bridge", "retry", "x")
			center.expect(all...)
			edge.awaitOutput("Deleted 0 messages.", "bridge", "discard", "x", "--yes")
		})
	}
}

func TestABridgeWorksAlthoughMosquittoDeniesItsState(t *testing.T) {
	t.Parallel()
	rules := filepath.Join(t.TempDir(), "acl")
	servertest.Write(t, rules, "topic sensors/#\n")
	hub := begin(t, mosquitto, "acl_file "+rules)
	center := hub.join("sensors/#", 1)
	edge := begin(t, unio, "connection x", "address "+hub.Address(), "restart_timeout 1",
		"topic sensors/# out")
	edge.join("none", 0).publish("sensors/1", "21", 1)
	center.expect("sensors/1 21")
}

func TestDeadLettersMoveWithTheirBridge(t *testing.T) {
	t.Parallel()
	hub, section, grant := refusingHub(t, unio)
	all := beginCluster(t, section)
	runs, other := runner(all)
	refused := other.refuse(100)
	runs.Kill()
	_, other = runner(slices.DeleteFunc(all, func(m *machine) bool { return m == runs }))
	other.awaitOutput("sensors/1", "bridge", "letters", "x")
	grant()
	center := hub.join("sensors/#", 1)
	other.awaitOutput("Queued 100 messages again.", "bridge", "retry", "x")
	center.expect(refused...)
}
