//go:build e2e

package integration_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// lets waits until a node answers a login in a way.
func (m *machine) lets(user, password string, want mqtt.ReasonCode) {
	m.t.Helper()
	testenv.Eventually(m.t, func() error {
		conn, code := servertest.Login(m.t, m, user, password)
		_ = conn.Close()
		if code != want {
			return fmt.Errorf("%s on %s: %v, want %v", user, m.address(), code, want)
		}
		return nil
	})
}

func TestWhoMayDoWhatIsTheSameOnAllMachines(t *testing.T) {
	t.Parallel()
	secret := cluster.NewSecret()
	a := newMachine(t, "", secret)
	b, c := newMachine(t, a.address(), secret), newMachine(t, a.address(), secret)
	servertest.Write(t, filepath.Join(a.dir, "passwd"), "ann:"+servertest.SecretHash+"\n")
	ports := []int{testenv.FreePort(t), testenv.FreePort(t), testenv.FreePort(t)}
	for i, m := range []*machine{a, b, c} { // b and c have no files yet
		m.lines = []string{
			"password_file DIR/passwd", "plugin /mosquitto_dynamic_security.so",
			"plugin_opt_config_file DIR/dynsec.json",
			fmt.Sprintf("admin_listener %d 127.0.0.1", ports[i]),
		}
		m.start()
	}
	b.lets("ann", "secret", mqtt.Success)

	// over the API
	b.do(http.MethodPut, "/users", map[string]any{
		"file": filepath.Join(b.dir, "passwd"), "name": "ann", "password": "changed",
	}, nil)
	for _, m := range []*machine{a, b, c} {
		m.lets("ann", "changed", mqtt.Success)
	}

	// by an editor and a reload; and the clients with the old password must go
	conn, _ := servertest.Login(t, b, "ann", "changed")
	servertest.Write(t, filepath.Join(a.dir, "passwd"),
		"ann:"+servertest.SecretHash+"\nbob:"+servertest.SecretHash+"\n")
	if err := a.Reload(a.config()); err != nil {
		t.Fatal(err)
	}
	a.lets("bob", "secret", mqtt.Success)
	c.lets("bob", "secret", mqtt.Success)
	if _, err := io.Copy(io.Discard, conn); err != nil {
		t.Errorf("the client with the old password stays connected: %v", err)
	}

	conn, _ = servertest.Login(t, a, "bob", "secret")
	c.do(http.MethodPost, "/bans", map[string]any{"user": "bob"}, nil)
	b.lets("bob", "secret", mqtt.Banned)
	if _, err := io.Copy(io.Discard, conn); err != nil {
		t.Errorf("the banned client stays connected: %v", err)
	}

	a.do(http.MethodPost, "/accounts", map[string]any{
		"name": "olga", "password": "long enough", "role": "operator",
	}, nil)
	var operators struct{ Items []struct{ Name string } }
	testenv.Until(t, "the operator is at another machine", func() bool {
		c.do(http.MethodGet, "/accounts", nil, &operators)
		return len(operators.Items) > 0
	})
	if len(operators.Items) != 1 || operators.Items[0].Name != "olga" {
		t.Errorf("the operators of another machine are %v", operators.Items)
	}

	roam(t, ports[0], ports[2])

	dynamic := func(m *machine, command map[string]any) {
		t.Helper()
		var answer struct{ Responses []struct{ Error string } }
		m.do(http.MethodPost, "/dynamic-security",
			map[string]any{"commands": []any{command}}, &answer)
		if len(answer.Responses) != 1 || answer.Responses[0].Error != "" {
			t.Errorf("%v: %v", command, answer)
		}
	}
	dynamic(b, map[string]any{"command": "createClient", "username": "dora", "password": "x"})
	dynamic(c, map[string]any{"command": "createClient", "username": "emil", "password": "y"})
	for _, m := range []*machine{a, b, c} {
		m.lets("dora", "x", mqtt.Success)
		m.lets("emil", "y", mqtt.Success)
	}

	// a node that was off must not let in who is gone
	a.await(a, toleratesOneFailure)
	c.stop()
	dynamic(a, map[string]any{"command": "deleteClient", "username": "dora"})
	a.do(http.MethodDelete, "/users?name=ann&file="+filepath.Join(a.dir, "passwd"), nil, nil)
	c.start()
	for user, password := range map[string]string{"dora": "x", "ann": "secret"} {
		if _, code := servertest.Login(t, c, user, password); code == mqtt.Success {
			t.Errorf("%s logs in after a restart", user)
		}
	}
	c.lets("bob", "secret", mqtt.Banned)
	b.stop()
	c.stop()
	a.refusesChanges()
	a.lets("emil", "y", mqtt.Success)
	a.stop()

	// the others are lost for ever
	left, err := cluster.Survey(t.Context(), a.config())
	if err != nil {
		t.Fatal(err)
	}
	if err := cluster.Recover(t.Context(), a.config(), left); err != nil {
		t.Fatal(err)
	}
	a.start()
	a.lets("bob", "secret", mqtt.Banned)
	a.lets("emil", "y", mqtt.Success)
	a.do(http.MethodPost, "/bans", map[string]any{"user": "emil"}, nil)
	a.lets("emil", "y", mqtt.Banned)
	a.stop()
}

// refusesChanges checks what a node answers when the others have gone.
func (m *machine) refusesChanges() {
	m.t.Helper()
	var err error
	testenv.Until(m.t, "the machine knows that it is alone", func() bool {
		err = m.try(http.MethodPost, "/bans", map[string]any{"user": "zoe"}, nil)
		return err == nil || !strings.Contains(err.Error(), "in time")
	})
	if err == nil || !strings.Contains(err.Error(), "no quorum") {
		m.t.Errorf("a ban at the last of three machines: %v", err)
	}
	var answer struct{ Responses []struct{ Error string } }
	m.do(http.MethodPost, "/dynamic-security", map[string]any{"commands": []any{
		map[string]any{"command": "deleteClient", "username": "emil"},
	}}, &answer)
	if len(answer.Responses) != 1 ||
		!strings.Contains(answer.Responses[0].Error, "no quorum") {
		m.t.Errorf("deleteClient at the last of three machines: %v", answer)
	}
}

// roam checks that olga's session counts at another node, and ends there.
func roam(t *testing.T, home, other int) {
	t.Helper()
	jar, _ := cookiejar.New(nil) // it never fails
	browser := &http.Client{Jar: jar, Transport: &http.Transport{DisableKeepAlives: true}}
	ask := func(port int, method, path, body string, want int) error {
		r, err := http.NewRequestWithContext(t.Context(), method,
			fmt.Sprintf("http://127.0.0.1:%d/api/v1%s", port, path), strings.NewReader(body))
		if err != nil {
			return err
		}
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("Origin", "http://"+r.Host)
		answer, err := browser.Do(r)
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		if answer.StatusCode != want {
			return fmt.Errorf("%s at port %d: %s", path, port, answer.Status)
		}
		return nil
	}
	err := ask(home, "POST", "/login", `{"name":"olga","password":"long enough"}`, http.StatusOK)
	if err != nil {
		t.Fatal(err)
	}
	// on a busy computer the first node may answer too late
	testenv.Eventually(t, func() error { return ask(other, "GET", "/me", "", http.StatusOK) })
	testenv.Eventually(t, func() error {
		return errors.Join(ask(other, "POST", "/logout", "", http.StatusNoContent),
			ask(home, "GET", "/me", "", http.StatusUnauthorized))
	})
}
