//go:build e2e

package integration_test

import (
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// One node begins a new cluster. It gets what it has missed from another one that is left.
func TestOneMachineOfThreeBeginsANewCluster(t *testing.T) {
	t.Parallel()
	secret := cluster.NewSecret()
	a, b, c := trio(t, secret)
	b.subscribe("x")
	if _, err := cluster.Survey(t.Context(), c.config()); err == nil {
		t.Error("a machine that runs is surveyed")
	}
	c.stop()
	left, err := cluster.Survey(t.Context(), c.config())
	if err != nil {
		t.Fatal(err)
	}
	if !left.Majority() || left.Copies != cluster.Groups || len(left.Members) != 3 {
		t.Errorf("the machine has %+v, and the others run", left)
	}
	b.subscribe("y")
	b.publish()
	b.do("POST", "/bans", map[string]any{"user": "bob"}, nil)
	a.stop()

	left, err = cluster.Survey(t.Context(), c.config())
	if err != nil || left.Majority() || left.Taken == 0 || left.Lost > 0 {
		t.Fatalf("one other machine runs: %+v, %v", left, err)
	}
	if err := cluster.Recover(t.Context(), c.config(), left); err != nil {
		t.Fatal(err)
	}
	halted := func() {
		t.Helper()
		err := b.admin.Ready(t.Context())
		if err == nil || !strings.Contains(err.Error(), "has taken this one's data") {
			t.Errorf("the other machine goes on: %v", err)
		}
	}
	halted()
	b.stop()
	b.start()
	halted()
	c.start()
	testenv.Until(t, "the old cluster tells of the new one", func() bool {
		return strings.Contains(b.log.String(), "is lost, and it is in another cluster")
	})
	b.stop()
	if log := c.log.String(); strings.Contains(log, "PROGRESS") {
		t.Errorf("the log is\n%s", log)
	}
	c.lets("bob", "", mqtt.Banned)
	c.expect("y")
	if all := c.nodes(); len(all) != 1 {
		t.Errorf("there are %d machines after the recovery of one", len(all))
	}
	c.expect("x")

	fresh := newMachine(t, c.address(), secret)
	fresh.start()
	c.await(fresh, hasAll)
	fresh.stop()
	c.stop()
}
