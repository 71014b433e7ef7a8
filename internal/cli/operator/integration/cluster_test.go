//go:build e2e

package integration_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store/disk"
)

func TestInitWritesTheDefaultFolderIntoTheConfiguration(t *testing.T) {
	t.Parallel()
	path := clitest.File(t, "allow_anonymous true")
	if status, _, errs := clitest.Unio("cluster", "init", "-c", path); status != exit.OK {
		t.Fatalf("status %d\n%s", status, errs)
	}
	shows(t, string(testenv.ReadFile(t, path)), `^persistence_location /.*/unio\.conf-\w+$`)
}

// A configuration that cannot be in a cluster stays as it is, so that it can be mended.
func TestInitChangesNothingWithoutPersistence(t *testing.T) {
	t.Parallel()
	path := clitest.File(t, "allow_anonymous true", "persistence false")
	before := testenv.ReadFile(t, path)
	for range 2 {
		status, _, errs := clitest.Unio("cluster", "init", "-c", path)
		if status != exit.Failure {
			t.Errorf("status %d", status)
		}
		shows(t, errs, "needs the line 'persistence true'")
	}
	if after, err := os.ReadFile(path); err != nil || string(after) != string(before) {
		t.Errorf("the configuration has changed: %v\n%s", err, after)
	}
}

// A machine joins another cluster than before only if that is wanted. Then its configuration names
// the new one alone.
func TestAMachineJoinsAgain(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	token := func(name string) string {
		status, out, errs := clitest.Unio(
			"cluster", "init", "--name", name, "-c", filepath.Join(dir, name, "unio.conf"),
		)
		if status != exit.OK {
			t.Fatal(errs)
		}
		return strings.TrimSpace(out)
	}
	first, second := token("first"), token("second")
	if _, err := os.Stat(filepath.Join(dir, "first/data/cluster/machine.json")); err != nil {
		t.Errorf("init has not begun the cluster: %v", err)
	}
	data, users := t.TempDir(), clitest.File(t, "")
	conf := clitest.File(t, "persistence true", "persistence_location "+data, "user nobody",
		"password_file "+users)
	join := func(want int, args ...string) string {
		t.Helper()
		args = append([]string{"cluster", "join", "-c", conf}, args...)
		status, out, errs := clitest.Unio(args...)
		if status != want {
			t.Errorf("%q: status %d, want %d\n%s%s", args, status, want, out, errs)
		}
		return errs
	}
	shows(t, join(exit.Failure, "--token-file", filepath.Join(dir, "none")), "read the token")
	join(exit.OK, "--token-file", clitest.File(t, "\ufeff"+first+"\r"))
	shows(t, join(exit.Failure, second), "With --force")
	// A file with two names is not given away. That is found before anything is removed.
	if err := os.Link(users, users+"2"); err != nil {
		t.Fatal(err)
	}
	shows(t, join(exit.Failure, second, "--force"), "another hard link")
	_, err := os.Stat(filepath.Join(data, "cluster/secret"))
	if err := errors.Join(err, os.Remove(users+"2")); err != nil {
		t.Fatal(err)
	}
	join(exit.OK, second, "--force")
	text := testenv.ReadFile(t, conf)
	if s := string(text); strings.Count(s, "cluster_") != 2 ||
		!strings.HasPrefix(s, "cluster_name second\n") || !strings.Contains(s, "persistence true") {
		t.Errorf("the configuration is\n%s", s)
	}
}

func TestJoinRefusesDataButNotEmptyMailboxes(t *testing.T) {
	t.Parallel()
	status, token, errs := clitest.Unio("cluster", "init", "-c", filepath.Join(t.TempDir(), "c"))
	if status != exit.OK {
		t.Fatal(errs)
	}
	for session, want := range map[string]int{"$flow/hot": exit.OK, "lamp": exit.Failure} {
		data := t.TempDir()
		conf := clitest.File(t, "persistence true", "persistence_location "+data, "user root")
		content := &disk.Content{Sessions: []disk.Session{{}}}
		content.Sessions[0].ClientID, content.Sessions[0].Expiry = session, 3600
		err := disk.Import(filepath.Join(data, "mosquitto.db.unio"), content, disk.NewFolder{})
		if err != nil {
			t.Fatal(err)
		}
		before := string(testenv.ReadFile(t, conf))
		status, _, errs := clitest.Unio("cluster", "join", "-c", conf, token)
		if status != want {
			t.Errorf("with the session %s: status %d, want %d\n%s", session, status, want, errs)
		}
		if want == exit.OK {
			continue
		}
		shows(t, errs, `must have no data.* the session of the client "lamp"`)
		if after := string(testenv.ReadFile(t, conf)); after != before {
			t.Errorf("the configuration has changed:\n%s", after)
		}
	}
}
