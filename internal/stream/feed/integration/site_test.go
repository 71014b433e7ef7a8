package integration

import (
	"fmt"
	"log/slog"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/testkit/uniotest"
	"github.com/uniomq/unio/mqtt"
)

type object = map[string]any

// site is a node with persistence.
type site struct {
	*uniotest.Node
	t      testing.TB
	config *nodetest.Config
}

// newSite returns a node that has not started. definitions is its flow_file.
func newSite(t testing.TB, definitions string, lines ...string) *site {
	t.Helper()
	c := nodetest.OnSocket(t, append([]string{
		"allow_anonymous true", "persistence_sync never", "flow_file DIR/flows.toml",
	}, lines...)...)
	c.DataDir = filepath.Join(c.Dir, "data")
	testenv.WriteFile(t, filepath.Join(c.Dir, "flows.toml"), definitions)
	return &site{t: t, config: c}
}

func startSite(t testing.TB, definitions string, lines ...string) *site {
	t.Helper()
	s := newSite(t, definitions, lines...)
	s.start()
	return s
}

func (s *site) start() {
	s.t.Helper()
	s.check(s.config.WriteFile())
	warnings := slog.NewTextHandler(s.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})
	s.Node = uniotest.Start(s.t, s.config.Parse(s.t), slog.New(warnings))
}

func (s *site) stop() {
	s.t.Helper()
	s.check(s.Shutdown(s.t.Context()))
}

func (s *site) check(err error) {
	if err != nil {
		s.t.Helper()
		s.t.Fatal(err)
	}
}

// try sends a request such as "GET /queues?tenant=acme" to the admin API.
func (s *site) try(request string, in, out any) error {
	method, target, _ := strings.Cut(request, " ")
	path, query, _ := strings.Cut(target, "?")
	values, err := url.ParseQuery(query)
	if err != nil {
		return err
	}
	return s.Admin.Do(s.t.Context(), method, path, values, in, out)
}

func (s *site) do(request string, in, out any) {
	s.t.Helper()
	s.check(s.try(request, in, out))
}

// clean and stored return the CONNECT of a client with MQTT 5.0.
func clean(id string) mqtt.Connect {
	return mqtt.Connect{Version: mqtt.V5, ClientID: id, CleanStart: true}
}

func stored(id string) mqtt.Connect {
	p := mqtt.Connect{Version: mqtt.V5, ClientID: id}
	p.Properties.SetSessionExpiry(3600)
	return p
}

func as(user string, p mqtt.Connect) mqtt.Connect {
	p.Username, p.HasUsername, p.Password, p.HasPassword = user, true, []byte(password), true
	return p
}

const password = "a password for tests"

// connect connects to the first listener. In a cluster it tries until the session has an owner.
func (s *site) connect(p mqtt.Connect) (c *servertest.Client) {
	s.t.Helper()
	testenv.Eventually(s.t, func() (err error) {
		c, _, err = servertest.TryConnect(s.t, servertest.Addr(s.config.Socket), p)
		return err
	})
	return c
}

// addTenant creates a tenant with the user ann.
func (s *site) addTenant(name string) {
	s.t.Helper()
	s.do("POST /tenants", object{"name": name, "limits": "limit per=tenant stream_bytes=10M"}, nil)
	s.do("PUT /tenants/"+name+"/users/ann", object{"password": password}, nil)
}

// publishNumbers publishes the numbers from first to last to a topic, and waits until all are
// acknowledged.
func publishNumbers(t *testing.T, c *servertest.Client, topic string, first, last int) {
	t.Helper()
	const window = 20
	for ; first <= last; first += window {
		var packets []mqtt.Packet
		for n := first; n <= last && len(packets) < window; n++ {
			packets = append(packets, &mqtt.Publish{
				QoS: 1, PacketID: uint16(len(packets) + 1), Topic: []byte(topic),
				Payload: fmt.Append(nil, n),
			})
		}
		c.Send(packets...)
		for range packets {
			if ack := servertest.Expect[*mqtt.Ack](c); ack.Reason.Failed() {
				t.Fatalf("publish to %s: %v", topic, ack.Reason)
			}
		}
	}
}

// expectNumbers receives and acknowledges the numbers from first to last, and returns the last
// message.
func expectNumbers(
	t *testing.T, c *servertest.Client, topic string, first, last int,
) (p *mqtt.Publish) {
	t.Helper()
	for n := first; n <= last; n++ {
		p = c.Message()
		if string(p.Topic) != topic || string(p.Payload) != strconv.Itoa(n) || p.Retain {
			t.Fatalf("got %s %s (retain %v), want %s %d", p.Topic, p.Payload, p.Retain, topic, n)
		}
		c.Acknowledge(p)
	}
	return p
}

// subscribeFrom subscribes at QoS 1 with a stream-offset, unless that is "", and returns SUBACK.
func subscribeFrom(c *servertest.Client, filter, offset string) *mqtt.Suback {
	p := &mqtt.Subscribe{
		PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: filter, Options: 1}},
	}
	if offset != "" {
		p.Properties.AddUser("stream-offset", offset)
	}
	c.Send(p)
	return servertest.Expect[*mqtt.Suback](c)
}

// expectRefusal checks the reason code and the reason string of a SUBACK.
func expectRefusal(t *testing.T, ack *mqtt.Suback, code mqtt.ReasonCode, text string) {
	t.Helper()
	if ack.Reasons[0] != code || !strings.Contains(string(ack.Properties.ReasonString), text) {
		t.Errorf("got %v %q, want %v %q", ack.Reasons, ack.Properties.ReasonString, code, text)
	}
}

// userProperty returns the values of a user property, with commas between them.
func userProperty(p *mqtt.Publish, name string) string {
	var values []string
	for _, u := range p.Properties.User {
		if string(u.Name) == name {
			values = append(values, string(u.Value))
		}
	}
	return strings.Join(values, ",")
}
