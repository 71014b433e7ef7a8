package integration_test

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// front returns a node that proxies all persistent sessions.
func front(t *testing.T) *machine {
	t.Helper()
	owner := newMachine(t, "", "")
	owner.start()
	m := newMachine(t, owner.address(), "")
	m.lines = []string{"cluster_data false"}
	m.start()
	return m
}

func TestIdleProxiedClientsNeedNoGoroutinesOrSockets(t *testing.T) {
	const clients = 200
	m := front(t)
	used := func() int {
		files, _ := os.ReadDir("/proc/self/fd")
		return runtime.NumGoroutine() + len(files)
	}
	before := used() + 2*clients // both ends of the clients' own sockets
	for i := range clients {
		c, _ := m.connect(fmt.Sprint("c", i))
		c.Ping()
	}
	testenv.Until(t, "they hold nothing else", func() bool { return used()-before < clients/2 })
}

func TestAStalledProxiedClientDelaysNoOther(t *testing.T) {
	t.Parallel()
	m := front(t)
	stalled, _ := m.connect("stalled")
	fast, _ := m.connect("fast")
	pub, _ := m.connect("pub")
	stalled.Subscribe("t", 1)
	fast.Subscribe("t", 1)
	expect := func(c *servertest.Client, part string) {
		got := c.Message()
		c.Acknowledge(got)
		if string(got.Payload) != strings.Repeat(part, 100_000) {
			t.Fatalf("the message of %q is damaged", part)
		}
	}
	parts := []string{"one", "two", "three", "four"}
	for _, part := range parts {
		pub.Publish("t", strings.Repeat(part, 100_000), 1)
		expect(fast, part)
	}
	for _, part := range parts {
		expect(stalled, part)
	}
}

func TestADrainRedirectsProxiedClients(t *testing.T) {
	t.Parallel()
	m := front(t)
	c, _ := m.connect("c")
	id := m.await(m, func(*api.Node) bool { return true })
	m.do("POST", "/nodes/"+id+"/drain", map[string]any{"seconds": 0}, nil)
	if d := servertest.Expect[*mqtt.Disconnect](c); d.Reason != mqtt.UseAnotherServer {
		t.Errorf("disconnected with %v", d.Reason)
	}
}
