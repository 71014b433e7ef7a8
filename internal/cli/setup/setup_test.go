package setup

import (
	"bytes"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func runInit(dir string, args ...string) error {
	cmd := Command()
	cmd.SetArgs(append(args, "--dir", dir))
	cmd.SetIn(strings.NewReader("secret\r\n"))
	cmd.SetOut(io.Discard)
	cmd.SetErr(io.Discard)
	return cmd.Execute()
}

func TestASecondRunNeedsForceAndKeepsUsersAndTheCA(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "my broker #1")
	if err := runInit(dir, "--user", "ann"); err != nil {
		t.Fatal(err)
	}
	ca := testenv.ReadFile(t, dir+"/certs/ca.crt")
	if err := runInit(dir, "--user", "eve"); err == nil {
		t.Error("it does not ask")
	}
	if err := runInit(dir, "--user", "bob", "--force", "--lan-console"); err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(dir + "/unio.conf")
	if err != nil {
		t.Fatal(err)
	}
	users, err := auth.LoadPasswords(cfg.Listeners[1].PasswordFile)
	if err != nil || users.Len() != 2 || !users.Verify("ann", []byte("secret")) {
		t.Errorf("users %v, %v", users, err)
	}
	if !bytes.Equal(ca, testenv.ReadFile(t, dir+"/certs/ca.crt")) {
		t.Error("the CA has changed")
	}
	if cfg.Listeners[0].AllowAnonymous || !cfg.Persistence || !cfg.Admin.Listeners[0].TLS.On() {
		t.Errorf("%s", testenv.ReadFile(t, dir+"/unio.conf"))
	}
}

func TestWrongFlagsWriteNothing(t *testing.T) {
	t.Parallel()
	for _, args := range []string{
		"", "--user a:b", "--user a --port 8883", "--user a --name a/b",
		"--user a --tls=false --lan-console",
	} {
		dir := filepath.Join(t.TempDir(), "new")
		if err := runInit(dir, strings.Fields(args)...); err == nil || exists(dir) {
			t.Errorf("%q: %v, written: %v", args, err, exists(dir))
		}
	}
}
