package integration_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	adminclient "github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
)

// withUsers starts a broker whose only users are ann and bob, with the password "secret". It
// returns their file.
func withUsers(t *testing.T) (*desk, string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "passwd")
	servertest.Write(t, path, "ann:"+servertest.SecretHash+"\nbob:"+servertest.SecretHash+"\n")
	return start(t, func(cfg *config.Config) {
		cfg.Listeners[0].PasswordFile, cfg.Listeners[0].AllowAnonymous = path, false
	}), path
}

func TestUsersAreListedInPages(t *testing.T) {
	t.Parallel()
	d, path := withUsers(t)
	d.do("PUT", "/users", map[string]string{"file": path, "name": "a", "password": "x"}, nil)
	var pages []string
	for cursor := ""; len(pages) == 0 || cursor != ""; {
		var page struct {
			Items []struct{ Name string }
			Next  string
		}
		d.do("GET", "/users", nil, &page, "limit", "2", "cursor", cursor)
		pages, cursor = append(pages, fmt.Sprint(page.Items)), page.Next
	}
	if got := strings.Join(pages, " "); got != "[{a} {ann}] [{bob}]" {
		t.Errorf("the pages are %s", got)
	}
}

func TestAnOperatorChangesTheUsersOfAPasswordFile(t *testing.T) {
	t.Parallel()
	d, path := withUsers(t)
	conns := map[string]func() mqtt.Packet{}
	for _, name := range []string{"ann", "bob"} {
		conn, code := servertest.Login(t, d, name, "secret")
		if code != mqtt.Success {
			t.Fatalf("%s: %v", name, code)
		}
		conns[name] = func() mqtt.Packet { return conn.Receive() }
	}
	user := map[string]string{"file": path, "name": "ann", "password": "quite another"}
	d.do("PUT", "/users", user, nil)
	user["name"] = "eve"
	d.do("PUT", "/users", user, nil)
	d.do("DELETE", "/users", nil, nil, "file", path, "name", "bob")
	for name, next := range conns {
		if p, ok := next().(*mqtt.Disconnect); !ok || p.Reason != mqtt.NotAuthorized {
			t.Errorf("%s got %v", name, p)
		}
	}
	for _, login := range []struct {
		name, password string
		code           mqtt.ReasonCode
	}{
		{"ann", "secret", mqtt.NotAuthorized},
		{"ann", "quite another", mqtt.Success},
		{"bob", "secret", mqtt.NotAuthorized},
		{"eve", "quite another", mqtt.Success},
	} {
		if _, code := servertest.Login(t, d, login.name, login.password); code != login.code {
			t.Errorf("%s with %q: %v", login.name, login.password, code)
		}
	}
	var all struct {
		Items []struct{ Name string }
		Files []string
	}
	d.do("GET", "/users", nil, &all)
	if len(all.Items) != 2 || all.Items[1].Name != "eve" || len(all.Files) != 1 {
		t.Errorf("the users are %+v", all)
	}
	if text, err := os.ReadFile(path); err != nil || strings.Contains(string(text), "another") {
		t.Errorf("%v, the file is\n%s", err, text)
	}
	var record struct {
		Items []struct{ Details map[string]string }
	}
	d.do("GET", "/audit", nil, &record)
	for _, r := range record.Items {
		if len(r.Details) == 0 || r.Details["user"] == "" || r.Details["password"] != "" {
			t.Errorf("the record says %+v", r)
		}
	}
}

func TestAPasswordFileStaysAsItIsAfterAMistake(t *testing.T) {
	t.Parallel()
	d, path := withUsers(t)
	other := filepath.Join(filepath.Dir(path), "other")
	servertest.Write(t, other, "")
	expect := func(code, file, name string) {
		t.Helper()
		err := d.operator.Do(t.Context(), "PUT", "/users", nil,
			map[string]string{"file": file, "name": name, "password": "p"}, nil)
		if p, ok := errors.AsType[*adminclient.Problem](err); !ok || p.Code != code {
			t.Errorf("%s in %s: %v; want %s", name, file, err, code)
		}
	}
	expect("unknown_file", other, "eve")
	expect("invalid", path, "eve:x")
	d.refused(d.operator, "DELETE", "/users", "unknown_user", "file", path, "name", "eve")
	const broken = "ann:\nbob:" + servertest.SecretHash + "\n"
	servertest.Write(t, path, broken)
	expect("mistakes", path, "eve")
	if text, err := os.ReadFile(path); err != nil || string(text) != broken {
		t.Errorf("%v, the file is\n%s", err, text)
	}
	if _, code := servertest.Login(t, d, "ann", "secret"); code != mqtt.Success {
		t.Errorf("ann: %v", code)
	}
}
