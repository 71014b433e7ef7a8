//go:build e2e

package integration_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func TestAfterACrashAllDevicesAreOffline(t *testing.T) {
	t.Parallel()
	c := nodetest.OnPort(t, "allow_anonymous true")
	c.DataDir = c.Dir
	node := clitest.NewNode(t, c)
	node.Start()
	s := siteOf(t, c)
	journal := filepath.Join(c.Parse(t).StorePath(), "events.journal")
	awaitSaved := func(id string) {
		t.Helper()
		testenv.Until(t, "the journal has "+id, func() bool {
			text, _ := os.ReadFile(journal) // It may not exist.
			return strings.Contains(string(text), id)
		})
	}
	// After this write, all events but the last of each client wait for a minute.
	s.run("pub", "-t", "t", "-n")
	awaitSaved("auto-")
	for i := range 12 {
		servertest.MustConnect(t, servertest.Addr(c.Address()), mqtt.Connect{
			Version: mqtt.V311, ClientID: fmt.Sprint("device-", i), CleanStart: i%2 == 0,
		})
	}
	connected := time.Now()
	awaitSaved("device-11")
	t.Logf("the crash comes %v after the last connect", time.Since(connected))
	node.Kill()
	node.Start()
	s.run("pub", "-t", "t", "-n")
	s.awaitEnd("auto-")

	shows(t, s.ask("status"), "0 connected, 12 offline", "12 of the 12 clients")
	shows(t, s.ask("status", "--json"), `"offline":6,"gone":{"offline":6,`)
	offline := s.ask("clients", "--state", "offline")
	if strings.Count(offline, "the broker crashed") != 12 || strings.Count(offline, "\n") != 13 {
		t.Errorf("the offline clients are\n%s", offline)
	}
	for command, want := range map[string]int{
		"clients --state offline": 12, "clients": 6, "sessions": 6,
	} {
		if got := s.ask(strings.Fields(command + " --json")...); strings.Count(got, "\n") != want {
			t.Errorf("%s: want %d lines\n%s", command, want, got)
		}
	}

	if got := s.ask("clients", "--jsonl"); strings.Count(got, "\n") != 12 {
		t.Errorf("--jsonl lacks rows of the table\n%s", got)
	}

	s.ask("kick", "--forget", "device-0")
	shows(t, s.fail(exit.Failure, "kick", "--forget", "device-1", "-c", s.conf), "--remove")
	node.Terminate()
	node.Start()
	shows(t, s.ask("status"), "0 connected, 11 offline")
}

func TestWhileANodeIsDownNoRowIsBlank(t *testing.T) {
	t.Parallel()
	nodes := clitest.StartCluster(t, 3, "allow_anonymous true")
	s, lost := siteOf(t, nodes[0].Config), nodes[1]
	here := nodes[0].Address()
	if status, _, errs := clitest.Unio("cluster", "rebalance", "-c", s.conf); status != exit.OK {
		t.Fatal(errs)
	}
	const devices = 24 // Each node owns the sessions of some.
	for i := range devices {
		servertest.MustConnect(t, servertest.Addr(lost.Address()),
			mqtt.Connect{Version: mqtt.V311, ClientID: fmt.Sprint("device-", i)})
	}
	s.run("pub", "-i", "mover", "-t", "t", "-n")
	s.awaitEnd("mover")
	shows(t, s.ask("clients", "-q", "mover", "--listener", here), "^mover")
	siteOf(t, lost.Config).run("pub", "-i", "mover", "-t", "t", "-n")
	testenv.Until(t, "the other node lists the mover", func() bool {
		return s.ask("clients", "-q", "mover", "--listener", here, "--jsonl") == ""
	})
	lost.Kill()

	var rows, warnings string
	testenv.Until(t, "all are listed as offline", func() bool {
		_, rows, warnings = clitest.Unio("clients", "--state", "offline", "--jsonl", "-c", s.conf)
		return strings.Count(rows, "\n") == devices+1
	})
	shows(t, warnings, "is not responding")
	shows(t, rows, `"reason":"unknown: a node is not responding"`, `"id":"mover"`)
	if strings.Count(rows, `"reason":`) != devices+1 {
		t.Errorf("some rows have no reason\n%s", rows)
	}
}
