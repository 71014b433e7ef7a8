package integration_test

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// forTenant repeats a request about the flows of a tenant until it succeeds.
func (m *machine) forTenant(tenant, method, path string, body, answer any) {
	m.t.Helper()
	testenv.Eventually(m.t, func() error {
		return m.admin.Do(m.t.Context(), method, path, url.Values{"tenant": {tenant}}, body, answer)
	})
}

// tenantWithFlow makes a tenant with the user ann, and a flow from the topic in to out.
func (m *machine) tenantWithFlow(name string) {
	m.t.Helper()
	testenv.Eventually(m.t,
		func() error { return m.try("POST", "/tenants", map[string]any{"name": name}, nil) })
	m.do("PUT", "/tenants/"+name+"/users/ann", map[string]any{"password": "secret"}, nil)
	m.forTenant(name, "PUT", "/flows/f", flow.Definition{
		SQL:     `SELECT payload FROM "in"`,
		Actions: []flow.Keys{{"topic": "out", "payload": name + " ${payload}", "retain": true}},
	}, nil)
}

func (m *machine) awaitFlowOf(tenant string, state flow.State, queue int) {
	m.t.Helper()
	testenv.Eventually(m.t, func() error {
		var list struct{ Items []flow.Status }
		m.forTenant(tenant, "GET", "/flows", nil, &list)
		if all := list.Items; len(all) != 1 || all[0].Actions[0].State != state ||
			all[0].Actions[0].Queue != queue {
			return fmt.Errorf("the flows are %+v", all)
		}
		return nil
	})
}

func (m *machine) annOf(id, tenant string) *servertest.Client {
	m.t.Helper()
	conn, ack := servertest.Connect(m.t, m.Addrs()[0], mqtt.Connect{
		Version: mqtt.V5, ClientID: id, CleanStart: true, Username: "ann@" + tenant,
		HasUsername: true, Password: []byte("secret"), HasPassword: true,
	})
	if ack.Reason != mqtt.Success {
		m.t.Fatalf("%s of %s: %v", id, tenant, ack.Reason)
	}
	return conn
}

func TestARestartKeepsTheQueueOfASuspendedTenantAndNoPresence(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "", "")
	m.alone, m.more = true, []string{"presence true", "tenant_from user:@"}
	m.start()
	m.tenantWithFlow("acme")
	m.forTenant("acme", "POST", "/flows/f/pause", nil, nil)
	m.annOf("dev", "acme").Publish("in", "x", 1)
	const state = "$tenant/acme/$SYS/broker/connection/client/dev/state"
	testenv.Until(t, "it is present",
		func() bool { return m.Broker().Retained().Get(state) != nil })
	if err := m.Broker().Publish(&store.Message{ // as if a crash had left no time for its 0
		Topic: state + "2", Payload: []byte("1"), QoS: 1, Retain: true,
	}); err != nil {
		t.Fatal(err)
	}
	m.do("PATCH", "/tenants/acme", map[string]any{"state": "suspended"}, nil)
	m.forTenant("acme", "POST", "/flows/f/resume", nil, nil)
	m.stop()
	m.start()
	m.awaitFlowOf("acme", flow.Paused, 1)
	for _, name := range []string{state, state + "2", "$tenant/acme/out"} {
		if m.Broker().Retained().Get(name) != nil {
			t.Errorf("%s is retained", name)
		}
	}
	m.do("PATCH", "/tenants/acme", map[string]any{"state": "active"}, nil)
	conn := m.annOf("dev", "acme")
	conn.Subscribe("out", 0)
	if p := conn.Message(); string(p.Payload) != "acme x" {
		t.Errorf("got %s", p.Payload)
	}
}

func TestFlowsAndPresenceOfTenantsInACluster(t *testing.T) {
	t.Parallel()
	a, b, c := three(t, "presence true", "tenant_from user:@")
	const state = "$SYS/broker/connection/client/dev/state"
	names, watchers := []string{"acme", "zebra"}, map[string]*servertest.Client{}
	gets := func(tenant, want string) {
		t.Helper()
		p := watchers[tenant].Message()
		if got := fmt.Sprintf("%s %s", p.Topic, p.Payload); got != want {
			t.Fatalf("%s has got %s, want %s", tenant, got, want)
		}
	}
	var devs []*servertest.Client
	for _, name := range names {
		b.tenantWithFlow(name)
		c.awaitFlowOf(name, flow.Running, 0)
		watchers[name] = c.annOf("watcher", name)
		watchers[name].Subscribe(state, 0)
		watchers[name].Subscribe("out", 0)
		devs = append(devs, a.annOf("dev", name))
		gets(name, state+" 1")
	}
	for i, name := range names {
		devs[i].Publish("in", name, 1)
		gets(name, "out "+name+" "+name)
	}
	_ = devs[0].Close()
	gets("acme", state+" 0")

	c.do("DELETE", "/tenants/acme", nil, nil)
	testenv.Until(t, "the name is free", func() bool {
		return c.try("POST", "/tenants", map[string]any{"name": "acme"}, nil) == nil
	})
	var mailboxes []string
	for _, m := range []*machine{a, b, c} {
		for s := range m.Broker().Sessions() {
			if s.Internal() {
				mailboxes = append(mailboxes, s.ID())
			}
		}
		if kept := m.Broker().Retained().Get("$tenant/acme/" + state); kept != nil {
			t.Errorf("the state %s stays", kept.Payload)
		}
	}
	slices.Sort(mailboxes)
	if fmt.Sprint(mailboxes) != "[$flow/zebra+f $flow/zebra+f/publish]" {
		t.Errorf("the mailboxes are %v", mailboxes)
	}
	devs[1].Publish("in", "last", 1)
	gets("zebra", "out zebra last")
}

func TestAFullTenantRefusesResultsOfFlowsAndOfTheAPI(t *testing.T) {
	t.Parallel()
	m := single(t, "default allow", withTenants...)
	m.addTenant("acme", fmt.Sprint("limit per=tenant stored=", 1000+filterSize))
	m.offline("acme", "stored")
	m.forTenant("acme", "PUT", "/flows/f", flow.Definition{
		SQL: `SELECT payload FROM "in"`, Actions: []flow.Keys{{"topic": "q", "payload": "${payload}"}},
	}, nil)
	m.forTenant("acme", "POST", "/flows/f/pause", nil, nil) // so that the results share a unit
	payload := strings.Repeat("x", 100-prefixSize-1)        // for 100 bytes
	c := m.member("acme", mqtt.Connect{ClientID: "c"})
	for range 15 {
		c.Publish("in", payload, 1)
	}
	m.forTenant("acme", "POST", "/flows/f/resume", nil, nil)
	testenv.Eventually(t, func() error {
		var list struct{ Items []flow.Status }
		m.forTenant("acme", "GET", "/flows", nil, &list)
		if f := list.Items[0]; f.Actions[0].Sent != 10 || f.Letters != 5 {
			return fmt.Errorf("the flow is %+v", f)
		}
		return nil
	})
	err := m.try("POST", "/publish",
		map[string]any{"topic": "$tenant/acme/q", "payload": []byte(payload), "qos": 1}, nil)
	if err == nil || !strings.Contains(err.Error(), "stored=1014") {
		t.Errorf("publishing by the API: %v", err)
	}
	if n := m.Broker().Stats().Dropped[broker.DropQueueFull]; n != 0 {
		t.Errorf("%d accepted messages were dropped", n)
	}
}

func TestANewFlowGetsTheFirstMessageAfterItsRequest(t *testing.T) {
	t.Parallel()
	a, b, c := three(t)
	in, out := b.guest("in"), c.guest("out")
	out.Subscribe("out", 1)
	for i := range 8 {
		name := fmt.Sprint("f", i)
		a.do("PUT", "/flows/"+name, flow.Definition{
			SQL:     `SELECT payload FROM "` + name + `"`,
			Actions: []flow.Keys{{"topic": "out", "payload": name}},
		}, nil)
		in.Publish(name, "x", 1)
		if got := out.Message(); string(got.Payload) != name {
			t.Fatalf("got %s, want %s", got.Payload, name)
		}
	}
}
