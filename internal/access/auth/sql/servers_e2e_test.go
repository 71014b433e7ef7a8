//go:build e2e

package sql

import (
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/testkit/servers"
)

func testServer(t *testing.T, url string) {
	db, numbered, err := open(&Options{URL: url, Password: servers.Password})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	fill(t, db, numbered)
	testBackend(t, db, Options{URL: url, Password: servers.Password})
	testEMQX(t, db, Options{URL: url, Password: servers.Password})
	wrong, err := New(Options{
		URL: url, Password: "guess", Query: "SELECT hash FROM users WHERE name = %u",
		Gate: auth.NewGate(),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer wrong.Close()
	a, err := wrong.Check(t.Context(),
		&auth.Request{Client: client("joe"), Password: []byte("JOE")})
	if err == nil || strings.Contains(err.Error(), "guess") {
		t.Errorf("with a wrong password for the database: %v, %v", a.Verdict, err)
	}
}

func TestUsersAreReadFromPostgreSQL(t *testing.T) {
	t.Parallel()
	url := servers.PostgreSQL(t)
	testServer(t, url)
	for condition, fails := range map[string]bool{
		"length(name) = %u": false, "gen_random_uuid() = %u": false,
		"name <> %u AND hash::int = 1": true,
	} {
		b, err := New(Options{
			URL: url, Password: servers.Password, Gate: auth.NewGate(),
			Query: "SELECT hash FROM users WHERE " + condition,
		})
		if err != nil {
			t.Fatal(err)
		}
		a, err := b.Check(t.Context(), &auth.Request{Client: client("joe"), Password: []byte("x")})
		if b.Close(); (err != nil) != fails || a.Verdict == auth.Allow {
			t.Errorf("%s: %v, %v", condition, a.Verdict, err)
		}
	}
}

func TestUsersAreReadFromMariaDB(t *testing.T) {
	t.Parallel()
	url := servers.MariaDB(t)
	testServer(t, url)
	b, err := New(Options{
		URL: url, Password: servers.Password, Gate: auth.NewGate(), SuperuserQuery: "SELECT b'1'",
		Query: "SELECT hash FROM users WHERE CONVERT(name USING latin1) = %u",
	})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	a, err := b.Check(t.Context(), &auth.Request{Client: client("Иван"), Password: []byte("x")})
	if err != nil || a.Verdict == auth.Allow {
		t.Errorf("a name that the column cannot have: %v, %v", a.Verdict, err)
	}
	var f acl.Fetched
	if err := b.FetchACL(t.Context(), client("joe"), &f); err != nil || !f.Superuser {
		t.Errorf("a true BIT(1) gives %+v, %v", f, err)
	}
}

func TestArraysOfPostgreSQLGiveTheirElements(t *testing.T) {
	t.Parallel()
	o := Options{URL: servers.PostgreSQL(t), Password: servers.Password}
	db, _, err := open(&o)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.ExecContext(t.Context(), "CREATE TYPE tier AS ENUM ('a', 'b')"); err != nil {
		t.Fatal(err)
	}
	testLists(t, o, map[string][]string{
		`ARRAY['a','b']`:                    {"a", "b"},
		`ARRAY['a,b',' c"d',NULL,'NULL']`:   {"a,b", ` c"d`, "NULL"},
		`ARRAY[[1,2],[3,4]]`:                {"1", "2", "3", "4"},
		`ARRAY['a','b']::tier[]`:            {"a", "b"},
		`'[0:1]={a,b}'::varchar[]`:          {"a", "b"},
		`'{}'::text[]`:                      nil,
		`jsonb_build_array('a', 'b,c')`:     {"a", "b,c"},
		`'a'::tier`:                         {"a"},
		`'{3f2504e0-4f89-11d3-9a0c}'::text`: {"{3f2504e0-4f89-11d3-9a0c}"},
	})
}
