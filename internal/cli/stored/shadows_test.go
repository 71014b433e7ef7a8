//go:build unix

package stored_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/testkit/uniotest"
)

func TestARestoreRaisesTheVersionsOfAllShadows(t *testing.T) {
	t.Parallel()
	c := nodetest.OnSocket(t, "things true", "tenant_from user:@")
	c.DataDir = c.Dir
	if err := c.WriteFile(); err != nil {
		t.Fatal(err)
	}
	node := uniotest.Start(t, c.Parse(t), nil)
	call := func(method, path string, body any) int {
		t.Helper()
		var response struct{ Version int }
		if err := node.Admin.Do(t.Context(), method, path, nil, body, &response); err != nil {
			t.Fatal(err)
		}
		return response.Version
	}
	update := map[string]any{"state": map[string]any{"desired": map[string]any{"on": true}}}
	call("POST", "/tenants", map[string]any{"name": "acme"})
	paths := []string{
		"/things/lamp/shadow", "/things/lamp/shadow?shadow=deleted",
		"/things/lamp/shadow?tenant=acme",
	}
	for _, path := range paths {
		call("POST", path, update)
	}
	if err := node.Admin.Do(t.Context(), "DELETE", paths[1], nil, nil, nil); err != nil {
		t.Fatal(err)
	}
	backup := filepath.Join(c.Dir, "b.tar")
	told(t, 0, "db", "backup", "-c", c.File(), backup)
	if err := node.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	restore := []string{
		"db", "restore", "-c", c.File(), "--force", backup, "--raise-shadow-versions",
	}
	told(t, 3, append(restore, "-1")...)
	if out, _ := told(t, 0, append(restore, "1000")...); !strings.Contains(out, "3 shadows") {
		t.Errorf("the restore says: %s", out)
	}
	node = uniotest.Start(t, c.Parse(t), nil)
	for _, path := range paths {
		if version := call("POST", path, update); version != 1002 {
			t.Errorf("%s has the version %d", path, version)
		}
	}
}

func TestAMigrationFromAWSChecksItsFlags(t *testing.T) {
	t.Parallel()
	key := filepath.Join(t.TempDir(), "key")
	testenv.WriteFile(t, key, "nothing")
	for flags, want := range map[string]string{
		"--from aws":                        "needs --to",
		"--from aws --to host:8443 --key k": "--to: expected a URL",
		"--from aws --to https://127.0.0.1 --key k --only x": "--only: expected some of types",
		"--from aws --to https://127.0.0.1 --key " + key:     "expected AWS_ACCESS_KEY_ID",
		"--from mosquitto.conf --delete":                     "--delete needs --from aws",
	} {
		_, errs := told(t, 3, append([]string{"migrate"}, strings.Fields(flags)...)...)
		if !strings.Contains(errs, want) {
			t.Errorf("%s: %s", flags, errs)
		}
	}
}
