//go:build e2e

package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/clitest"
)

func TestMain(m *testing.M) { os.Exit(clitest.Main(m)) }

// TestNothingAcknowledgedIsLost is a short run; `make crash` makes long ones.
func TestNothingAcknowledgedIsLost(t *testing.T) {
	t.Parallel()
	t.Run("kill", func(t *testing.T) {
		play(t, options{rounds: 4, unio: clitest.Binary, sync: "always"})
	})
	t.Run("kill without syncs", func(t *testing.T) {
		play(t, options{rounds: 2, unio: clitest.Binary, sync: "never"})
	})
	t.Run("a cluster", func(t *testing.T) {
		play(t, options{
			rounds: 2, unio: clitest.Binary, cluster: true, sync: "always",
			only: []string{kinds[0].name},
		})
	})
	t.Run("power cut", func(t *testing.T) {
		play(t, options{rounds: 5, power: true, sync: "always"})
	})
	t.Run("power cut, and a consumer in the broker", func(t *testing.T) {
		play(t, options{rounds: 5, power: true, relay: true, sync: "always"})
	})
	t.Run("power cuts at both ends of a bridge", func(t *testing.T) {
		play(t, options{rounds: 5, power: true, bridge: true, sync: "always"})
	})
}

func play(t *testing.T, o options) {
	t.Parallel()
	o.round, o.logs = 300*time.Millisecond, true
	r, err := run(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Log(r)
	for _, f := range r.faults {
		t.Error(f)
	}
	if r.acked == 0 || r.received == 0 || r.checks == 0 {
		t.Error("nothing happened")
	}
}

// In this test the broker loses messages that it has acknowledged.
func TestLossOfAcknowledgedMessagesIsReported(t *testing.T) {
	r, err := run(options{
		rounds: 6, power: true, sync: "never", round: 300 * time.Millisecond,
		expected: regexp.MustCompile("."),
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(r.faults) == 0 {
		t.Errorf("a broker that syncs nothing survived all power cuts: %v", r)
	}
}

// A cluster survives the loss of one disk. In this test two of three are lost at once.
func TestALossInAClusterIsReported(t *testing.T) {
	t.Parallel()
	r, err := run(options{
		rounds: 1, unio: clitest.Binary, cluster: true, sync: "always",
		only:  []string{brokenPromise},
		round: 300 * time.Millisecond, expected: regexp.MustCompile(lost),
	})
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(strings.Join(r.faults, "\n"), lost) {
		t.Errorf("no message is missing after most disks were lost: %v\n%q", r, r.faults)
	}
}
