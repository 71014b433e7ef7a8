package sql

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// testLists expects that each expression gives certain values, as an attribute and as groups.
func testLists(t *testing.T, o Options, values map[string][]string) {
	t.Helper()
	hash, err := auth.NewHash(auth.SHA512, 0, []byte("secret"))
	if err != nil {
		t.Fatal(err)
	}
	o.Gate = auth.NewGate()
	for expression, want := range values {
		o.Query = "SELECT '" + hash.String() + "', " + expression + " AS sites WHERE %u = 'joe'"
		o.GroupQuery = "SELECT " + expression
		b, err := New(o)
		if err != nil {
			t.Fatal(err)
		}
		a, err := b.Check(t.Context(),
			&auth.Request{Client: client("joe"), Password: []byte("secret")})
		_ = b.Close()
		if err != nil || a.Verdict != auth.Allow || !slices.Equal(a.Attributes["sites"], want) ||
			!slices.Equal(a.Attributes["groups"], want) {
			t.Errorf("%s: %v with %q, %v; want %q", expression, a.Verdict, a.Attributes, err, want)
		}
	}
}

func TestArraysOfJSONGiveTheirElements(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "empty.db")
	testenv.WriteFile(t, path, "")
	testLists(t, Options{URL: "sqlite:" + path}, map[string][]string{
		`json_array('a', 'b,c', NULL, 7)`: {"a", "b,c", "7"},
		`json_array()`:                    nil,
		`'[a]'`:                           {"[a]"},
	})
}
