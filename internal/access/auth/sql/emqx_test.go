package sql

import (
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/auth"
)

func TestTablesOfEMQXAreReadFromSQLite(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "users.db")
	db, err := sql.Open("sqlite3", "file:"+path)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	testEMQX(t, db, Options{URL: "sqlite:" + path})
}

// testEMQX checks EMQX's queries, which must work with every database.
func testEMQX(t *testing.T, db *sql.DB, o Options) {
	exec := func(statement string) {
		if _, err := db.ExecContext(t.Context(), statement); err != nil {
			t.Fatal(err)
		}
	}
	exec("CREATE TABLE people (name TEXT, password_hash TEXT, salt TEXT, is_superuser INT)")
	exec("INSERT INTO people VALUES ('ann', " +
		"'e20370f2e51ff004d4a7c65fe3d2fa9f4e99b1079837729d9035e3716ce8a9d1', 'k3', 0)")
	exec("CREATE TABLE rights (name TEXT, permission TEXT, action TEXT, qos INT, ipaddress TEXT)")
	exec("INSERT INTO rights VALUES ('ann', 'allow', 'pub', 1, '192.0.2.1')")
	o.Gate, o.Hash = auth.NewGate(), "sha256 suffix"
	o.Query = `SELECT is_superuser, salt, password_hash FROM people WHERE name = "${username}"`
	o.ACLQuery = "SELECT permission, action, 'it''s/${clientid}/#' AS topic, qos, ipaddress " +
		"FROM rights WHERE name = '${username}' AND ipaddress = ${peerhost}"
	b, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	ann := client("ann")
	a, err := b.Check(t.Context(), &auth.Request{Client: ann, Password: []byte("pw")})
	if err != nil || a.Verdict != auth.Allow ||
		fmt.Sprint(a.Attributes) != "map[is_superuser:[0]]" {
		t.Errorf("the login gives %+v, %v", a, err)
	}
	var f acl.Fetched
	for _, name := range append([]string{"ann"}, hostile...) {
		if err := b.FetchACL(t.Context(), client(name), &f); err != nil || len(f.Rules) != 1 {
			t.Fatalf("after %q the rules are %+v, %v", name, f.Rules, err)
		}
	}
	r := f.Rules[0]
	if fmt.Sprintf("%s %s %v", r.Action, r.Topic, r.QoS) != "publish it's/c/# [1]" {
		t.Errorf("the rule is %+v", r)
	}
	exec("UPDATE people SET salt = 'k4'")
	if ok, err := b.Recheck(t.Context(), ann, a.Proof); ok || err != nil {
		t.Errorf("with another salt: %v, %v", ok, err)
	}
	exec("UPDATE rights SET permission = 'deny', action = 'write'")
	if err := b.FetchACL(t.Context(), ann, &f); err == nil {
		t.Error("an invalid deny rule is skipped")
	}
	ann.ID = "+"
	if err := b.FetchACL(t.Context(), ann, &f); !errors.Is(err, errTopicSyntax) {
		t.Errorf("with a wildcard as the client id: %v", err)
	}
}

func TestPlaceholdersThatCannotBeParametersAreRefused(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"u = ${zone}", "u = ${password}", "u = '${topic}'", `u = "a${username}"`,
		"u LIKE '${username}_'", `u = 'a\n${username}'`, "u = '${username}", "u = ${username",
	} {
		if q, err := parseQuery(text, auth.ACLLetters, true); err == nil {
			t.Errorf("%s becomes %s", text, q.text)
		}
	}
}
