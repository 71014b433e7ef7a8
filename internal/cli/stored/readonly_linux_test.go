//go:build e2e

package stored_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// readOnly runs the command in a mount namespace of its own, in which a folder is read-only.
func readOnly(t *testing.T, dir string, want int, text string, args ...string) {
	t.Helper()
	const script = `mount --bind "$0" "$0" && mount -o remount,bind,ro "$0" && exec "$@"`
	cmd := exec.CommandContext(t.Context(), "unshare",
		append([]string{"-rm", "sh", "-c", script, dir, clitest.Binary}, args...)...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != want || !strings.Contains(string(out), text) {
		t.Errorf("%q: %v, want status %d and %q in\n%s", args, err, want, text, out)
	}
}

func TestAReadOnlyStoreIsNamedAndCanBeRead(t *testing.T) {
	t.Parallel()
	dir, out := t.TempDir(), t.TempDir()
	port := testenv.FreePort(t)
	conf := clitest.File(t, fmt.Sprintf("listener %d 127.0.0.1", port), "allow_anonymous true",
		"user root", "persistence true", "persistence_location "+dir)
	broker := clitest.Run(t, "-c", conf)
	broker.Await("running$")
	talk(t, port, connect3("away", false), false).subscribe("q", 1, 0)
	readOnly(t, dir, 1, "in use by another process", "db", "list", "-c", conf)
	broker.Terminate()

	readOnly(t, dir, 1, "read-only file system; 'unio db backup' still works", "-c", conf)
	readOnly(t, dir, 3, "this file system is read-only", "-c", conf, "--test-config")
	readOnly(t, dir, 0, "away", "db", "list", "-c", conf)
	readOnly(t, dir, 0, "away", "db", "dump", "-c", conf)
	readOnly(t, dir, 0, "", "db", "backup", "-c", conf, filepath.Join(out, "backup.tar"))
	readOnly(t, dir, 0, "has 1 sessions, 1 subscriptions", "db", "salvage", "-c", conf, out+"/new")
	told(t, 0, "db", "restore", "--store", out+"/restored", filepath.Join(out, "backup.tar"))
}
