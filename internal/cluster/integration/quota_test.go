package integration_test

import (
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// withTenants makes the second listener one of tenants.
var withTenants = []string{"listener 0 DIR/tenants", "tenant_from user:@"}

// single starts a broker without a cluster, with a rules file.
func single(t *testing.T, rules string, lines ...string) *machine {
	t.Helper()
	m := newMachine(t, "", "")
	m.alone, m.more, m.lines = true, lines, []string{"rules_file DIR/rules"}
	servertest.Write(t, filepath.Join(m.dir, "rules"), rules)
	m.start()
	return m
}

func (m *machine) addTenant(name, limits string) {
	m.t.Helper()
	testenv.Eventually(m.t, func() error {
		return m.try("POST", "/tenants", map[string]string{"name": name, "limits": limits}, nil)
	})
	m.do("PUT", "/tenants/"+name+"/users/ann", map[string]string{"password": "secret"}, nil)
}

// member connects a client of a tenant. Its session is stored if its id says so.
func (m *machine) member(tenant string, p mqtt.Connect) *servertest.Client {
	m.t.Helper()
	if p.Version == 0 {
		p.Version = mqtt.V5
	}
	p.CleanStart = !strings.HasPrefix(p.ClientID, "stored")
	if !p.CleanStart {
		p.Properties.SetSessionExpiry(3600)
	}
	p.Username, p.HasUsername = "ann@"+tenant, true
	p.Password, p.HasPassword = []byte("secret"), true
	var c *servertest.Client
	testenv.Eventually(m.t, func() (err error) {
		c, _, err = servertest.TryConnect(m.t, servertest.Addr(filepath.Join(m.dir, "tenants")), p)
		return err
	})
	return c
}

func toRetain(topic string, size int) *mqtt.Publish {
	return &mqtt.Publish{Topic: []byte(topic), Payload: make([]byte, size), QoS: 1, Retain: true}
}

// retains checks the answer to a retained message.
func retains(t *testing.T, c *servertest.Client, topic string, size int, want bool) {
	t.Helper()
	if code := c.PublishPacket(*toRetain(topic, size)); (code == mqtt.QuotaExceeded) == want {
		t.Fatalf("%d bytes to %s: got %v", size, topic, code)
	}
}

// awaitStored waits until the nodes together count the bytes for a tenant.
func awaitStored(t *testing.T, tenant string, want int64, all ...*machine) {
	t.Helper()
	testenv.Eventually(t, func() error {
		var got int64
		for _, m := range all {
			got += m.Broker().StoredByTenant()[tenant]
		}
		if got != want {
			return fmt.Errorf("%s has stored %d bytes, want %d", tenant, got, want)
		}
		return nil
	})
}

// offline leaves a stored session that has subscribed to q.
func (m *machine) offline(tenant, id string) {
	m.t.Helper()
	c := m.member(tenant, mqtt.Connect{ClientID: id})
	c.Subscribe("q", 1)
	c.Send(&mqtt.Disconnect{})
	_, _ = c.TryReceive() // the end
}

const prefixSize = len("$tenant/acme/")

// filterSize is what the subscription of an offline session counts for its tenant.
const filterSize = int64(prefixSize + len("q"))

func TestATenantRetainsUpToItsLimit(t *testing.T) {
	t.Parallel()
	m := single(t, "default allow\nlimit per=tenant retained=2", withTenants...)
	m.addTenant("acme", "")
	m.addTenant("beta", "limit per=tenant retained=3")
	c := m.member("acme", mqtt.Connect{ClientID: "c"})
	beta := m.member("beta", mqtt.Connect{ClientID: "c"})
	for i := range 4 {
		retains(t, c, fmt.Sprint(i), 1, i < 2)
		retains(t, beta, fmt.Sprint(i), 1, i < 3)
	}
	retains(t, c, "0", 9, true)

	c.Subscribe("+/x", 0)
	light := toRetain("light/x", 1)
	light.QoS = 0
	c.Send(light)
	c.Message()
	will := &mqtt.Will{Topic: "will/x", Payload: []byte{1}, Retain: true}
	_ = m.member("acme", mqtt.Connect{ClientID: "dying", Will: will}).Close()
	c.Message()
	testenv.Until(t, "the program is refused", func() bool {
		retains(t, c, "p", 0, true)
		return m.Broker().Publish(&store.Message{
			Topic: "$tenant/acme/p", Payload: []byte{1}, Retain: true,
		}) != nil
	})
	awaitStored(t, "acme", int64(2*prefixSize+2+10), m)

	will.Properties.SetWillDelay(2)
	m.member("acme", mqtt.Connect{ClientID: "stored", Will: will})
	m.stop()
	m.start()
	testenv.Until(t, "the delayed will is not retained",
		func() bool { return m.Broker().Stats().Dropped[broker.DropRefused] == 1 })
	c = m.member("acme", mqtt.Connect{ClientID: "c"})
	retains(t, c, "new", 1, false)

	old := m.member("acme", mqtt.Connect{ClientID: "old", Version: mqtt.V311})
	brief := toRetain("brief", 1)
	brief.PacketID = 7
	old.Send(brief)
	old.Ping() // without a PUBACK before
	retains(t, old, "0", 0, true)
	old.Send(&mqtt.Pingreq{})
	if p, err := old.TryReceive(); err == nil {
		t.Fatalf("got %v, want the end of the connection, so that the client repeats", p)
	}

	brief.Properties.SetMessageExpiry(1)
	if code := c.PublishPacket(*brief); code.Failed() {
		t.Fatal(code)
	}
	awaitStored(t, "acme", int64(prefixSize+2), m)
	retains(t, c, "new", 1, true)
	b := m.Broker().Retained()
	rest := []*store.Message{b.Get("$tenant/acme/1"), b.Get("$tenant/acme/new")}
	if _, err := b.Delete(rest); err != nil {
		t.Fatal(err)
	}
	for a := range m.Broker().Accounts() {
		if a.Tenant == "acme" {
			t.Errorf("%+v has stored nothing, and has an entry", a)
		}
	}
}

func TestATenantStoresUpToItsLimit(t *testing.T) {
	t.Parallel()
	m := single(t, "allow publish topic=$tenant/#\ndefault allow", withTenants...)
	m.addTenant("acme", fmt.Sprint("limit per=tenant stored=", 1000+filterSize))
	m.addTenant("free", "")
	payload := strings.Repeat("x", 100-prefixSize-1) // for 100 bytes
	m.offline("acme", "stored")
	m.offline("free", "stored")
	c := m.member("acme", mqtt.Connect{ClientID: "c"})
	m.member("free", mqtt.Connect{ClientID: "c"}).Publish("q", payload, 1)
	retains(t, c, "r", len(payload), true)
	for i := range 11 {
		if code := c.Publish("q", payload, 1); code.Failed() != (i >= 9) {
			t.Fatalf("message %d: %v", i, code)
		}
	}
	if code := c.Publish("unstored", payload, 1); code.Failed() {
		t.Errorf("a message that needs no room: %v", code)
	}
	retains(t, c, "r", len(payload)+1, false)
	retains(t, c, "r", len(payload), true)
	if n := m.Broker().Stats().Dropped[broker.DropQueueFull]; n != 0 {
		t.Errorf("%d acknowledged messages were dropped", n)
	}
	s, _ := m.Broker().Session("c", "$tenant/acme/")
	if s.Client().Tenant.Used(broker.UseRefusals) != 3 {
		t.Error("the usage lacks the 3 refusals")
	}
	const line = "is limited: too many bytes are stored (limit stored=1014 per=tenant)"
	testenv.Until(t, "the log has the reason",
		func() bool { return strings.Contains(m.log.String(), line) })

	m.stop()
	m.start()
	if got := fmt.Sprint(m.Broker().StoredByTenant()); got != "map[acme:1014 free:114]" {
		t.Errorf("after a restart: %s", got)
	}
	backend, passed := m.guest("backend"), -1
	testenv.Until(t, "a delivery is dropped", func() bool {
		if code := backend.Publish("$tenant/acme/q", payload, 1); code.Failed() {
			t.Fatalf("the backend is refused: %v", code)
		}
		passed++
		return m.Broker().Stats().Dropped[broker.DropQueueFull] == 1
	})
	sub := m.member("acme", mqtt.Connect{ClientID: "stored"})
	for range 9 + passed {
		sub.Acknowledge(sub.Message())
	}
	awaitStored(t, "acme", 100+filterSize, m)
	c = m.member("acme", mqtt.Connect{ClientID: "c"})
	for i := range 50 { // what is delivered makes room at once
		if code := c.Publish("q", payload, 1); code.Failed() {
			t.Fatalf("message %d: %v", i, code)
		}
		sub.Acknowledge(sub.Message())
	}
	s, ok := m.Broker().Session("stored", "$tenant/free/")
	if !ok || s.Remove(t.Context(), nil) != nil {
		t.Fatal("the session does not end")
	}
	awaitStored(t, "free", 0, m)
}

func TestRetainedMessagesAreCountedByAddressAndUser(t *testing.T) {
	t.Parallel()
	port := testenv.FreePort(t)
	m := single(t, "default allow\nlimit per=address retained=2\nlimit per=user retained=3",
		fmt.Sprintf("listener %d 127.0.0.1", port))
	connect := func(id string, will *mqtt.Will) *servertest.Client {
		c, _ := servertest.Connect(t, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port},
			mqtt.Connect{Version: mqtt.V5, ClientID: id, CleanStart: true, Will: will})
		return c
	}
	c := connect("a", nil)
	c.Subscribe("will", 0)
	_ = connect("b", &mqtt.Will{Topic: "will", Payload: []byte{1}, Retain: true}).Close()
	c.Message()
	c = connect("b", nil)
	retains(t, c, "$odd/1", 1, true)
	for range 2 {
		retains(t, c, "2", 1, false)
		retains(t, c, "will", 2, true)
		local := m.guest("local") // has no address, and is the same anonymous user
		retains(t, local, "3", 1, true)
		retains(t, local, "4", 1, false)
		retains(t, c, "3", 1, false)
		m.stop()
		m.start()
		c = connect("c", nil)
	}
	retains(t, c, "will", 0, true)
	retains(t, c, "2", 1, true)
}
