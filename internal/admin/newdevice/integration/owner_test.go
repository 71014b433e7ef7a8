package integration_test

import (
	"database/sql"
	"net/url"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/newdevice"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func (s *site) deleteUser(file, name string) {
	s.Helper()
	query := url.Values{"file": {file}, "name": {name}}
	s.check(s.Admin.Do(s.Context(), "DELETE", "/users", query, nil, nil))
}

func (s *site) setUser(file, name string) error {
	user := map[string]string{"file": file, "name": name, "password": "secret"}
	return s.Admin.Do(s.Context(), "PUT", "/users", nil, user, nil)
}

func (s *site) rules() string {
	s.Helper()
	var rules api.ConsoleRules
	s.check(s.Admin.Do(s.Context(), "GET", "/rules/console", nil, nil, &rules))
	return rules.Text
}

func (s *site) expectLogin(user, password string, want mqtt.ReasonCode) {
	s.Helper()
	if _, code := servertest.Login(s.T, s, user, password); code != want {
		s.Errorf("%s with %s: got %v", user, password, code)
	}
}

func (s *site) expectError(name, want string) {
	s.Helper()
	_, err := s.try(newdevice.NewDevice{Name: name})
	if err == nil || !strings.Contains(err.Error(), want) {
		s.Errorf("%s: got %v", name, err)
	}
}

func TestTheNameOfADatabaseIsRefusedAndBackendsThatCannotTellAreNamed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	db, err := sql.Open("sqlite3", "file:"+dir+"/users.db")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	s := start(t, "password_file "+testenv.WriteFile(t, dir+"/passwords", ""),
		"auth_sql_url sqlite:"+dir+"/users.db", "auth_sql_query SELECT hash FROM users WHERE name = %u",
		"auth_jwt_secret_file "+testenv.WriteFile(t, dir+"/secret", strings.Repeat("s", 32)))
	s.expectError("ann", "could not be asked of the backend sql")
	forced, err := s.try(newdevice.NewDevice{Name: "forced", Force: true})
	if err != nil || !strings.Contains(strings.Join(forced.Warnings, ""), "the backend sql") {
		t.Errorf("got %+v, %v", forced, err)
	}

	_, err = db.ExecContext(t.Context(), "CREATE TABLE users AS SELECT 'ann' AS name, ? AS hash",
		servertest.SecretHash)
	s.check(err)
	s.expectError("ann", "exists in the backend sql")
	if err := s.setUser("(console)", "ann"); err == nil {
		t.Error("the console takes the name of the database")
	}
	s.expectLogin("ann", "secret", mqtt.Success)
	got := strings.Join(s.add("kitchen").Warnings, "\n")
	if !strings.Contains(got, "kitchen: jwt.") {
		t.Errorf("the warnings are %q", got)
	}
}

func TestARemovedDeviceStaysOutOfABrokerThatChecksNoPasswordsAnyMore(t *testing.T) {
	t.Parallel()
	s := start(t)
	d, last := s.add("kitchen"), s.add("lock")
	c := s.connect(d.Name, d.Password)
	s.deleteUser("(console)", "kitchen")
	servertest.Expect[*mqtt.Disconnect](c)
	s.deleteUser("(console)", "lock")
	s.expectLogin(last.Name, last.Password, mqtt.NotAuthorized)
	s.expectLogin(d.Name, d.Password, mqtt.NotAuthorized)
	s.expectLogin("legacy", "unchecked", mqtt.Success)

	s.check(s.setUser("(console)", "kitchen"))
	s.check(s.setUser("(console)", "lock"))
	s.expectLogin("kitchen", "secret", mqtt.Success)
	if rules := s.rules(); rules != "" {
		t.Errorf("the rules are %q", rules)
	}
}

func TestAnOlderPasswordOfTheConsoleDoesNotComeBack(t *testing.T) {
	t.Parallel()
	file := testenv.WriteFile(t, t.TempDir()+"/passwords", "")
	s := start(t, "password_file "+file)
	byAPI, byHand := s.add("api"), s.add("hand")

	s.check(s.setUser(file, "api"))
	s.expectRights(s.connect("api", "secret"), map[string]bool{"api/a": true, "b": false})
	s.deleteUser(file, "api")
	s.expectLogin("api", byAPI.Password, mqtt.NotAuthorized)
	if rules := s.rules(); strings.Contains(rules, "api") {
		t.Errorf("the rules are %q", rules)
	}

	for _, text := range []string{"hand:" + servertest.SecretHash + "\n", ""} {
		testenv.WriteFile(t, file, text)
		s.check(s.Reload(s.config.Parse(t)))
	}
	testenv.Until(t, "the password is gone", func() bool {
		_, code := servertest.Login(t, s, "hand", byHand.Password)
		return code != mqtt.Success
	})
}

func TestADeviceGetsItsLinesInAFileThatWouldDenyIt(t *testing.T) {
	t.Parallel()
	for text, option := range map[string]string{
		"topic read a\r\npattern deny %u/secret\r\n":   "acl_file",
		"format go-auth\npattern deny %u/secret\n":     "acl_file",
		"deny read,write topic=%u/secret  # for all\n": "rules_file",
	} {
		file := testenv.WriteFile(t, t.TempDir()+"/rules", text)
		s := start(t, option+" "+file)
		d := s.add("kitchen", "shared/+")
		if len(d.Files) != 1 || !strings.Contains(strings.Join(d.Warnings, ""), "kitchen/secret") {
			t.Errorf("%q: got %q and %q", text, d.Files, d.Warnings)
		}
		want := map[string]bool{
			"kitchen/state": true, "shared/a": true, "kitchen/secret": false, "a": false,
		}
		c := s.connect(d.Name, d.Password)
		s.expectRights(c, want)
		s.check(s.Reload(s.config.Parse(t)))
		s.expectRights(c, want)
		c.Subscribe("kitchen/set", 0)
		c.Publish("kitchen/set", "on", 0)
		c.Message()

		s.deleteUser("(console)", "kitchen")
		if got := string(testenv.ReadFile(t, file)); got != text {
			t.Errorf("got %q, want %q", got, text)
		}
	}
}

func TestAFileThatCannotBeChangedRefusesTheDeviceUntilItHasThePrintedLines(t *testing.T) {
	t.Parallel()
	file := testenv.WriteFile(t, t.TempDir()+"/acl", "pattern readwrite own/%u/#\n")
	s := start(t, "acl_file "+file)
	const halfDone = "user joe\ntopic readwrite #\n"
	testenv.WriteFile(t, file, halfDone)
	const lines = "# device kitchen\nuser kitchen\ntopic readwrite kitchen/#\n"
	s.expectError("kitchen", lines)
	if got := string(testenv.ReadFile(t, file)); got != halfDone || s.rules() != "" {
		t.Errorf("the file has %q, and the console %q", got, s.rules())
	}

	testenv.WriteFile(t, file, lines)
	s.check(s.Reload(s.config.Parse(t)))
	d := s.add("kitchen")
	if len(d.Files) > 0 {
		t.Errorf("%q are changed", d.Files)
	}
	s.expectRights(s.connect(d.Name, d.Password), map[string]bool{"kitchen/state": true})
}

func TestARemovalSaysThatAFileHasKeptTheLines(t *testing.T) {
	t.Parallel()
	file := testenv.WriteFile(t, t.TempDir()+"/acl", "")
	s := start(t, "acl_file "+file)
	d := s.add("kitchen")
	testenv.WriteFile(t, file, "user joe\n"+string(testenv.ReadFile(t, file)))
	query := url.Values{"file": {"(console)"}, "name": {"kitchen"}}
	err := s.Admin.Do(t.Context(), "DELETE", "/users", query, nil, nil)
	if err == nil || !strings.Contains(err.Error(), file+" cannot be changed") {
		t.Errorf("got %v", err)
	}
	s.expectLogin(d.Name, d.Password, mqtt.NotAuthorized)

	s.check(s.Reload(s.config.Parse(t)))
	s.deleteUser("(console)", "kitchen")
	if got := string(testenv.ReadFile(t, file)); got != "user joe\n" {
		t.Errorf("the file has %q", got)
	}
}
