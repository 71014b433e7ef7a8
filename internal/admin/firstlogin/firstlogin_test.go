package firstlogin_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/testkit/uniotest"
)

// run starts a broker, tries logins, stops it, and returns its log.
func run(t *testing.T, lines []string, isAccepted map[string]bool) string {
	t.Helper()
	var log testenv.Buffer
	node := uniotest.Start(t, servertest.Configure(t, lines...),
		slog.New(slog.NewTextHandler(&log, nil)))
	for login, want := range isAccepted {
		name, password, _ := strings.Cut(login, ":")
		if _, reason := servertest.Login(t, node, name, password); reason.Failed() == want {
			t.Errorf("the login %q gets %v", login, reason)
		}
	}
	if err := node.Shutdown(context.Background()); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(log.String(), "hunter") {
		t.Errorf("the log has a password:\n%s", log.String())
	}
	return log.String()
}

func hashOf(t *testing.T, password string) string {
	t.Helper()
	hash, err := auth.NewHash(auth.PBKDF2, 1, []byte(password))
	if err != nil {
		t.Fatal(err)
	}
	return hash.String()
}

func TestSecretsCreateLoginsOnlyAtTheFirstStart(t *testing.T) {
	dir := testenv.ShortDir(t)
	lines := []string{"persistence true", "persistence_location " + dir}
	users := filepath.Join(dir, "users")
	testenv.WriteFile(t, users, "\ufeff# devices\r\njoe:hunter:1\r\n\r\nplug: hunter 2")
	t.Setenv("UNIO_FIRST_USERS_FILE", users)
	t.Setenv("UNIO_FIRST_OPERATOR", "ann:hunter first")
	logins := map[string]bool{
		"joe:hunter:1": true, "plug:hunter 2": true, "joe:hunter3": false, "new:hunter4": false,
		"ann:hunter first": false, ":": false,
	}
	for range 2 {
		if log := run(t, lines, logins); strings.Contains(log, "differs") {
			t.Errorf("unchanged secrets get a warning:\n%s", log)
		}
	}

	testenv.WriteFile(t, users, "joe:hunter3\nplug:hunter 2\nnew:hunter4\n")
	t.Setenv("UNIO_FIRST_OPERATOR", "ann:hunter second")
	log := run(t, lines, logins)
	for _, warning := range []string{
		"UNIO_FIRST_USERS_FILE differs from the broker's users in line 1, line 3.",
		"UNIO_FIRST_OPERATOR differs",
	} {
		if !strings.Contains(log, warning) {
			t.Errorf("the log lacks %q:\n%s", warning, log)
		}
	}
	operators := accounts.New(nil, nil)
	use, err := operators.Prepare(filepath.Join(dir, "admin.json"))
	if err != nil {
		t.Fatal(err)
	}
	use()
	ann, _ := operators.User("ann")
	hash, err := auth.ParseHash(ann.Hash)
	if err != nil || !ann.ManagesAll() || !hash.Matches([]byte("hunter first")) {
		t.Errorf("the operator is %+v: %v", ann, err)
	}
}

func TestTheUsersOfAPasswordFileCount(t *testing.T) {
	t.Setenv("UNIO_FIRST_USERS", "joe:hunter1")
	file := filepath.Join(t.TempDir(), "passwd")
	lines := []string{"password_file " + file}
	testenv.WriteFile(t, file, "")
	run(t, lines, map[string]bool{"joe:hunter1": true})
	testenv.WriteFile(t, file, "old:"+hashOf(t, "hunter2")+"\n")
	log := run(t, lines, map[string]bool{"joe:hunter1": false, "old:hunter2": true})
	if !strings.Contains(log, "UNIO_FIRST_USERS differs") {
		t.Errorf("the log has no warning:\n%s", log)
	}
}

func TestABadSecretStopsTheStartAndIsNotQuoted(t *testing.T) {
	const users, operator = "UNIO_FIRST_USERS", "UNIO_FIRST_OPERATOR"
	empty := testenv.WriteFile(t, filepath.Join(t.TempDir(), "empty"), "\n")
	for _, c := range []struct{ variable, value, want string }{
		{users, "", "the secret is empty"},
		{users + "_FILE", empty, "the secret is empty"},
		{users + "_FILE", "joe:hunter1", "expected the path of a file"},
		{users, "joe:a\nhunter1", "line 2: expected NAME:PASSWORD"},
		{users, "joe:", "line 1: expected NAME:PASSWORD"},
		{users, ":hunter1", "line 1: username must not be empty"},
		{users, "joe:hunter1\njoe:hunter2", "line 2: an earlier line"},
		{users, "joe:" + hashOf(t, "a"), "line 1: expected a password, not its hash"},
		{users, "joe:hunter\xe4", "line 1: expected text in UTF-8"},
		{operator, "ann:hunter1", "line 1: expected a password of 8 to"},
		{operator, "ann:hunter12\nbob:hunter12", "line 2: too many logins"},
	} {
		t.Run(c.want, func(t *testing.T) {
			t.Setenv(c.variable, c.value)
			cfg := servertest.Configure(t)
			_, ofStart := uniotest.TryStart(t, cfg, nil)
			_, ofCheck := unio.CheckFiles(cfg)
			for _, got := range []string{fmt.Sprint(ofStart), fmt.Sprint(ofCheck)} {
				isExplained := strings.Contains(got, c.variable+": "+c.want)
				if !isExplained || strings.Contains(got, "hunter") {
					t.Errorf("got %s", got)
				}
			}
		})
	}
}

func TestARemovedFirstLoginDoesNotComeBack(t *testing.T) {
	t.Setenv("UNIO_FIRST_USERS", "joe:hunter1")
	t.Setenv("UNIO_FIRST_OPERATOR", "ann:hunter first")
	c := nodetest.OnSocket(t, "allow_anonymous false", "auth_ban_delay 0")
	c.DataDir = c.Dir
	node := uniotest.Start(t, c.Parse(t), nil)
	joe := url.Values{"file": {"(console)"}, "name": {"joe"}}
	if err := node.Admin.Do(t.Context(), "DELETE", "/users", joe, nil, nil); err != nil {
		t.Fatal(err)
	}
	if err := node.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(c.Dir, "admin.json")); err != nil {
		t.Fatal(err)
	}
	log := run(t, []string{"persistence true", "persistence_location " + c.Dir},
		map[string]bool{"joe:hunter1": false})
	if strings.Contains(log, "created from") || strings.Count(log, "has never had") != 2 {
		t.Errorf("the log is:\n%s", log)
	}
}

func TestASecretIsNotUsedAfterAPasswordFileHasLostItsUsers(t *testing.T) {
	t.Setenv("UNIO_FIRST_USERS", "joe:hunter1")
	dir := testenv.ShortDir(t)
	file := filepath.Join(dir, "passwd")
	lines := []string{"password_file " + file, "persistence true", "persistence_location " + dir}
	for _, text := range []string{"joe:" + hashOf(t, "hunter2") + "\n", ""} {
		testenv.WriteFile(t, file, text)
		run(t, lines, map[string]bool{"joe:hunter1": false})
	}
}

func TestQuotesStopOnlyTheStartThatWouldUseThem(t *testing.T) {
	const users = "UNIO_FIRST_USERS"
	lines := []string{"persistence true", "persistence_location " + testenv.ShortDir(t)}
	for _, c := range [][2]string{
		{users, `"lamp:hunter3"`},
		{users, `'lamp:hunter3'`},
		{users, "a:hunter1\nlamp\":hunter3"},
		{"UNIO_FIRST_OPERATOR", `"ann:hunter first"`},
	} {
		t.Run(c[0], func(t *testing.T) {
			t.Setenv(c[0], c[1])
			_, err := uniotest.TryStart(t, servertest.Configure(t, lines...), nil)
			got := fmt.Sprint(err)
			if !strings.Contains(got, "without quotes") || strings.Contains(got, "hunter") {
				t.Errorf("got %s", got)
			}
		})
	}
	for _, value := range []string{"lamp:hunter3", `"lamp:hunter3"`} {
		t.Setenv(users, value)
		run(t, lines, map[string]bool{"lamp:hunter3": true})
	}
}

func TestAPasswordThatLooksLikeFurtherUsersGetsAWarning(t *testing.T) {
	for value, warns := range map[string]bool{
		"a:hunter1,b:hunter2": true, "a:hunter1 b:hunter2": true, `a:hunter1\nb:hunter2`: true,
		"a:hunter:1": false, "a:hunter, 1": false,
	} {
		t.Setenv("UNIO_FIRST_USERS", value)
		if log := run(t, nil, nil); strings.Contains(log, "further logins") != warns {
			t.Errorf("%s:\n%s", value, log)
		}
	}
}
