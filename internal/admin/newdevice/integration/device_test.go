package integration_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/newdevice"
	"github.com/uniomq/unio/internal/cli/cert"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/testkit/uniotest"
	"github.com/uniomq/unio/mqtt"
)

// site is an open broker with persistence.
type site struct {
	*testing.T
	*uniotest.Node
	config *nodetest.Config
}

func start(t *testing.T, lines ...string) *site {
	t.Helper()
	c := nodetest.OnPort(t, "allow_anonymous true", "auth_ban_delay 0")
	c.Lines, c.DataDir = append(c.Lines, lines...), c.Dir
	return run(t, c)
}

func run(t *testing.T, c *nodetest.Config) *site {
	t.Helper()
	return &site{t, uniotest.Start(t, c.Parse(t), nil), c}
}

func (s *site) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) try(request newdevice.NewDevice) (*newdevice.AddedDevice, error) {
	added := new(newdevice.AddedDevice)
	return added, s.Admin.Do(s.Context(), "POST", "/devices", nil, request, added)
}

func (s *site) add(name string, topics ...string) *newdevice.AddedDevice {
	s.Helper()
	added, err := s.try(newdevice.NewDevice{Name: name, Topics: topics})
	if err != nil {
		s.Fatal(err)
	}
	return added
}

func (s *site) setRules(text string) {
	s.Helper()
	err := s.Admin.Do(s.Context(), "PUT", "/rules/console", nil, api.ConsoleRules{Text: text}, nil)
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) connect(user, password string) *servertest.Client {
	s.Helper()
	return servertest.MustConnect(s.T, s.Addrs()[0], mqtt.Connect{
		Version: mqtt.V5, ClientID: "of-" + user, Username: user, HasUsername: user != "",
		Password: []byte(password), HasPassword: password != "",
	})
}

// expectRights publishes to topics, and compares whether the broker accepts that.
func (s *site) expectRights(c *servertest.Client, want map[string]bool) {
	s.Helper()
	for topic, allowed := range want {
		if code := c.Publish(topic, "x", 1); (code < mqtt.UnspecifiedError) != allowed {
			s.Errorf("%s: got %v", topic, code)
		}
	}
}

func TestADeviceGetsItsOwnTopicsAndOthersKeepTheirRights(t *testing.T) {
	t.Parallel()
	for rules, othersMayUseB := range map[string]bool{
		"":                                      true,
		"allow write anonymous=yes topic=a":     false,
		"combine deny\ndefault allow":           true,
		"default allow\ndeny write topic=b # c": false,
	} {
		s := start(t)
		s.setRules(rules)
		other := s.connect("", "")
		d := s.add("kitchen", `x y,"z"/%u/#`)
		s.expectRights(s.connect(d.Name, d.Password), map[string]bool{
			"kitchen/state": true, `x y,"z"/%u/1`: true,
			"a": false, "kitchen2/state": false, `x y,"z"/kitchen/1`: false,
		})
		s.expectRights(other, map[string]bool{"a": true, "b": othersMayUseB})
	}
}

func TestRulesThatWidenOrNarrowADeviceAreReported(t *testing.T) {
	t.Parallel()
	for rules, want := range map[string]string{
		"allow read topic=#":                      "use other topics, too",
		"default allow\ndeny write topic=+/#":     "keep kitchen from publishing",
		"allow write topic=lock/set retain=no":    "other topics, too, such as lock/set",
		"allow read topic=$SYS/#":                 "other topics, too, such as $SYS/#",
		"default allow\ndeny receive topic=+/set": "keep kitchen from using kitchen/set",
	} {
		s := start(t)
		s.setRules(rules)
		if got := strings.Join(s.add("kitchen").Warnings, "\n"); !strings.Contains(got, want) {
			t.Errorf("%q: the warnings are %q", rules, got)
		}
	}
}

func TestAnonymousClientsThatReachADeviceAreReported(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		option, rules string
		warns         bool
	}{
		{"allow_anonymous true", "", true},
		{"allow_anonymous true", "allow read anonymous=yes topic=#", true},
		{"allow_anonymous true", "allow read,write anonymous=yes topic=public/#", false},
		{"allow_anonymous true", "allow write anonymous=yes topic=+/set", true},
		{"allow_anonymous true", "allow write anonymous=yes topic=%c/#", true},
		{"allow_anonymous true", "allow read address=192.0.2.0/24 topic=#", true},
		{"allow_anonymous false", "", false},
	} {
		s := run(t, nodetest.OnPort(t, c.option))
		s.setRules(c.rules)
		got := strings.Join(s.add("kitchen").Warnings, "\n")
		if strings.Contains(got, "without a login") != c.warns {
			t.Errorf("%+v: the warnings are %q", c, got)
		}
	}
}

func TestAnOpenListenerThatNoSnippetUsesIsReported(t *testing.T) {
	t.Parallel()
	dir, open := t.TempDir(), testenv.FreePort(t)
	s := run(t, &nodetest.Config{
		Dir: dir, AdminSocket: testenv.ShortDir(t) + "/admin",
		Lines: []string{
			"per_listener_settings true", fmt.Sprintf("listener %d 127.0.0.1", testenv.FreePort(t)),
			"password_file " + testenv.WriteFile(t, dir+"/passwords", ""),
			fmt.Sprintf("listener %d 127.0.0.1", open), "protocol websockets",
			"allow_anonymous true",
		},
	})
	got := strings.Join(s.add("kitchen").Warnings, "\n")
	if !strings.Contains(got, fmt.Sprintf("topics of kitchen, at 127.0.0.1:%d.", open)) {
		t.Errorf("the warnings are %q", got)
	}
}

func TestTheNameOfAnotherBackendIsRefused(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	testenv.WriteFile(t, dir+"/passwords", "")
	s := start(t, "password_file "+dir+"/passwords", "plugin mosquitto_dynamic_security.so",
		"plugin_opt_config_file "+dir+"/security.json")
	user := map[string]any{"file": dir + "/passwords", "name": "filed", "password": "secret"}
	if err := s.Admin.Do(t.Context(), "PUT", "/users", nil, user, nil); err != nil {
		t.Fatal(err)
	}
	create := map[string]any{"commands": []any{
		map[string]any{"command": "createClient", "username": "dynamic", "password": "secret"},
	}}
	if err := s.Admin.Do(t.Context(), "POST", "/dynamic-security", nil, create, nil); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"filed", "dynamic"} {
		_, err := s.try(newdevice.NewDevice{Name: name})
		if err == nil || !strings.Contains(err.Error(), "choose another name") {
			t.Errorf("%s: got %v", name, err)
		}
	}
	s.add("kitchen")
}

func TestADeviceDoesNotInheritTheTopicsOfADeletedOne(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.add("kitchen", "old/#")
	neighbour := s.add("kitchen2")
	query := map[string][]string{"file": {"(console)"}, "name": {"kitchen"}}
	if err := s.Admin.Do(t.Context(), "DELETE", "/users", query, nil, nil); err != nil {
		t.Fatal(err)
	}
	d := s.add("kitchen")
	s.expectRights(s.connect(d.Name, d.Password),
		map[string]bool{"kitchen/a": true, "old/a": false})
	s.expectRights(s.connect(neighbour.Name, neighbour.Password), map[string]bool{"old/a": false})
}

func TestTheFirstUserLocksNobodyOutUnlessForced(t *testing.T) {
	t.Parallel()
	s := start(t)
	legacy := s.connect("legacy", "unchecked")
	_, err := s.try(newdevice.NewDevice{Name: "kitchen"})
	if err == nil || !strings.Contains(err.Error(), `"legacy"`) {
		t.Errorf("got %v", err)
	}
	s.expectRights(legacy, map[string]bool{"a": true})
	if _, err := s.try(newdevice.NewDevice{Name: "kitchen", Force: true}); err != nil {
		t.Error(err)
	}
}

func TestTextThatWouldBeSyntaxInASnippetIsRefused(t *testing.T) {
	t.Parallel()
	s := start(t)
	taken := s.add("taken")
	wrong := []newdevice.NewDevice{{Name: "taken"}, {Name: "a", Topics: []string{"a\nallow"}}}
	for _, text := range []string{"a'b", `a"b`, "a;b", "a b", "$a", "a/b", "a\n", "-a", "::1%'"} {
		wrong = append(wrong,
			newdevice.NewDevice{Name: text}, newdevice.NewDevice{Name: "a", Host: text})
	}
	for _, request := range wrong {
		if _, err := s.try(request); err == nil {
			t.Errorf("%+v is accepted", request)
		}
	}
	s.expectRights(s.connect(taken.Name, taken.Password), map[string]bool{"taken/a": true})
}

func TestEachSnippetIsFilledIn(t *testing.T) {
	t.Parallel()
	s := startWithTLS(t)
	d := s.add("kitchen")
	if len(d.Endpoints) != 2 || !strings.Contains(d.Endpoints[0].CA, "BEGIN CERTIFICATE") {
		t.Fatalf("the endpoints are %+v", d.Endpoints)
	}
	for _, at := range d.Endpoints {
		for _, snippet := range at.Snippets {
			text := snippet.Text
			wantsCA := at.TLS && snippet.Kind != "tasmota"
			if !strings.Contains(text, d.Password) || !strings.Contains(text, at.Host) ||
				strings.Contains(text, "@") || strings.Contains(text, "CERTIFICATE") != wantsCA ||
				snippet.Kind == "node-red" && !json.Valid([]byte(text)) {
				t.Errorf("%s with TLS %v:\n%s", snippet.Kind, at.TLS, text)
			}
		}
	}
}

// startWithTLS starts a broker that also has a listener with a certificate of "unio cert".
func startWithTLS(t *testing.T) *site {
	t.Helper()
	dir := t.TempDir()
	if err := cert.IssueServer(dir, "server", []string{"127.0.0.1"}); err != nil {
		t.Fatal(err)
	}
	return start(t, fmt.Sprintf("listener %d 127.0.0.1", testenv.FreePort(t)),
		"certfile "+dir+"/server.crt", "keyfile "+dir+"/server.key")
}
