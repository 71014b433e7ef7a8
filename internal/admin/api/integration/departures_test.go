package integration_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func TestARestartKeepsWhyClientsHaveLeft(t *testing.T) {
	t.Parallel()
	cfg := servertest.OnSockets(t, "mqtt")
	cfg.Persistence, cfg.PersistenceLocation = true, t.TempDir()+"/"
	d := startWith(t, cfg, nil, nil)
	d.connect("door").Send(&mqtt.Disconnect{})
	d.away("door")
	d.connect("lamp")
	servertest.MustConnect(t, d.Addrs()[0], mqtt.Connect{Version: mqtt.V5, ClientID: "guest"})
	beforeShutdown := time.Now().Format(time.RFC3339Nano)
	if err := d.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}

	d = startWith(t, cfg, nil, nil)
	var p page
	d.do("GET", "/clients", nil, &p, "cause", "shutdown")
	if len(p.Items) != 1 || p.Items[0].ID != "lamp" || p.Facets["cause"]["disconnect"] != 1 {
		t.Errorf("got %+v", p)
	}
	if door := d.away("door"); door.By != "client" || door.Reason == "" {
		t.Errorf("got %+v", door)
	}
	var found struct{ Items []api.LastSeen }
	d.do("GET", "/last-seen", nil, &found)
	if len(found.Items) != 1 || found.Items[0].Client != "guest" ||
		found.Items[0].Cause != "shutdown" {
		t.Errorf("gone without a session: %+v", found.Items)
	}
	for parameter, want := range map[string]int{"to": 4, "from": 2} {
		d.do("GET", "/timeline", nil, &found, parameter, beforeShutdown)
		if len(found.Items) != want {
			t.Errorf("%s the shutdown: %+v", parameter, found.Items)
		}
	}
}

// fails connects a client that must be refused.
func (d *tenants) fails(id, user, password string) {
	d.t.Helper()
	_, ack := servertest.Connect(d.t, d.Addrs()[0], mqtt.Connect{
		Version: mqtt.V5, ClientID: id, Username: user, HasUsername: true,
		Password: []byte(password), HasPassword: true,
	})
	if ack.Reason == mqtt.Success {
		d.t.Fatalf("%s is accepted", user)
	}
}

// awaits asks as acme until the answer has a text.
func (d *tenants) awaits(path, want string) {
	d.t.Helper()
	testenv.Until(d.t, path+" shows "+want, func() bool {
		return strings.Contains(d.asks("GET", path, "", http.StatusOK), want)
	})
}

func TestATenantSeesWhyItsOwnDevicesAreRefused(t *testing.T) {
	t.Parallel()
	d := startTenants(t)
	var began struct{ ID int }
	text := d.asks("POST", "/traces", `{"user":"ann"}`, http.StatusOK)
	if err := json.Unmarshal([]byte(text), &began); err != nil {
		t.Fatal(err)
	}
	d.fails("zebra-pump", "ann@zebra", "wrong")
	d.fails("pump", "ann@acme", "wrong")
	d.fails("valve", "bob@acme", "secret")
	d.awaits("/last-seen?q=pump", `"reason":"wrong password"`)
	d.awaits("/last-seen?client=valve", `"reason":"the tenant has no such user`)
	d.awaits(fmt.Sprint("/traces/", began.ID, "/records"), "wrong password")
	d.asks("GET", "/last-seen", "", http.StatusOK, `"seq":0,"id":0`, `"client":"pump"`)
	d.asks("GET", "/last-seen?tenant=zebra", "", http.StatusNotFound)
}

func TestATenantSeesNothingOfAnEarlierOneWithItsName(t *testing.T) {
	t.Parallel()
	d := startTenants(t)
	d.fails("pump", "ann@acme", "wrong")
	d.awaits("/last-seen", "pump")
	d.do("DELETE", "/tenants/acme", nil, nil)
	testenv.Eventually(t, func() error {
		return d.operator.Do(t.Context(), "POST", "/tenants", nil,
			map[string]any{"name": "acme"}, nil)
	})
	d.key = d.keyOf("acme")
	d.asks("GET", "/last-seen", "", http.StatusOK, `"items":[]`)
}
