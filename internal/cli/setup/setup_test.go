package setup

import (
	"bytes"
	"io"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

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

// keyboard gives one line for each read, as a terminal does. An empty text is Ctrl-D. After the
// last line it waits until the test ends.
type keyboard struct {
	t     *testing.T
	lines []string
}

func (k *keyboard) Read(p []byte) (int, error) {
	if len(k.lines) == 0 {
		<-k.t.Context().Done()
		return 0, io.ErrClosedPipe
	}
	line := k.lines[0]
	k.lines = k.lines[1:]
	if line == "" {
		return 0, io.EOF
	}
	return copy(p, line), nil
}

func TestTheLastQuestionsNeedNoAnswer(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		lines []string
		want  features
	}{
		"a person": {
			[]string{"y\n", "y\n", "db:5432\n", "db, 10.0.0.0/8\n", "none\n", "y\n"},
			features{
				tenants: true, things: true, history: true, flowHosts: []string{"db", "10.0.0.0/8"},
			},
		},
		"a script that ends its input": {[]string{""}, features{flowHosts: []string{}}},
		"a script that only waits":     {nil, features{flowHosts: []string{}}},
	} {
		in := &optionalInput{terminal: &keyboard{t, c.lines}, prompts: io.Discard}
		if c.lines == nil {
			in.timeout = time.After(0)
		}
		var got features
		err := got.interview(in, io.Discard, Command().Flags(), "ann")
		if err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}
