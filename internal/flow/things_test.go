package flow_test

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store/disk"
)

type shadowFunc = func(ctx context.Context, tenant, thing, name string) ([]byte, error)

// fleet is a site with clients, and with or without the option things.
type fleet struct {
	*site
	things bool
	addr   net.Addr
}

// gate refuses the user mallory, gives the user cert a principal, hides the thing secret, and knows
// all tenants.
type gate struct{}

func (gate) Authenticate(_ context.Context, c *broker.Client, _ []byte) error {
	switch c.Username {
	case "mallory":
		return mqtt.BadUserNameOrPassword
	case "cert":
		c.Attributes = map[string][]string{"principal": {"c0ffee"}}
	}
	return nil
}

func (gate) Exchange(context.Context, *broker.Client, string) (broker.Exchange, error) {
	return nil, errors.ErrUnsupported
}

func (gate) Authorize(a broker.Access) bool {
	return !strings.HasSuffix(string(a.Topic), "$aws/things/secret/shadow/get/accepted")
}

func (gate) Hold(_ context.Context, name string) (*broker.Tenant, func(), error) {
	return &broker.Tenant{Name: name}, func() {}, nil
}
func (gate) Active(*broker.Tenant) bool                   { return true }
func (gate) OnDelete(func(context.Context, string) error) {}

func beginFleet(t *testing.T, dir string, things bool, shadow shadowFunc, file string) *fleet {
	t.Helper()
	s := &fleet{site: &site{t: t, dir: dir, broker: broker.Make()}, things: things}
	var err error
	if s.store, err = disk.Open(filepath.Join(dir, "db"), disk.Options{}); err != nil {
		t.Fatal(err)
	}
	hooks := func() broker.Options {
		o := broker.Options{Store: s.store, Authenticator: gate{}}
		o.AllowDuplicates = true
		s.flows.AddHooks(&o)
		return o
	}
	reasons := new(reason.Finder)
	reasons.Use(new(config.Config))
	s.flows = flow.New(flow.Options{
		Log: slog.New(slog.DiscardHandler), Broker: s.broker, Reasons: reasons, Shadow: shadow,
		Authorizer: gate{}, Tenants: gate{},
		Changed: func() { s.broker.Reconfigure(hooks()) },
		Client:  func(string, string) (*broker.Client, string) { return nil, "" },
		TenantClient: func(t *broker.Tenant, _, _ string) *broker.Client {
			return &broker.Client{Tenant: t}
		},
		Allowance: func(*broker.Client, string) broker.Allowance { return nil },
		Alone:     func(f func() error) error { return f() },
	})
	if err := errors.Join(s.tryLoad(file), s.broker.Start(hooks()), s.flows.Start()); err != nil {
		t.Fatal(err)
	}
	s.addr = s.listen()
	return s
}

func (s *fleet) tryLoad(text string) error {
	name := filepath.Join(s.dir, "flows.toml")
	servertest.Write(s.t, name, text)
	p, err := s.flows.Prepare(&config.Config{
		FlowFile: name, FlowKeyFile: filepath.Join(s.dir, "key"), Things: s.things,
	})
	if err == nil {
		p.Use()
	}
	return err
}

func login(id, user string) mqtt.Connect {
	return mqtt.Connect{
		Version: mqtt.V5, ClientID: id, CleanStart: true, Username: user, HasUsername: true,
	}
}

// connect returns a client of the user ann with some subscriptions.
func (s *fleet) connect(id string, filters ...string) *servertest.Client {
	s.t.Helper()
	c, _ := servertest.Connect(s.t, s.addr, login(id, "ann"))
	for _, filter := range filters {
		c.Subscribe(filter, 0)
	}
	return c
}

// gets expects messages as "TOPIC PAYLOAD".
func (s *fleet) gets(c *servertest.Client, all ...string) {
	s.t.Helper()
	for _, want := range all {
		if p := c.Message(); string(p.Topic)+" "+string(p.Payload) != want {
			s.t.Fatalf("got %s %s, want %s", p.Topic, p.Payload, want)
		}
	}
}

// set makes a flow that publishes its results to out.
func (s *fleet) set(name, sql string) error {
	return s.flows.SetFlow(name, flow.Definition{
		SQL: sql, Profile: "aws", Actions: []flow.Keys{{"topic": "out"}},
	})
}

// toOut is set for flow_file.
func toOut(name, sql string) string {
	return "[flow." + name + "]\nprofile = 'aws'\nsql = \"" + sql +
		"\"\naction = [{topic = 'out'}]\n"
}
