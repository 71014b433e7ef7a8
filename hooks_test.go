package unio

import (
	"context"
	"errors"
	"path/filepath"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/internal/testkit/brokertest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// guests knows one user, and can be told to forget it.
type guests struct{ gone chan struct{} }

func (g guests) Authenticate(_ context.Context, c *broker.Client, password []byte) error {
	switch {
	case c.Username != "guest":
		return ErrUnknownUser
	case string(password) != "secret":
		return errors.New("not the word of the day")
	}
	c.Attributes = map[string][]string{"group": {"guests"}}
	return nil
}

func (guests) Exchange(context.Context, *broker.Client, string) (broker.Exchange, error) {
	return nil, mqtt.BadAuthenticationMethod
}

// Revalidate implements broker.Revalidator.
func (g guests) Revalidate(context.Context, *broker.Client) error {
	select {
	case <-g.gone:
		return mqtt.NotAuthorized
	default:
		return nil
	}
}

type authorizer func(broker.Access) bool

func (f authorizer) Authorize(a broker.Access) bool { return f(a) }

type interceptor func(p *mqtt.Publish)

func (f interceptor) Intercept(_ broker.Source, p *mqtt.Publish) error {
	f(p)
	return nil
}

func TestTheProgramAddsToWhatTheConfigurationSays(t *testing.T) {
	t.Parallel()
	cfg := servertest.Configure(t)
	users, rules := filepath.Join(t.TempDir(), "users"), filepath.Join(t.TempDir(), "rules")
	servertest.Write(t, users, "ann:"+servertest.SecretHash+"\n")
	servertest.Write(t, rules, "default allow\nallow write topic=rooms/# group=guests\n"+
		"deny write topic=rooms/#\n")
	cfg.Listeners[0].PasswordFile, cfg.Listeners[0].RulesFile = users, rules
	g := guests{make(chan struct{})}
	s, err := New(cfg, nil,
		Hooks{Authenticator: g, Interceptors: []broker.Interceptor{
			interceptor(func(p *mqtt.Publish) { p.Payload = append([]byte("in "), p.Payload...) }),
		}},
		Hooks{
			Authorizer: authorizer(func(a broker.Access) bool {
				return string(a.Topic) != "rooms/9"
			}),
			Deliveries: []broker.DeliveryFunc{func(to *broker.Client, p *mqtt.Publish) bool {
				p.Payload = append([]byte("to "+to.Username+" "), p.Payload...)
				return true
			}},
		})
	if err != nil {
		t.Fatal(err)
	}
	brokertest.Run(t, s)
	for user, want := range map[string]mqtt.ReasonCode{
		"ann": mqtt.Success, "bob": mqtt.NotAuthorized, "guest": mqtt.Success,
	} {
		if _, code := servertest.Login(t, s, user, "secret"); code != want {
			t.Errorf("%s: %v", user, code)
		}
	}
	if _, code := servertest.Login(t, s, "guest", "wrong"); code != mqtt.NotAuthorized {
		t.Errorf("with a wrong password: %v", code)
	}
	testenv.Until(t, "the refusal is reported", func() bool { // CONNACK is sent before that
		got := s.timeline.Events(timeline.Filter{Client: "id-guest"}, 1)
		return got[0].Reason == "program: not the word of the day"
	})

	conn, _ := servertest.Login(t, s, "guest", "secret")
	conn.Send(&mqtt.Subscribe{
		PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "#"}},
	})
	conn.Receive()
	for _, topic := range []string{"rooms/9", "rooms/1"} {
		conn.Send(&mqtt.Publish{Topic: []byte(topic), Payload: []byte("x")})
	}
	if p, ok := conn.Receive().(*mqtt.Publish); !ok ||
		string(p.Topic) != "rooms/1" || string(p.Payload) != "to guest in x" {
		t.Errorf("got %+v", p)
	}
	denied := timeline.Filter{Client: "id-guest", Cause: "publish"}
	if got := s.timeline.Events(denied, 9); len(got) != 1 ||
		got[0].Reason != "the program denies it" {
		t.Errorf("%+v", got)
	}

	reload(t, s, cfg)
	conn.Send(&mqtt.Pingreq{})
	if _, ok := conn.Receive().(*mqtt.Pingresp); !ok {
		t.Error("a reload has disconnected the guest")
	}
	close(g.gone)
	reload(t, s, cfg)
	if d, ok := conn.Receive().(*mqtt.Disconnect); !ok ||
		d.Reason != mqtt.NotAuthorized {
		t.Errorf("after the program has forgotten the guest: %+v", d)
	}
}
