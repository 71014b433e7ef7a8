package integration_test

import (
	"crypto/tls"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/access/removal"
	"github.com/uniomq/unio/internal/cli/cert"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/testkit/uniotest"
	"github.com/uniomq/unio/mqtt"
)

type keys = map[string]any

// site is a broker that admits anonymous clients, so that only its users keep a name out.
type site struct {
	*testing.T
	*uniotest.Node
	dir, text string
}

func newSite(t *testing.T, lines ...string) *site {
	t.Helper()
	dir := filepath.Dir(servertest.OnSockets(t, "mqtt").Listeners[0].Path)
	text := "allow_anonymous true\nauth_ban_attempts 0\nauth_ban_delay 0\npersistence true\n" +
		"persistence_location DIR/\ndelayed_messages true\nadmin_listener 0 DIR/admin\n" +
		"listener 0 DIR/mqtt\n" + strings.Join(lines, "\n") + "\n"
	places := strings.NewReplacer("DIR", dir, "PORT", strconv.Itoa(testenv.FreePort(t)))
	s := &site{T: t, dir: dir, text: places.Replace(text)}
	s.check(cert.IssueServer(dir, "server", []string{"127.0.0.1"}))
	servertest.Write(t, s.passwords(), "")
	s.Node = uniotest.Start(t, s.config(), nil)
	return s
}

func (s *site) passwords() string { return filepath.Join(s.dir, "passwd") }

func (s *site) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) config() *config.Config {
	cfg, err := config.Parse("unio.conf", strings.NewReader(s.text))
	s.check(err)
	return cfg
}

func (s *site) restart() {
	s.check(s.Shutdown(s.Context()))
	s.Node = uniotest.Start(s.T, s.config(), nil)
}

func (s *site) do(method, path string, in, out any) {
	s.Helper()
	path, query, _ := strings.Cut(path, "?")
	values, err := url.ParseQuery(query)
	s.check(err)
	s.check(s.Admin.Do(s.Context(), method, path, values, in, out))
}

// A login connects as the user ann.
type login func(*site, mqtt.Connect) (*servertest.Client, mqtt.Connack)

func withPassword(username, password string) login {
	return func(s *site, p mqtt.Connect) (*servertest.Client, mqtt.Connack) {
		p.HasUsername, p.Username = true, username
		p.HasPassword, p.Password = true, []byte(password)
		return servertest.Connect(s.T, s.Addrs()[0], p)
	}
}

func (s *site) addTo(file, password string) login {
	s.do("PUT", "/users", keys{"file": file, "name": "ann", "password": password}, nil)
	return withPassword("ann", password)
}

func (s *site) removeFrom(file string) (ended removal.Ended) {
	s.do("DELETE", "/users?"+url.Values{"file": {file}, "name": {"ann"}}.Encode(), nil, &ended)
	return ended
}

func (s *site) addToConsole(password string) login { return s.addTo(access.ConsoleFile, password) }
func (s *site) removeFromConsole() removal.Ended   { return s.removeFrom(access.ConsoleFile) }

func (s *site) command(all ...keys) removal.Ended {
	var answer struct{ Ended removal.Ended }
	s.do("POST", "/dynamic-security", keys{"commands": all}, &answer)
	return answer.Ended
}

func (s *site) addToDynamicSecurity(password string) login {
	open := []keys{
		{"acltype": "publishClientSend", "allow": true}, {"acltype": "subscribe", "allow": true},
	}
	s.command(keys{"command": "setDefaultACLAccess", "acls": open},
		keys{"command": "createClient", "username": "ann", "password": password})
	return withPassword("ann", password)
}

func (s *site) addWithCertificate(string) login {
	var added struct{ Certificate, Key string }
	s.do("POST", "/devices", keys{"name": "ann", "cert": true}, &added)
	pair, err := tls.X509KeyPair([]byte(added.Certificate), []byte(added.Key))
	s.check(err)
	return func(s *site, p mqtt.Connect) (*servertest.Client, mqtt.Connack) {
		conn, err := tls.Dial("tcp", s.Addrs()[1].String(), &tls.Config{
			InsecureSkipVerify: true, // This test is about the client's certificate.
			Certificates:       []tls.Certificate{pair},
		})
		s.check(err)
		c := servertest.NewClient(s.T, conn, mqtt.V5)
		return c, c.Connect(p)
	}
}

var dynamicSecurity = []string{
	"plugin /mosquitto_dynamic_security.so", "plugin_opt_config_file DIR/security.json",
}

// A kind is a way to have the user ann.
type kind struct {
	lines      []string
	firstUsers string
	add        func(s *site, password string) login
	remove     func(*site) removal.Ended
}

var kinds = map[string]kind{
	"file": {
		lines:  []string{"password_file DIR/passwd"},
		add:    func(s *site, password string) login { return s.addTo(s.passwords(), password) },
		remove: func(s *site) removal.Ended { return s.removeFrom(s.passwords()) },
	},
	"console": {add: (*site).addToConsole, remove: (*site).removeFromConsole},
	"device": {
		add: func(s *site, _ string) login {
			var added struct{ Password string }
			s.do("POST", "/devices", keys{"name": "ann"}, &added)
			return withPassword("ann", added.Password)
		},
		remove: (*site).removeFromConsole,
	},
	"certificate": {
		lines: []string{
			"listener PORT 127.0.0.1", "certfile DIR/server.crt", "keyfile DIR/server.key",
			"cafile DIR/ca.crt", "require_certificate true", "use_identity_as_username true",
		},
		add: (*site).addWithCertificate, remove: (*site).removeFromConsole,
	},
	"first user": {
		firstUsers: "ann:first",
		add: func(s *site, password string) login {
			if password == "first" {
				return withPassword("ann", password)
			}
			return s.addToConsole(password)
		},
		remove: (*site).removeFromConsole,
	},
	"dynamic security": {
		lines: dynamicSecurity, add: (*site).addToDynamicSecurity,
		remove: func(s *site) removal.Ended {
			return s.command(keys{"command": "deleteClient", "username": "ann"})
		},
	},
	"tenant": {
		lines: []string{"tenant_from user:@"},
		add: func(s *site, password string) login {
			if password == "first" {
				s.do("POST", "/tenants", keys{"name": "acme"}, nil)
			}
			s.do("PUT", "/tenants/acme/users/ann", keys{"password": password}, nil)
			return withPassword("ann@acme", password)
		},
		remove: func(s *site) (ended removal.Ended) {
			s.do("DELETE", "/tenants/acme/users/ann", nil, &ended)
			return ended
		},
	},
}

func persistent() mqtt.Connect {
	p := mqtt.Connect{Version: mqtt.V5, ClientID: "ann"}
	p.Properties.SetSessionExpiry(3600)
	return p
}

// leaveMuchBehind gives ann a retained message, a queued command, a delayed message and a delayed
// will, and leaves it connected.
func (s *site) leaveMuchBehind(connect login) {
	s.Helper()
	p := persistent()
	p.Will = &mqtt.Will{Topic: "ann/will", Payload: []byte("gone"), QoS: 1, Retain: true}
	p.Will.Properties.SetWillDelay(3000)
	c, ack := connect(s, p)
	if ack.Reason != mqtt.Success {
		s.Fatalf("ann is refused: %v", ack.Reason)
	}
	c.Subscribe("ann/command", 1)
	for _, m := range []mqtt.Publish{
		{Topic: []byte("ann/state"), Retain: true},
		{Topic: []byte("ann/command")},
		{Topic: []byte("$delayed/3000/ann/later")},
	} {
		m.QoS, m.Payload = 1, []byte("x")
		if code := c.PublishPacket(m); code.Failed() {
			s.Fatalf("%s is refused: %v", m.Topic, code)
		}
	}
}

func (s *site) delayed() int {
	var list struct{ Total int }
	s.do("GET", "/delayed", nil, &list)
	return list.Total
}

func TestARemovedUserStaysRemovedAndLeavesNothingToItsSuccessor(t *testing.T) {
	for name, k := range kinds {
		t.Run(name, func(t *testing.T) {
			if k.firstUsers != "" {
				t.Setenv("UNIO_FIRST_USERS", k.firstUsers)
			}
			s := newSite(t, k.lines...)
			first := k.add(s, "first")
			s.leaveMuchBehind(first)
			if ended := k.remove(s); ended != (removal.Ended{Sessions: 1, Delayed: 1}) {
				t.Errorf("the removal has ended %+v", ended)
			}
			isRefused := func(when string) {
				if _, ack := first(s, persistent()); ack.Reason == mqtt.Success {
					t.Fatalf("the old login works %s", when)
				}
			}
			isRefused("after the removal")
			s.restart()
			isRefused("after a restart")
			second := k.add(s, "second")
			isRefused("beside its successor")

			c, ack := second(s, persistent())
			if ack.Reason != mqtt.Success || ack.SessionPresent {
				t.Fatalf("the successor gets %+v", ack)
			}
			c.Subscribe("ann/#", 0)
			if got := c.Ping(); len(got) != 1 || string(got[0].Topic) != "ann/state" {
				t.Errorf("the successor gets the messages %v, and not just the retained state", got)
			}
			if n := s.delayed(); n != 0 {
				t.Errorf("%d delayed messages wait", n)
			}
		})
	}
}

func TestAReloadDeletesNothingUntilTheUserIsRemoved(t *testing.T) {
	s := newSite(t, "password_file DIR/passwd")
	s.leaveMuchBehind(s.addTo(s.passwords(), "first"))
	s.check(os.WriteFile(s.passwords(), nil, 0o600))
	s.check(s.Reload(s.config()))
	if n := s.delayed(); n != 1 {
		t.Errorf("%d delayed messages wait after the reload", n)
	}
	if ended := s.removeFromConsole(); ended != (removal.Ended{Sessions: 1, Delayed: 1}) {
		t.Errorf("the removal has ended %+v", ended)
	}
}

func TestARemovalSparesTheUserOfATenantWithTheSameName(t *testing.T) {
	s := newSite(t, "tenant_from user:@")
	s.addToConsole("first")
	s.leaveMuchBehind(kinds["tenant"].add(s, "first"))
	if ended := s.removeFromConsole(); !ended.IsEmpty() || s.delayed() != 1 {
		t.Errorf("the removal has ended %+v", ended)
	}
}

func TestAClientThatDeletesItselfFromDynamicSecurityLeavesNothing(t *testing.T) {
	s := newSite(t, dynamicSecurity...)
	connect := s.addToDynamicSecurity("first")
	s.command(keys{"command": "addClientRole", "username": "ann", "rolename": "dynsec-admin"})
	s.leaveMuchBehind(connect)
	c, _ := connect(s, mqtt.Connect{Version: mqtt.V5, ClientID: "control", CleanStart: true})
	c.Publish("$CONTROL/dynamic-security/v1",
		`{"commands": [{"command": "deleteClient", "username": "ann"}]}`, 0)
	testenv.Until(t, "nothing is left", func() bool {
		var sessions struct{ Items []struct{} }
		s.do("GET", "/clients", nil, &sessions)
		return len(sessions.Items)+s.delayed() == 0
	})
}
