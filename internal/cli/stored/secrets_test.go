//go:build unix

package stored_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/bridge"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/testkit/uniotest"
)

func TestBackupAndRestoreSayThatTheKeyFileIsMissing(t *testing.T) {
	t.Parallel()
	c := nodetest.OnSocket(t, "things true", "flow_allow_hosts 127.0.0.1")
	c.DataDir = c.Dir
	if err := c.WriteFile(); err != nil {
		t.Fatal(err)
	}
	node := uniotest.Start(t, c.Parse(t), nil)
	backup, keyFile := filepath.Join(c.Dir, "b.tar"), filepath.Join(c.Dir, "flow.key")
	if _, errs := told(t, 0, "db", "backup", "-c", c.File(), backup); errs != "" {
		t.Errorf("a backup without secrets: %s", errs)
	}
	var key struct{ ID string }
	testenv.Eventually(t, func() error {
		request := map[string]any{"name": "laptop", "admin": true}
		return node.Admin.Do(t.Context(), "POST", "/thing-keys", nil, request, &key)
	})
	cloud := bridge.Definition{Topics: []string{"up/# out 1"}, Options: map[string]string{
		"address": testenv.Listen(t).Addr().String(), "remote_username": "ann",
		"remote_password": "secret",
	}}
	if err := node.Admin.Do(t.Context(), "PUT", "/bridges/cloud", nil, cloud, nil); err != nil {
		t.Fatal(err)
	}
	_, errs := told(t, 0, "db", "backup", "-c", c.File(), backup)
	if !strings.Contains(errs, "does not contain "+keyFile) {
		t.Errorf("the backup says: %s", errs)
	}

	location := t.TempDir()
	_, errs = told(t, 0, "db", "restore", "--store", location+"/without", backup)
	for _, want := range []string{
		"access keys need their secret again: " + key.ID + ".",
		"bridges need their secret again: cloud.",
	} {
		if !strings.Contains(errs, want) {
			t.Errorf("the restore does not say %q: %s", want, errs)
		}
	}
	err := os.WriteFile(filepath.Join(location, "flow.key"), testenv.ReadFile(t, keyFile), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	_, errs = told(t, 0, "db", "restore", "--store", location+"/with", backup)
	if errs != "" {
		t.Errorf("with the key: %s", errs)
	}
}
