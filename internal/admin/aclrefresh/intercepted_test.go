package aclrefresh_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/testkit/uniotest"
	"github.com/uniomq/unio/mqtt"
)

// webService returns the URL of a handler.
func webService(t *testing.T, h http.HandlerFunc) string {
	web := httptest.NewServer(h)
	t.Cleanup(web.Close)
	return web.URL
}

// aclService returns the option for a service that allows the topics for which allow is true.
func aclService(t *testing.T, allow func(topic string) bool) string {
	return "auth_http_acl_url " + webService(t, func(w http.ResponseWriter, r *http.Request) {
		var q question
		_ = json.NewDecoder(r.Body).Decode(&q)
		if allow(q.Topic) {
			w.WriteHeader(http.StatusNoContent)
		} else {
			w.WriteHeader(http.StatusForbidden)
		}
	})
}

// hookService returns the option for a hook that gets all messages. answer returns the body.
func hookService(t *testing.T, answer func(payload string) string) string {
	url := webService(t, func(w http.ResponseWriter, r *http.Request) {
		var m struct{ Payload []byte }
		_ = json.NewDecoder(r.Body).Decode(&m)
		_, _ = io.WriteString(w, answer(string(m.Payload)))
	})
	return "flow_file " + testenv.WriteFile(t, filepath.Join(t.TempDir(), "flows.toml"),
		`connector.c = {type = "http", url = "`+url+`"}
		validation.v = {sql = "SELECT * FROM '#'", connector = "c", timeout = "1m"}`)
}

// open starts a broker for anonymous clients.
func open(t *testing.T, lines ...string) site {
	t.Helper()
	cfg := servertest.Configure(t, append(lines, "allow_anonymous true")...)
	return site{T: t, Node: uniotest.Start(t, cfg, nil)}
}

func (s site) visitor() *servertest.Client {
	c, _ := servertest.Connect(s.T, s.Addrs()[0], mqtt.Connect{Version: mqtt.V5, CleanStart: true})
	return c
}

func TestTheServiceIsAskedAboutTheCopyOfABirth(t *testing.T) {
	t.Parallel()
	const own, other = "spBv1.0/g/NBIRTH/own", "spBv1.0/g/NBIRTH/other"
	const copies = "$sparkplug/certificates/"
	s := open(t, "plugin mosquitto_sparkplug_aware",
		aclService(t, func(topic string) bool { return topic != copies+other }))
	c := s.visitor()
	c.Subscribe("spBv1.0/#", 0)
	for _, topic := range []string{other, own, own} { // the last one needs no request
		c.Publish(topic, "birth", 1)
		s.equal("the birth", string(c.Message().Topic), topic)
	}
	late := s.visitor()
	late.Subscribe(copies+"#", 0)
	s.equal("the copy", string(late.Message().Topic), copies+own)
	s.equal("a denied copy", s.Broker().Retained().Get(copies+other) != nil, false)
}

func TestTheServiceSeesTheNewTopicOfAHookWithoutTheMountPoint(t *testing.T) {
	t.Parallel()
	s := open(t, "mount_point m/",
		aclService(t, func(topic string) bool { return strings.HasPrefix(topic, "dev/") }),
		hookService(t, func(payload string) string { return `{"topic": "` + payload + `"}` }))
	c := s.visitor()
	c.Subscribe("dev/#", 0)
	s.equal("a denied topic", c.Publish("dev/a", "m/secret", 1), mqtt.NotAuthorized)
	s.equal("another mount point", c.Publish("dev/a", "n/dev/a", 1), mqtt.NotAuthorized)
	s.equal("no mount point", c.Publish("dev/a", "dev/a", 1), mqtt.NotAuthorized)
	if code := c.Publish("dev/a", "m/dev/b", 1); code != mqtt.Success {
		t.Fatalf("an allowed topic: %v", code)
	}
	s.equal("the topic", string(c.Message().Topic), "dev/b")
}

func TestTheServiceSeesTheCopyOfABirthWithoutTheTenant(t *testing.T) {
	t.Parallel()
	const birth = "spBv1.0/g/NBIRTH/n"
	const copied = "$sparkplug/certificates/" + birth
	s := open(t, "plugin mosquitto_sparkplug_aware", "tenant_from user:@", "tenant_create true",
		aclService(t, func(topic string) bool { return topic == birth || topic == copied }))
	c := s.login("joe@acme", mqtt.Success)
	s.equal("the birth", c.Publish(birth, "birth", 1).Failed(), false)
	s.equal("the copy", s.Broker().Retained().Get("$tenant/acme/"+copied) != nil, true)
}
