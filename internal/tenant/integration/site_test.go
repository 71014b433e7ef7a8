package integration_test

import (
	"errors"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/testkit/uniotest"
	"github.com/uniomq/unio/mqtt"
)

// site is a server with a store. Its first listener has tenant_from user:@.
type site struct {
	testing.TB
	*uniotest.Node
	config *nodetest.Config
}

type object = map[string]any

func newSite(t testing.TB, lines ...string) *site {
	t.Helper()
	c := nodetest.OnSocket(t, "auth_ban_delay 0", "tenant_from user:@")
	c.Lines = append(c.Lines, lines...)
	c.DataDir = c.Dir
	return &site{TB: t, config: c}
}

// start returns a site that has the tenants a and b. Each has the user ann, with its name as the
// password.
func start(t testing.TB, lines ...string) *site {
	t.Helper()
	s := newSite(t, lines...)
	s.run()
	s.add("a")
	s.add("b")
	return s
}

func (s *site) run() {
	s.Helper()
	s.Node = uniotest.Start(s.TB, s.config.Parse(s.TB), nil)
}

func (s *site) restart() {
	s.Helper()
	s.check(s.Shutdown(s.Context()))
	s.run()
}

func (s *site) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) try(method, path string, body, answer any) error {
	path, text, _ := strings.Cut(path, "?")
	query, err := url.ParseQuery(text)
	return errors.Join(err, s.Admin.Do(s.Context(), method, path, query, body, answer))
}

func (s *site) do(method, path string, body, answer any) {
	s.Helper()
	s.check(s.try(method, path, body, answer))
}

// refuses expects an error of the API that has a text.
func (s *site) refuses(method, path string, body any, text string) {
	s.Helper()
	if err := s.try(method, path, body, nil); err == nil || !strings.Contains(err.Error(), text) {
		s.Errorf("%s %s: got %v, want %q", method, path, err, text)
	}
}

func (s *site) add(name string) {
	s.Helper()
	s.do("POST", "/tenants", object{"name": name}, nil)
	s.do("PUT", "/tenants/"+name+"/users/ann", object{"password": name}, nil)
}

func login(id, user, password string) mqtt.Connect {
	p := mqtt.Connect{
		Version: mqtt.V5, ClientID: id, Username: user, HasUsername: user != "",
		Password: []byte(password), HasPassword: password != "",
	}
	p.Properties.SetSessionExpiry(3600)
	return p
}

// at logs in at a listener, and expects a result.
func (s *site) at(listener int, p mqtt.Connect, want mqtt.ReasonCode) *servertest.Client {
	s.Helper()
	c, ack := servertest.Connect(s.TB, s.Addrs()[listener], p)
	if ack.Reason != want {
		s.Fatalf("%s with %q: got %v, want %v", p.Username, p.Password, ack.Reason, want)
	}
	return c
}

// connect connects ann of a tenant, with a persistent session.
func (s *site) connect(tenant, id string) *servertest.Client {
	s.Helper()
	return s.at(0, login(id, "ann@"+tenant, tenant), mqtt.Success)
}

func (s *site) equal(what string, got, want any) {
	s.Helper()
	if got != want {
		s.Errorf("%s: got %v, want %v", what, got, want)
	}
}

// gets expects the messages that have come for a client, as "TOPIC=PAYLOAD", and no others.
func (s *site) gets(c *servertest.Client, want ...string) {
	s.Helper()
	var got []string
	add := func(p *mqtt.Publish) {
		c.Acknowledge(p)
		got = append(got, string(p.Topic)+"="+string(p.Payload))
	}
	for range want {
		add(c.Message())
	}
	for _, p := range c.Ping() {
		add(p)
	}
	s.equal("messages", strings.Join(got, " "), strings.Join(want, " "))
}

func (s *site) ends(c *servertest.Client, want mqtt.ReasonCode) {
	s.Helper()
	s.equal("DISCONNECT", servertest.Expect[*mqtt.Disconnect](c).Reason, want)
}

func (s *site) file(name, text string) {
	s.Helper()
	testenv.WriteFile(s.TB, filepath.Join(s.config.Dir, name), text)
}

func (s *site) retain(c *servertest.Client, topic, payload string) {
	s.Helper()
	p := mqtt.Publish{Topic: []byte(topic), Payload: []byte(payload), QoS: 1, Retain: true}
	s.equal("refused", c.PublishPacket(p).Failed(), false)
}
