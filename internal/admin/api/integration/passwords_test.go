package integration_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func TestAChosenPasswordGetsASlowHashAndADeviceAFastOne(t *testing.T) {
	t.Parallel()
	slow, err := auth.NewHash(auth.PBKDF2, 20_001, []byte("secret"))
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "passwd")
	servertest.Write(t, path, "ann:"+servertest.SecretHash+"\nbob:"+slow.String()+"\n")
	d := start(t, func(cfg *config.Config) { cfg.Listeners[0].PasswordFile = path })
	for name, want := range map[string]string{"ann": "ann:$7$20000$", "bob": "bob:$7$20001$"} {
		d.do("PUT", "/users", map[string]string{"file": path, "name": name, "password": "new"}, nil)
		if text := string(testenv.ReadFile(t, path)); !strings.Contains(text, want) {
			t.Errorf("the file has %q, want %s", text, want)
		}
	}
	var device struct{ Password string }
	d.do("POST", "/devices", map[string]string{"name": "lamp"}, &device)
	d.lets("lamp", device.Password, mqtt.Success)
	if all := d.export(); !strings.HasPrefix(all["passwd"], "lamp:$7$1000$") {
		t.Errorf("the console has %q", all)
	}
}

func TestAUserWhoseNameLooksLikeThatOfATenantsUserIsRefused(t *testing.T) {
	t.Parallel()
	const why = `the user "bob@example.com" cannot log in`
	path := filepath.Join(t.TempDir(), "passwd")
	servertest.Write(t, path, "bob@example.com:"+servertest.SecretHash+"\n")
	byUser := config.TenantSource{Kind: config.TenantByUser, Value: "@"}
	d := start(t, func(cfg *config.Config) {
		cfg.Listeners[0].PasswordFile, cfg.Listeners[0].Tenants = path, byUser
	})
	d.awaitProblem("settings", "warning", why)
	const bob = `"name":"bob@example.com","password":"secret"`
	d.fails("PUT", "/users", `{"file":"(console)",`+bob+`}`, why)
	d.fails("PUT", "/users", `{"file":"`+filepath.ToSlash(path)+`",`+bob+`}`, why)
	d.fails("POST", "/rules/logins", `{"users":[{`+bob+`}]}`, why)
	d.do("PUT", "/users", map[string]string{"file": path, "name": "bob", "password": "x"}, nil)

	d = start(t, func(cfg *config.Config) {
		plain := cfg.Listeners[0]
		plain.Path, plain.PasswordFile = plain.Path+"2", path
		cfg.Listeners[0].PasswordFile, cfg.Listeners[0].Tenants = path, byUser
		cfg.Listeners = append(cfg.Listeners, plain)
	})
	d.do("PUT", "/users",
		map[string]string{"file": path, "name": "bob@example.com", "password": "x"}, nil)
}
