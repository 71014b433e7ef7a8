//go:build unix

package stored_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/testkit/uniotest"
	"github.com/uniomq/unio/mqtt"
)

// emqxHash is that of the password pw and the salt k3, for sha256 suffix.
const emqxHash = "e20370f2e51ff004d4a7c65fe3d2fa9f4e99b1079837729d9035e3716ce8a9d1"

// emqxCommand writes files of EMQX, and returns the arguments that migrate them to a new folder.
func emqxCommand(t *testing.T, texts map[string]string) (args []string, to string) {
	t.Helper()
	dir := testenv.ShortDir(t)
	to = filepath.Join(dir, "unio")
	args = []string{"migrate", "--from", "emqx", "--to", to}
	for name, text := range texts {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		args = append(args, path)
	}
	return args, to
}

// startMigrated starts the broker in a folder, on a Unix socket instead of its port.
func startMigrated(t *testing.T, to string) migratedBroker {
	t.Helper()
	path := filepath.Join(to, "unio.conf")
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Replace(string(text), "listener 1883 127.0.0.1", "listener 0 "+to+"/a", 1)
	cfg, err := config.Parse(path, strings.NewReader(lines))
	if err != nil {
		t.Fatal(err)
	}
	b := migratedBroker{T: t, log: new(testenv.Buffer), to: to}
	b.Node = uniotest.Start(t, cfg, slog.New(slog.NewTextHandler(b.log, nil)))
	return b
}

func TestUsersRightsAndRulesOfEMQXWorkAfterTheMigration(t *testing.T) {
	t.Parallel()
	args, to := emqxCommand(t, map[string]string{
		"users.csv":  "user_id,password_hash,salt,is_superuser\nann," + emqxHash + ",k3,false\n",
		"users.json": `[{"user_id": "root", "password": "other", "is_superuser": true}]`,
		"acl.conf":   `{allow, all, all, ["${username}/#"]}. {deny, all}.`,
		"rules.json": `{"data": [{"id": "copy", "sql": "SELECT * FROM \"ann/in\"", "actions":
			[{"function": "republish", "args": {"topic": "ann/out"}}]}]}`,
	})
	args = append(args, "--hash", "sha256 suffix")
	told(t, exit.OK, append(args, "--check")...)
	if _, err := os.Stat(to); err == nil {
		t.Fatal("--check has written something")
	}
	told(t, exit.OK, args...)
	told(t, exit.Failure, args...)
	told(t, exit.OK, append(args, "--replace")...)

	b := startMigrated(t, to)
	b.connect("1", "", "", mqtt.NotAuthorized)
	b.connect("2", "ann", emqxHash, mqtt.NotAuthorized)
	b.expect(b.connect("3", "root", "other", mqtt.Success), "write a", "subscribe $SYS/a")
	ann := b.connect("4", "ann", "pw", mqtt.Success)
	b.expect(ann, "!write a", "!subscribe #", "subscribe ann/out", "write ann/in")
	if got := ann.Message(); string(got.Topic) != "ann/out" {
		t.Errorf("got a message on %s", got.Topic)
	}
}

func TestWhatIsLeftOfEMQXIsNamedAndTheBrokerStartsClosed(t *testing.T) {
	t.Parallel()
	args, to := emqxCommand(t, map[string]string{
		"users.csv":  "user_id,password,is_superuser\nann,secret,false\na:b,secret,true\n",
		"rules.json": `{"id": "save", "sql": "SELECT jq('.', payload) FROM \"a\"", "actions": []}`,
	})
	report, _ := told(t, exit.Failure, args...)
	for _, want := range []string{
		`users.csv:3: the user "a:b" is left out`, "there is no acl.conf", "no flow runs until",
		"(users: 1, superusers among them: 0)",
	} {
		if !strings.Contains(report, want) || strings.Contains(report, "secret") {
			t.Errorf("want %q and no password in:\n%s", want, report)
		}
	}
	b := startMigrated(t, to)
	b.expect(b.connect("1", "ann", "secret", mqtt.Success), "!write a", "!subscribe a")
}

func TestWrongInputFromEMQXWritesNothing(t *testing.T) {
	t.Parallel()
	hashed := "user_id,password_hash\nann," + emqxHash
	for _, c := range []struct{ file, text, flag, want string }{
		{"users.csv", hashed, "--replace", "users.csv:2: the hash does not name its algorithm"},
		{"users.csv", hashed, "--hash=sha256", "--hash: expected plain, md5"},
		{"acl.conf", "", "--no-match=yes", "--no-match: expected allow or deny"},
		{"acl.conf", "", "--db=x", "--from emqx takes no --db"},
		{"emqx.conf", "node { name = a }", "--replace", "emqx.conf and backups cannot be read"},
		{"users.json", `{"data": [{"user_id": "a"}]}`, "--replace", "users with their hashes"},
	} {
		args, to := emqxCommand(t, map[string]string{c.file: c.text})
		status, _, stderr := clitest.Unio(append(args, c.flag)...)
		_, err := os.Stat(to)
		if status != exit.Invalid || !strings.Contains(stderr, c.want) || err == nil {
			t.Errorf("want %q and no folder, got status %d, %q, %v", c.want, status, stderr, err)
		}
	}
}
