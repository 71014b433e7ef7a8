package auth_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/access/auth"
)

func TestAppendedChangesKeepTheirFormat(t *testing.T) {
	t.Parallel()
	const path = "testdata/changes-1.txt"
	p, err := auth.LoadPasswords(path)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(p.Names(), []string{"ann", "bob"}) {
		t.Errorf("the users are %q", p.Names())
	}
	e, err := auth.OpenEditor(path)
	if err != nil {
		t.Fatal(err)
	}
	var users []string
	for line := range strings.Lines(string(e.Text())) {
		user, _, _ := strings.Cut(line, ":")
		users = append(users, user)
	}
	if !slices.Equal(users, []string{"bob", "ann"}) {
		t.Errorf("the lines of the rewritten file begin with %q", users)
	}
}
