package setup

import (
	"bytes"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/stream/seed"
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
		"--user a --tls=false --lan-console", "--user a@b --tenants",
		"--user a --tenant-allow-hosts db", "--user a --flow-allow-hosts db:5432",
	} {
		dir := filepath.Join(t.TempDir(), "new")
		if err := runInit(dir, strings.Fields(args)...); err == nil || exists(dir) {
			t.Errorf("%q: %v, written: %v", args, err, exists(dir))
		}
	}
}

func TestFlagsSwitchOnWhatTheConsoleCannot(t *testing.T) {
	t.Parallel()
	for flags, on := range map[string]bool{
		"": false,
		"--tenants --things --flow-allow-hosts db,10.0.0.0/8 --tenant-allow-hosts ::1": true,
	} {
		dir := t.TempDir()
		if err := runInit(dir, strings.Fields("--user ann "+flags)...); err != nil {
			t.Fatal(err)
		}
		cfg, err := config.Load(dir + "/unio.conf")
		if err != nil {
			t.Fatal(err)
		}
		text := string(testenv.ReadFile(t, dir+"/unio.conf"))
		if cfg.Things != on || (strings.Count(text, "tenant_from user:@") == 2) != on ||
			slices.Equal(cfg.FlowAllowHosts, []string{"db", "10.0.0.0/8"}) != on ||
			slices.Equal(cfg.TenantAllowHosts, []string{"::1"}) != on {
			t.Errorf("%q:\n%s", flags, text)
		}
	}
}

func TestAHistoryLeavesTheFlowFileOfAnEarlierRunInForce(t *testing.T) {
	t.Parallel()
	const own = "[stream.own]\nfilters = ['a']"
	dir := t.TempDir()
	path := testenv.WriteFile(t, filepath.Join(dir, "flows.toml"), own)
	if err := runInit(dir, "--user", "ann", "--history"); err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(dir + "/unio.conf")
	if err != nil || cfg.FlowFile != path {
		t.Fatalf("got %+v, %v", cfg, err)
	}
	if text := string(testenv.ReadFile(t, path)); text != own {
		t.Errorf("the file is\n%s", text)
	}
	asked := testenv.ReadFile(t, filepath.Join(cfg.PersistenceLocation, seed.FileName))
	if string(asked) != historyText {
		t.Errorf("the next start gets\n%s", asked)
	}
}
