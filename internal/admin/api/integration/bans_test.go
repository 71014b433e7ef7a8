package integration_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
)

// ban is a ban as the API shows it.
type ban struct {
	ID, Client, User, By string
	Attempts             int
	Disconnected         int
}

func (d *desk) bans() []ban {
	d.t.Helper()
	var all struct{ Items []ban }
	d.do("GET", "/bans", nil, &all)
	return all.Items
}

func TestABannedClientIsDisconnectedAndStaysAway(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	bad := d.connect("bad")
	d.connect("good")
	var b ban
	d.do("POST", "/bans", map[string]any{"client": "bad", "why": "too loud"}, &b)
	if b.Disconnected != 1 || b.By == "" || b.ID == "" {
		t.Errorf("the ban is %+v", b)
	}
	if p, ok := bad.Receive().(*mqtt.Disconnect); !ok ||
		p.Reason != mqtt.AdministrativeAction {
		t.Errorf("the client got %v", p)
	}
	again := mqtt.Connect{Version: mqtt.V5, ClientID: "bad"}
	if _, ack := servertest.Connect(t, d.Addrs()[0], again); ack.Reason != mqtt.Banned {
		t.Errorf("the client gets %v", ack.Reason)
	}
	if all := d.bans(); len(all) != 1 || all[0].Client != "bad" {
		t.Errorf("the bans are %+v", all)
	}
	d.do("DELETE", "/bans/"+b.ID, nil, nil)
	d.connect("bad")
	d.refused(d.operator, "DELETE", "/bans/"+b.ID, "unknown_ban")
}

func TestAShortBanDoesNotReplaceALongerOne(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	forHours := func(hours time.Duration) string {
		until := time.Now().Add(hours * time.Hour).Format(time.RFC3339)
		return `{"user":"eve","until":"` + until + `"}`
	}
	d.do("POST", "/bans", json.RawMessage(forHours(2)), nil)
	d.fails("POST", "/bans", forHours(1), "lift it first")
	d.do("POST", "/bans", json.RawMessage(forHours(3)), nil)
	var permanent ban
	d.do("POST", "/bans", map[string]any{"user": "eve"}, &permanent)
	d.fails("POST", "/bans", forHours(4), "for ever: to shorten the ban "+permanent.ID)
	var all struct{ Items []struct{ Until time.Time } }
	d.do("GET", "/bans", nil, &all)
	if len(all.Items) != 1 || !all.Items[0].Until.IsZero() {
		t.Errorf("the bans are %+v", all.Items)
	}
}

func TestABanMustSayWhoAndMayNotBeOver(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	for _, body := range []map[string]any{
		{}, {"address": "10.0.0.0/99"}, {"user": "eve", "until": time.Now().Add(-time.Hour)},
	} {
		if err := d.operator.Do(t.Context(), "POST", "/bans", nil, body, nil); err == nil {
			t.Errorf("%v is accepted", body)
		}
	}
}

func TestBansBecauseOfFailedLoginsAreListedAndLifted(t *testing.T) {
	t.Parallel()
	d := start(t, func(cfg *config.Config) {
		cfg.Ban.Attempts = 1
		cfg.Listeners[0].AllowAnonymous = false
	})
	guess := mqtt.Connect{Version: mqtt.V5, HasUsername: true, Username: "joe"}
	servertest.Connect(t, d.Addrs()[0], guess)
	all := d.bans()
	if len(all) != 1 || all[0].User != "joe" || all[0].Attempts != 1 || all[0].By != "" {
		t.Fatalf("the bans are %+v", all)
	}
	d.do("DELETE", "/bans/"+all[0].ID, nil, nil)
	if all := d.bans(); len(all) != 0 {
		t.Errorf("the bans are %+v", all)
	}
}
