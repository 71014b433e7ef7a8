package integration_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
)

func TestAChosenTenantNeedsOneOfItsOwnUsers(t *testing.T) {
	t.Parallel()
	s := newSite(t, "allow_anonymous true", "password_file DIR/passwd", "auth_ban_attempts 0")
	s.file("passwd", "ann:"+servertest.SecretHash+"\nbob:"+servertest.SecretHash)
	s.run()
	s.add("a")
	s.add("b")
	s.connect("a", "x")
	s.at(0, login("x", "bob", "secret"), mqtt.Success) // without a tenant
	for _, wrong := range [][2]string{
		{"ann@a", "b"},
		{"ann@a", ""},
		{"ann@a", "secret"},
		{"bob@a", "secret"},
		{"@a", ""},
		{"ann@c", "a"},
		{"ann@A", "a"},
		{"ann@a/", "a"},
		{"ann@#", "a"},
		{"ann", "a"},
	} {
		s.at(0, login("x", wrong[0], wrong[1]), mqtt.NotAuthorized)
	}
}

func TestABackendMustConfirmAChosenTenant(t *testing.T) {
	t.Parallel()
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var q struct{ Tenant, Password string }
		if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
			t.Error(err)
		}
		attributes := map[string]string{
			"echo": `{"tenant":"` + q.Tenant + `"}`, "of-a": `{"tenant":"a"}`, "org": `{"org":"b"}`,
			"silent": `{}`, "unknown": `{"org":"c"}`, "both": `{"org":"b","tenant":"a"}`,
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"result":"allow","client_attrs":%s}`, attributes[q.Password])
	}))
	defer service.Close()
	s := start(t, "auth_http_url "+service.URL, "auth_ban_attempts 0",
		"listener 0 DIR/attribute", "tenant_from attribute:org",
		"listener 0 DIR/fixed", "tenant_from name:b", "listener 0 DIR/plain")
	reader := s.connect("b", "reader")
	reader.Subscribe("#", 1)
	for i, c := range []struct {
		listener       int
		user, password string
		tenant         string // "-": refused
	}{
		{0, "joe@b", "echo", "b"},
		{0, "joe@a", "of-a", "a"},
		{0, "joe@b", "of-a", "-"},
		{0, "joe@b", "silent", "-"},
		{0, "joe@c", "echo", "-"},
		{0, "joe", "of-a", "-"},
		{1, "joe", "org", "b"},
		{1, "joe", "silent", "-"},
		{1, "joe", "unknown", "-"},
		{1, "joe", "both", "-"},
		{2, "joe", "silent", "b"},
		{2, "ann", "b", "b"},
		{2, "joe", "of-a", "-"},
		{3, "joe", "silent", ""},
		{3, "joe", "org", "-"},
		{3, "joe", "of-a", "-"},
	} {
		p := login(fmt.Sprint(i), c.user, c.password)
		if c.tenant == "-" {
			s.at(c.listener, p, mqtt.NotAuthorized)
			continue
		}
		s.at(c.listener, p, mqtt.Success).Publish("t", p.ClientID, 1)
		if c.tenant == "b" {
			s.gets(reader, "t="+p.ClientID)
		} else {
			s.gets(reader)
		}
	}
}

func TestTheDefaultOfATenantsRulesOverridesAnACL(t *testing.T) {
	t.Parallel()
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"result":"allow","client_attrs":{"tenant":"a"},`,
			`"acl":[{"permission":"allow","action":"all","topic":"#"}]}`)
	}))
	defer service.Close()
	s := start(t, "auth_http_url "+service.URL)
	s.do("PUT", "/tenants/a/rules", object{"rules": "allow write topic=ok"}, nil)
	c := s.at(0, login("x", "joe@a", "x"), mqtt.Success)
	s.equal("ok", c.Publish("ok", "", 1), mqtt.NoMatchingSubscribers)
	s.equal("other", c.Publish("other", "", 1), mqtt.NotAuthorized)
}

func TestGuessingBansOnlyTheUserOfOneTenant(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.do("POST", "/bans", object{"user": "ann@a"}, nil)
	s.at(0, login("x", "ann@a", "a"), mqtt.Banned)
	s.connect("b", "x")
}

func TestAChangedUserIsDisconnected(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.do("PUT", "/tenants/a/users/b%2F%C3%B6%20b", object{"password": "p"}, nil)
	ann, other := s.connect("a", "x"), s.connect("b", "x")
	bob := s.at(0, login("y", "b/ö b@a", "p"), mqtt.Success)
	s.do("PUT", "/tenants/a/users/ann", object{"password": "new"}, nil)
	s.ends(ann, mqtt.NotAuthorized)
	s.at(0, login("x", "ann@a", "a"), mqtt.NotAuthorized)
	s.at(0, login("x", "ann@a", "new"), mqtt.Success)
	s.gets(bob)
	s.do("DELETE", "/tenants/a/users/b%2F%C3%B6%20b", nil, nil)
	s.ends(bob, mqtt.NotAuthorized)
	s.refuses("DELETE", "/tenants/a/users/bob", nil, "no such user")
	s.gets(other)
	s.equal("Disconnect without a tenant", s.Broker().Disconnect("x", nil), false)
	s.equal("DisconnectIn", s.Broker().DisconnectIn("b", "x", nil), true)
	s.ends(other, mqtt.AdministrativeAction)
}

func TestTheFirstLoginCreatesARoom(t *testing.T) {
	t.Parallel()
	s := start(t, "auth_ban_attempts 0", "listener 0 DIR/rooms", "tenant_from user:@",
		"tenant_create true")
	s.at(1, login("x", "ann@room", ""), mqtt.NotAuthorized)
	ann := s.at(1, login("x", "ann@room", "p"), mqtt.Success)
	ann.Subscribe("#", 1)
	s.at(1, login("y", "bob@room", "q"), mqtt.NotAuthorized)
	s.at(0, login("y", "bob@room", "p"), mqtt.NotAuthorized)
	s.at(1, login("y", "bob@a", "p"), mqtt.NotAuthorized)
	s.at(1, login("y", "bob@room", "p"), mqtt.Success).Publish("t", "hello", 1)
	s.gets(ann, "t=hello")
	s.restart()
	for i := range 4 {
		s.at(1, login("x", fmt.Sprint("ann@r", i), "p"), mqtt.Success)
	}
	s.at(1, login("x", "ann@sixth", "p"), mqtt.NotAuthorized)
	s.at(1, login("x", "ann@room", "p"), mqtt.Success)
	s.refuses("GET", "/tenants/sixth", nil, "no such tenant")
}

func TestAWrongTenantOptionNamesItsLine(t *testing.T) {
	t.Parallel()
	for lines, want := range map[string]string{
		"tenant_from name:Acme":                       "a-z",
		"tenant_from user:":                           "user:SEPARATOR",
		"tenant_from certificate:L":                   "certificate:OU",
		"tenant_from host":                            "certfile",
		"tenant_from certificate:O":                   "require_certificate",
		"tenant_create true":                          "tenant_from user",
		"mount_point $tenant/a/":                      "no $",
		"tenant_from name:a\nmount_point m/":          "no mount_point",
		"tenant_from name:a\nprotocol http_api":       "protocol mqtt",
		"tenant_create true\ntenant_from attribute:x": "tenant_from user",
	} {
		c := newSite(t, "listener 1883 127.0.0.1").config
		place := fmt.Sprintf("unio.conf:%d:", strings.Count(c.Content(), "\n")+1)
		c.Lines = append(c.Lines, lines)
		_, err := c.TryParse()
		if err == nil || !strings.Contains(err.Error(), place) ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", lines, err, want)
		}
	}
}

func TestAPasswordThatCannotBeHashedIsBadInput(t *testing.T) {
	t.Parallel()
	s := start(t, "tenant_create true")
	err := s.try("PUT", "/tenants/a/users/bob", object{"password": "x\x00"}, nil)
	if p, ok := errors.AsType[*client.Problem](err); !ok || p.Status != 422 {
		t.Errorf("got %#v, want the status 422", err)
	}
	s.at(0, login("c", "bob@room", "x\x00"), mqtt.NotAuthorized)
}
