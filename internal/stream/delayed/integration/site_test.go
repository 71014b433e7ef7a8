package integration_test

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/stream/delayed"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/testkit/uniotest"
	"github.com/uniomq/unio/mqtt"
)

func TestMain(m *testing.M) { os.Exit(clitest.Main(m)) }

type object = map[string]any

// site is a node in the test's process that has delayed messages.
type site struct {
	*testing.T
	*uniotest.Node
	config *nodetest.Config
}

// start writes files, which are pairs of a name and a text, and starts a node.
func start(t *testing.T, lines []string, files ...string) *site {
	t.Helper()
	t.Parallel()
	c := nodetest.OnSocket(t, append(lines, "delayed_messages true", "auth_ban_delay 0")...)
	c.DataDir = c.Dir
	s := &site{T: t, config: c}
	for i := 0; i < len(files); i += 2 {
		s.file(files[i], files[i+1])
	}
	s.Node = uniotest.Start(t, c.Parse(t), nil)
	return s
}

func open(lines ...string) []string { return append([]string{"allow_anonymous true"}, lines...) }

func (s *site) file(name, text string) {
	testenv.WriteFile(s.T, filepath.Join(s.config.Dir, name), text)
}

func (s *site) restart() {
	s.Helper()
	if err := s.Shutdown(s.Context()); err != nil {
		s.Fatal(err)
	}
	s.Node = uniotest.Start(s.T, s.config.Parse(s.T), nil)
}

func (s *site) do(method, path string, body any) {
	s.Helper()
	if err := s.Admin.Do(s.Context(), method, path, nil, body, nil); err != nil {
		s.Fatal(err)
	}
}

// hello returns the CONNECT of a client with a persistent session.
func hello(id string) mqtt.Connect {
	p := mqtt.Connect{Version: mqtt.V5, ClientID: id}
	p.Properties.SetSessionExpiry(3600)
	return p
}

func (s *site) connect(listener int, p mqtt.Connect) *servertest.Client {
	s.Helper()
	return servertest.MustConnect(s.T, s.Addrs()[listener], p)
}

// subscriber connects a client to the first listener, and subscribes to everything.
func (s *site) subscriber() *servertest.Client {
	s.Helper()
	c := s.connect(0, hello("subscriber"))
	c.Subscribe("#", 1)
	return c
}

type page struct {
	Items []delayed.DelayedMessage
	Total int
	Next  string
}

func listOf(t *testing.T, admin *client.Client, query url.Values) (p page) {
	t.Helper()
	testenv.Eventually(t, func() error {
		return admin.Do(t.Context(), "GET", "/delayed", query, nil, &p)
	})
	return p
}

// waiting expects the messages that wait, as "TOPIC=PAYLOAD".
func waiting(t *testing.T, admin *client.Client, want ...string) {
	t.Helper()
	testenv.Eventually(t, func() error {
		var got []string
		for _, m := range listOf(t, admin, nil).Items {
			got = append(got, m.Topic+"="+m.Payload)
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			return fmt.Errorf("%v wait, want %v", got, want)
		}
		return nil
	})
}

// gets expects the next messages of a client, as "TOPIC=PAYLOAD", and no others.
func gets(t *testing.T, c *servertest.Client, want ...string) {
	t.Helper()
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
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// message returns a PUBLISH at QoS 1. key may be empty.
func message(topic, payload, key string) mqtt.Publish {
	p := mqtt.Publish{Topic: []byte(topic), Payload: []byte(payload), QoS: 1}
	if key != "" {
		p.Properties.AddUser("delay-key", key)
	}
	return p
}

// send publishes a message that must be accepted.
func send(t *testing.T, c *servertest.Client, topic, payload, key string) {
	t.Helper()
	if code := c.PublishPacket(message(topic, payload, key)); code.Failed() {
		t.Fatalf("%s: %v", topic, code)
	}
}

// refused publishes a message, and expects a reason code and a part of the reason string.
func refused(t *testing.T, c *servertest.Client, p mqtt.Publish, code mqtt.ReasonCode, why string) {
	t.Helper()
	p.PacketID = 999
	c.Send(&p)
	ack := servertest.Expect[*mqtt.Ack](c)
	if text := string(ack.Properties.ReasonString); ack.Reason != code ||
		!strings.Contains(text, why) {
		t.Errorf("%s: got %v with %q, want %v with %q", p.Topic, ack.Reason, text, code, why)
	}
}
