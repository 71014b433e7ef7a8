//go:build e2e && unix

package bridges

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
)

// machine is one of a cluster. All of them have the same bridge.
type machine struct {
	*node
	address string // for the others
	name    string // for operators
}

// beginCluster starts three machines, and waits until each of them has all data.
func beginCluster(t *testing.T, section []string) (all []*machine) {
	t.Helper()
	host, _ := os.Hostname() // the broker does the same
	cluster := nodetest.NewCluster(t)
	for range 3 {
		n := newNode(t, unio, section...)
		n.AdminSocket = filepath.Join(n.Dir, "admin")
		cluster.Add(t, n.Config)
		n.Start()
		name := fmt.Sprintf("%s:%d", host, n.Member.Port)
		all = append(all, &machine{node: n, address: n.Member.Address(), name: name})
	}
	all[0].awaitCopies(len(all))
	return all
}

// awaitCopies waits until so many machines have all data, and sessions do not move any more.
func (m *machine) awaitCopies(machines int) {
	m.t.Helper()
	nodetest.AwaitCopies(m.t, m.Admin(), machines)
	m.command("cluster", "rebalance")
}

// command runs a command of unio about the machine.
func (m *machine) command(args ...string) {
	m.t.Helper()
	if status, out, errs := clitest.Unio(append(args, "-c", m.File())...); status != 0 {
		m.t.Fatalf("unio %s: status %d\n%s%s", strings.Join(args, " "), status, out, errs)
	}
}

// ask returns what a command of unio prints about the machine, as JSON.
func ask[T any](m *machine, command ...string) (all []T) {
	m.t.Helper()
	status, out, errs := clitest.Unio(append(command, "-c", m.File(), "--json")...)
	if status != 0 && out == "" {
		m.t.Fatalf("unio %s: status %d\n%s", strings.Join(command, " "), status, errs)
	}
	for d := json.NewDecoder(strings.NewReader(out)); d.More(); {
		var v T
		if err := d.Decode(&v); err != nil {
			m.t.Fatalf("%v in %s", err, out)
		}
		all = append(all, v)
	}
	return all
}

// until waits until something is so. Data may have to move before that, which takes longer than a
// message.
func (m *machine) until(what string, ok func() bool) {
	m.t.Helper()
	if err := testenv.Poll(2*patience, func() error {
		if ok() {
			return nil
		}
		return errors.New(what)
	}); err != nil {
		m.t.Fatalf("not in time: %v\n%s", err, m.Text())
	}
}

// state is what a machine says of its bridge.
type state struct{ State, Node, Cause string }

func (m *machine) bridge() state {
	m.t.Helper()
	return ask[[]state](m, "bridge", "list")[0][0]
}

// runner returns the machine that runs the bridge, and another one.
func runner(all []*machine) (runs, other *machine) {
	all[0].until("a machine runs the bridge", func() bool {
		for i, m := range all {
			if m.bridge().State == "connected" {
				runs, other = m, all[(i+1)%len(all)]
			}
		}
		return runs != nil
	})
	return runs, other
}

// visit connects a client whose session is not stored, so that it stays at this machine.
func (n *node) visit() *station {
	s := &station{t: n.t, node: n, got: make(chan string, 100_000)}
	s.o = client.Options{
		Connect:   mqtt.Connect{Version: mqtt.V311, CleanStart: true},
		OnPublish: func(p *mqtt.Publish) { s.got <- fmt.Sprintf("%s %s", p.Topic, p.Payload) },
	}
	s.connect()
	n.t.Cleanup(func() { _ = s.c.Close() })
	s.subscribe("in/#", 2)
	return s
}

// One machine of a cluster runs a bridge. If it is drained or killed, another one goes on with the
// same session at the other broker, so nothing is lost, and nothing at QoS 2 is doubled.
func TestABridgeMovesWithItsSession(t *testing.T) {
	t.Parallel()
	far := begin(t, mosquitto)
	all := beginCluster(t, section(far.Port, "topic out/# out 2", "topic in/# in 2",
		"topic once/# out 1"))
	runs, other := runner(all)
	other.until("the other machines say where it runs", func() bool {
		return other.bridge() == state{"elsewhere", runs.name, ""}
	})

	e := &exchange{near: other.visit(), far: far.join("out/#", 2)}
	atLeastOnce := far.join("once/#", 1)
	crossed(e.near, e.far)
	sent := 0
	send := func() {
		e.send(50)
		for range 50 {
			e.near.publish("once/n", fmt.Sprint(sent), 1)
			sent++
		}
	}
	send()
	other.command("cluster", "drain", runs.address, "--over", "0s", "--yes")
	other.until("another machine runs it", func() bool {
		now := other.bridge()
		return now.Node != "" && now.Node != runs.name && now.Cause == ""
	})
	send()
	other.command("cluster", "resume", runs.address)
	other.awaitCopies(len(all))

	e.receive()
	runs, other = runner(all)
	e.near = other.visit() // a client of the machine that is not killed
	send()
	runs.Kill()
	send()
	e.receive()
	for missing := 0; missing < sent; {
		select {
		case got := <-atLeastOnce.got:
			if got == fmt.Sprint("once/n ", missing) {
				missing++
			}
		case <-time.After(patience):
			t.Fatalf("message %d at QoS 1 is lost", missing)
		}
	}
	if now := other.bridge(); now.Node == runs.name {
		t.Errorf("the killed machine runs the bridge: %+v", now)
	}
}
