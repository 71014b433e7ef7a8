//go:build e2e

package integration_test

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store/wire"
)

// node is a machine of a cluster, whose program can be replaced.
type node struct {
	*site
	*clitest.Node
}

// newNodes returns machines that have not started yet. The first one begins the cluster.
func newNodes(t *testing.T, count int) []*node {
	t.Helper()
	var all []*node
	for _, n := range clitest.NewCluster(t, count, "allow_anonymous true") {
		all = append(all, &node{siteOf(t, n.Config), n})
	}
	return all
}

// restart starts the machine with a program, and waits until it has its sessions again.
func (n *node) restart(program string) {
	n.t.Helper()
	if n.Process != nil {
		n.Terminate()
	}
	n.Program = program
	n.Start()
	if status, out, errs := clitest.Unio("cluster", "rebalance", "-c", n.conf); status != exit.OK {
		n.t.Fatalf("status %d\n%s%s", status, out, errs)
	}
}

// awaitLevel waits until all machines say that they know a level of the format.
func (n *node) awaitLevel(level int) {
	n.t.Helper()
	testenv.Eventually(n.t, func() error {
		status, out, errs := clitest.Unio("cluster", "status", "--json", "-c", n.conf)
		if status != exit.OK {
			return fmt.Errorf("status %d\n%s%s", status, out, errs)
		}
		for line := range strings.Lines(out) {
			var machine struct{ Level int }
			if err := json.Unmarshal([]byte(line), &machine); err != nil {
				n.t.Fatal(err)
			}
			if machine.Level != level {
				return fmt.Errorf("not all machines know the level %d:\n%s", level, out)
			}
		}
		return nil
	})
}

// buildWithLevel builds a command that knows another level of the format. The test binary has the
// same packages, so Go's test cache sees their changes.
func buildWithLevel(t *testing.T, level int) string {
	t.Helper()
	const module = "github.com/uniomq/unio"
	path := filepath.Join(t.TempDir(), "unio")
	out, err := exec.Command("go", "build", "-buildvcs=false", "-o", path, "-ldflags",
		fmt.Sprintf("-s -w -X %s/store/wire.newest=%d", module, level),
		module+"/cmd/unio").CombinedOutput()
	if err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	return path
}

// A cluster is upgraded one machine after the other. Until the last one has the new version, each
// can go back to the earlier one. No session and no message is lost.
func TestAClusterIsUpgradedOneMachineAfterTheOther(t *testing.T) {
	t.Parallel()
	earlier := clitest.Binary
	level := wire.Newest()
	newer := buildWithLevel(t, level+1)
	all := newNodes(t, 3)
	for _, n := range all {
		n.restart(earlier)
	}
	a, b, c := all[0], all[1], all[2]
	a.run("sub", "-V", "5", "-x", "3600", "-i", "away", "-c", "-q", "1", "-t", "t", "-E")
	sent := 0
	publish := func(n *node) {
		sent++
		n.run("pub", "-q", "1", "-t", "t", "-m", strconv.Itoa(sent))
	}
	publish(a)
	for _, program := range []string{newer, earlier, newer} {
		a.restart(program)
		publish(a)
	}
	b.restart(newer)
	publish(b)
	c.restart(newer)
	c.awaitLevel(level + 1)
	publish(c)

	c.Terminate()
	old := clitest.Launch(t, exec.Command(earlier, "-c", c.conf))
	old.Await(fmt.Sprintf("supports only %d: install the newer version again", level))
	if status := old.Status(); status == exit.OK {
		t.Error("the earlier version has ended without an error")
	}
	c.Process = nil
	c.restart(newer)
	status, out, errs := clitest.Unio("sub", "-p", b.port, "-V", "5", "-x", "3600", "-i", "away",
		"-c", "-q", "1", "-t", "t", "-C", strconv.Itoa(sent), "-W", "60")
	want := ""
	for n := range sent {
		want += strconv.Itoa(n+1) + "\n"
	}
	if status != exit.OK || out != want {
		t.Errorf("status %d: got %q, want %q\n%s", status, out, want, errs)
	}
	for _, n := range all {
		n.Terminate()
	}
}
