//go:build e2e

package clustering_test

import (
	"testing"

	"github.com/uniomq/unio/internal/clustering"
)

// When two of three machines are lost for ever, the third one begins a new cluster with all data.
func TestOneMachineOfThreeBeginsANewCluster(t *testing.T) {
	t.Parallel()
	secret := clustering.NewSecret()
	a, b, c := trio(t, secret)
	b.subscribe("x")
	b.publish()
	if _, err := clustering.Survey(t.Context(), c.config()); err == nil {
		t.Error("a machine that runs is surveyed")
	}
	c.stop()
	left, err := clustering.Survey(t.Context(), c.config())
	if err != nil {
		t.Fatal(err)
	}
	if !left.Majority() || left.Copies != clustering.Groups || len(left.Members) != 3 {
		t.Errorf("the machine has %+v, and the others run", left)
	}
	a.stop()
	b.stop()

	if left, err = clustering.Survey(t.Context(), c.config()); err != nil || left.Majority() {
		t.Fatalf("the others have stopped: %+v, %v", left, err)
	}
	if err := clustering.Recover(c.config(), left); err != nil {
		t.Fatal(err)
	}
	c.start()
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
