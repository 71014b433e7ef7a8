package emqx_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/migrate/emqx"
)

func readUsers(text string, report *emqx.Report) ([]emqx.User, error) {
	if emqx.IsJSONList([]byte(text)) {
		return emqx.ReadJSON("users", []byte(text), report)
	}
	return emqx.ReadCSV("users", []byte(text), report)
}

func TestUsersAreReadHoweverTheFileWasSaved(t *testing.T) {
	t.Parallel()
	want := []emqx.User{
		{Place: emqx.Place{File: "users", Line: 2}, Name: "ann", Hash: "ab", Salt: "k3"},
		{Place: emqx.Place{File: "users", Line: 3}, Name: "bob", Password: `"x`, IsSuperuser: true},
	}
	for _, clean := range []string{
		"salt,user_id,password_hash,password,is_superuser\nk3, ann ,ab,,TRUE\n,bob,,\"x,true\n",
		`[
		  {"user_id": "ann", "password_hash": "ab", "salt": "k3", "is_superuser": 1},
		  {"user_id": "bob", "password": "\"x", "is_superuser": "true", "namespace": null}]`,
	} {
		for _, text := range []string{
			clean, "\ufeff" + strings.ReplaceAll(clean, "\n", "\r\n"), strings.TrimSpace(clean),
			clean + "\n\n",
		} {
			var report emqx.Report
			got, err := readUsers(text, &report)
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("%q: got %v, %v", text, got, err)
			}
			notes := report.Differences.Texts()
			if len(notes) != 1 || !strings.HasPrefix(notes[0], "users:2: is_superuser is neither") {
				t.Errorf("%q: the differences are %q", text, notes)
			}
		}
	}
}

func TestDoubtfulUsersAreLeftOutAndNamed(t *testing.T) {
	t.Parallel()
	var report emqx.Report
	users, err := readUsers(`user_id,password,is_superuser,namespace
ann,secret,false,
ann,secret,false,
bob,secret,false,
bob,secret,true,
eve,secret,false,north
joe,,false,
`, &report)
	users = emqx.Distinct(users, &report)
	if err != nil || len(users) != 1 || users[0].Name != "ann" {
		t.Errorf("got %v, %v", users, err)
	}
	want := []string{
		`users:6: the user "eve" is left out: it belongs to a namespace; add it to a tenant`,
		`users:7: the user "joe" is left out: expected a text in either password or password_hash`,
		`users:5: the user "bob" is left out: users:4 has another entry for it; remove one of them`,
	}
	if got := report.Left.Texts(); !slices.Equal(got, want) {
		t.Errorf("left %q", got)
	}
}

func TestAWrongFileOfUsersIsAnErrorWithoutItsSecrets(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"":                                 "users: expected a first line",
		"ann,secret":                       "users: expected a first line",
		"user_id;password\nann;secret":     "users: expected a first line",
		"user_id,password\nann,secret,2":   "users:2: expected 2 fields",
		"[\n{\"password\": secret}]":       "users:2: expected a list of users",
		"[\n\n{\"password\": \"secret\"}]": "users:3: expected an object with user_id",
	} {
		_, err := readUsers(text, &emqx.Report{})
		if err == nil || !strings.HasPrefix(err.Error(), want) ||
			strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
