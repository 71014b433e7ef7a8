//go:build e2e

package integration_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/cluster"
)

func TestOlderLogsAreFoundAndEndTheStart(t *testing.T) {
	t.Parallel()
	a, _, c := trio(t, "")
	c.stop()
	logs, older := filepath.Join(c.config().ClusterFolder(), "logs"), filepath.Join(c.dir, "older")
	if err := os.CopyFS(older, os.DirFS(logs)); err != nil {
		t.Fatal(err)
	}
	c.start()
	for i := range 10 {
		a.subscribe(fmt.Sprint(i))
	}
	// The two others are a quorum, so c may lag. A backup waits until its store has all commits.
	c.backup()
	c.stop()
	if warnings, err := cluster.CheckState(c.config()); len(warnings) > 0 || err != nil {
		t.Errorf("with its own logs: %v, %v", warnings, err)
	}
	if err := errors.Join(os.RemoveAll(logs), os.Rename(older, logs)); err != nil {
		t.Fatal(err)
	}
	warnings, err := cluster.CheckState(c.config())
	if err != nil || !strings.Contains(fmt.Sprint(warnings), "older than the store") {
		t.Errorf("the check says %v, %v", warnings, err)
	}
	err = c.startError()
	if err == nil || !strings.Contains(err.Error(), "older copy") {
		t.Errorf("the start says %v", err)
	}
}

func TestOthersSeeThatADiskIsFull(t *testing.T) {
	t.Parallel()
	a := newMachine(t, "", "")
	b := newMachine(t, a.address(), "")
	b.lines = []string{"persistence_reserve 1000000000000000"}
	a.start()
	b.start()
	a.await(b, func(n *api.Node) bool { return strings.Contains(n.Problem, "disk is full") })
	b.await(a, func(n *api.Node) bool { return n.State == "running" && n.Problem == "" })
}
