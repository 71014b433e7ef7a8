package integration_test

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
)

func TestAnOperatorChangesDynamicSecurityAndItsClientsNotice(t *testing.T) {
	t.Parallel()
	d := start(t, func(cfg *config.Config) {
		l := &cfg.Listeners[0]
		l.DynamicSecurity.ConfigFile = filepath.Join(filepath.Dir(l.Path), "security.json")
	})
	var answer struct {
		Responses []struct {
			Error string
			Data  struct{ Clients []struct{ Username string } }
		}
	}
	command := func(c map[string]any) {
		t.Helper()
		d.do("POST", "/dynamic-security", map[string]any{"commands": []any{c}}, &answer)
		if len(answer.Responses) != 1 || answer.Responses[0].Error != "" {
			t.Fatalf("%v: %+v", c, answer)
		}
	}
	command(map[string]any{"command": "createClient", "username": "ann", "password": "secret"})
	d.do("GET", "/dynamic-security/clients", nil, &answer)
	all := answer.Responses[0].Data.Clients
	if !slices.Contains(all, struct{ Username string }{"ann"}) {
		t.Errorf("the clients are %+v", all)
	}
	conn, ack := servertest.Connect(t, d.Addrs()[0], mqtt.Connect{
		Version: mqtt.V5, ClientID: "a", HasUsername: true, Username: "ann",
		HasPassword: true, Password: []byte("secret"),
	})
	if ack.Reason != mqtt.Success {
		t.Fatalf("ann is refused: %v", ack.Reason)
	}
	command(map[string]any{"command": "createRole", "rolename": "guest"})
	command(map[string]any{"command": "addClientRole", "username": "ann", "rolename": "guest"})
	p, ok := conn.Receive().(*mqtt.Disconnect)
	if !ok || p.Reason != mqtt.AdministrativeAction {
		t.Errorf("got %v", p)
	}
}
