//go:build e2e && unix

package cli_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cli/inspect"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestAServiceMustReadItsKeysAsItsUser(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	dir := t.TempDir()
	chmod(t, filepath.Dir(dir), 0o755)
	conf, key := filepath.Join(dir, "unio.conf"), filepath.Join(dir, "key")
	for path, text := range map[string]string{
		key: "", conf: "user nobody\nlistener 8883\ncertfile " + key + "\nkeyfile " + key +
			"\nconnection x\naddress 192.0.2.1\ntopic a\nbridge_cafile " + key + "\n",
	} {
		servertest.Write(t, path, text)
	}
	cfg, err := config.Check(conf)
	if err != nil {
		t.Fatal(err)
	}
	for want, later := range map[string]bool{
		":4: keyfile: the broker's user nobody may not read ":       false,
		":8: bridge_cafile: the broker's user nobody may not read ": true,
	} {
		_, err := inspect.Service(cfg, conf)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("a service: %v", err)
		}
		err = inspect.Certificates(cfg, conf)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("only certificates: %v", err)
		}
		_, err = inspect.Files(cfg, conf)
		if got := err != nil && strings.Contains(err.Error(), want); got != later {
			t.Errorf("root reads only keys of listeners before it becomes the user: %v", err)
		}
	}
}
