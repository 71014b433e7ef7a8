//go:build e2e

package interop

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// host is one broker with a store, or the nodes of a cluster, with the tenants a and b.
type host struct {
	t         *testing.T
	addresses []string
	nodes     []*clitest.Node
	admin     *client.Client // of the first node
}

// startHost starts nodes with one listener, which the lines follow. Each tenant has the user ann,
// with its name as the password.
func startHost(t *testing.T, nodes int, lines ...string) *host {
	t.Helper()
	h := &host{t: t}
	if nodes > 1 {
		h.nodes = clitest.StartCluster(t, nodes, lines...)
	} else {
		n := clitest.NewNode(t, nodetest.OnPort(t, lines...))
		n.DataDir = n.Dir
		n.Start()
		h.nodes = []*clitest.Node{n}
	}
	for _, n := range h.nodes {
		h.addresses = append(h.addresses, n.Address())
	}
	h.admin = h.nodes[0].Admin()
	for _, name := range []string{"a", "b"} {
		h.do("POST", "/tenants", map[string]string{"name": name}, nil)
		h.do("PUT", "/tenants/"+name+"/users/ann", map[string]string{"password": name}, nil)
	}
	return h
}

func (h *host) check(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *host) do(method, path string, body, answer any) {
	h.t.Helper()
	testenv.Eventually(h.t, func() error {
		return h.admin.Do(h.t.Context(), method, path, nil, body, answer)
	})
}

// actor is a client that notes the messages that it gets. It connects again after an error, and
// repeats its request, so it may get a message twice.
type actor struct {
	t       *testing.T
	address string
	login   mqtt.Connect
	conn    *servertest.Client // nil while it is away
	got     map[string]bool
}

func (a *actor) connect(clean bool) {
	a.t.Helper()
	a.leave()
	p := a.login
	p.CleanStart = clean
	testenv.Eventually(a.t, func() (err error) {
		a.conn, _, err = servertest.TryConnect(a.t, servertest.Addr(a.address), p)
		return err
	})
}

func (a *actor) leave() {
	if a.conn != nil {
		_ = a.conn.Close()
		a.conn = nil
	}
}

// ask sends a packet, and waits for its answer.
func (a *actor) ask(request mqtt.Packet) {
	a.t.Helper()
	testenv.Eventually(a.t, func() error {
		err := a.try(request)
		if err != nil {
			a.connect(false)
		}
		return err
	})
}

func (a *actor) try(request mqtt.Packet) error {
	for err := a.conn.TrySend(request); ; {
		var answer mqtt.Packet
		if err == nil {
			answer, err = a.conn.TryReceive()
		}
		switch p := answer.(type) {
		case *mqtt.Publish:
			a.got[fmt.Sprintf("%s=%s", p.Topic, p.Payload)] = true
			err = a.conn.TrySend(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: p.PacketID})
		case *mqtt.Disconnect:
			return p.Reason
		case *mqtt.Ack:
			if p.Reason.Failed() {
				return p.Reason
			}
			return nil
		default:
			return err
		}
	}
}

// cast are the actors of one tenant, or of one broker. All casts use the same names.
type cast []*actor

const (
	watcher = 3 // is always connected, and subscribes to all
	dying   = 4 // has a will
)

func newCast(t *testing.T, addresses []string, user, password string) (c cast) {
	for i := range dying + 1 {
		p := mqtt.Connect{
			Version: mqtt.V5, ClientID: fmt.Sprint("client", i), Username: user, HasUsername: true,
			Password: []byte(password), HasPassword: true,
		}
		if i != dying {
			p.Properties.SetSessionExpiry(3600)
		}
		c = append(c, &actor{t, addresses[i%len(addresses)], p, nil, make(map[string]bool)})
	}
	c[watcher].connect(true)
	c[watcher].subscribe("#")
	c[watcher].subscribe("$x/#")
	return c
}

func (a *actor) subscribe(filter string) {
	a.ask(&mqtt.Subscribe{
		PacketID:      1,
		Subscriptions: []mqtt.Subscription{{Filter: filter, Options: 1}},
	})
}

var (
	randomTopics  = []string{"a", "a/b", "b", "/", "$x/a", "a/$x", "$tenant/a/a", "$tenant/b/a"}
	randomFilters = []string{"#", "+/#", "+", "a/#", "+/a", "$x/#", "$tenant/#", "$tenant/b/+"}
)

// step does something random. It returns the message that the watcher must get, if any.
func (c cast) step(r *rand.Rand, payload string) (message string) {
	i, name, filter := r.IntN(watcher), randomTopics[r.IntN(8)], randomFilters[r.IntN(8)]
	if i == 0 && r.IntN(2) == 0 { // a group with one member has no choice
		filter = "$share/g/" + filter
	}
	a, retain := c[i], r.IntN(2) == 0
	switch n := r.IntN(20); {
	case a.conn == nil, n == 0:
		a.connect(n < 2)
	case n == 1:
		a.leave()
	case n < 7:
		a.subscribe(filter)
	case n == 7:
		a.ask(&mqtt.Unsubscribe{PacketID: 1, Filters: []string{filter}})
	case n == 8:
		c[dying].login.Will = &mqtt.Will{
			Topic: "a/b", Payload: []byte(payload), QoS: 1,
			Retain: retain,
		}
		c[dying].connect(true)
		c[dying].leave()
		return "a/b=" + payload
	case n == 9:
		payload, retain = "", true
		fallthrough
	default:
		a.ask(&mqtt.Publish{
			PacketID: 1, QoS: 1, Retain: retain, Topic: []byte(name),
			Payload: []byte(payload),
		})
	}
	return ""
}

// settle waits until two casts have got the same.
func settle(t *testing.T, hosted, own cast, message string) {
	t.Helper()
	testenv.Eventually(t, func() (err error) {
		for i := range watcher + 1 {
			for _, a := range []*actor{hosted[i], own[i]} {
				if a.conn != nil {
					a.ask(&mqtt.Pingreq{})
				}
			}
			if !maps.Equal(hosted[i].got, own[i].got) {
				err = errors.Join(err, fmt.Errorf("client %d of %s has\n%q\nand on its own broker\n%q", i,
					hosted[i].login.Username, slices.Sorted(maps.Keys(hosted[i].got)),
					slices.Sorted(maps.Keys(own[i].got))))
			}
		}
		if message != "" && !own[watcher].got[message] {
			err = errors.Join(err, fmt.Errorf("%s is missing", message))
		}
		return err
	})
}

func TestTenantsSeeTheSameAsOnBrokersOfTheirOwn(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			t.Parallel()
			h, r := startHost(t, nodes, "tenant_from user:@"), testenv.Random(t)
			var hosted, own []cast
			for _, name := range []string{"a", "b"} {
				hosted = append(hosted, newCast(t, h.addresses, "ann@"+name, name))
				own = append(own,
					newCast(t, []string{startSite(t, "allow_anonymous true").address}, "ann", name))
			}
			for step := range 300 {
				if step == 150 {
					h.nodes[nodes-1].Kill()
					h.nodes[nodes-1].Start()
				}
				i, seed, payload := r.IntN(2), r.Uint64(), fmt.Sprint(step)
				hosted[i].step(rand.New(rand.NewPCG(seed, 0)), payload)
				settle(t, hosted[i], own[i], own[i].step(rand.New(rand.NewPCG(seed, 0)), payload))
			}
			for i := range hosted {
				if settle(t, hosted[i], own[i], ""); len(own[i][watcher].got) < 10 {
					t.Error("too little has happened")
				}
			}
		})
	}
}

func TestMQTTJSWithTokensOfTwoTenantsAtThreeNodes(t *testing.T) {
	t.Parallel()
	testenv.NPM(t, "js")
	p := start(t, "node", "js/tenants.mjs")
	h := startHost(t, 3, "tenant_from attribute:org", "auth_jwt_jwks_url "+p.await("service "),
		"auth_jwt_username_claim sub")
	tell := func(line ...any) {
		_, err := fmt.Fprintln(p.Input, line...)
		h.check(err)
	}
	tell(h.addresses[0], h.addresses[1], h.addresses[2])
	p.await("kill")
	h.nodes[2].Kill()
	h.nodes[2].Start()
	tell("started")
	p.await("suspend")
	h.do("PATCH", "/tenants/a", map[string]string{"state": "suspended"}, nil)
	p.await("delete")
	h.do("DELETE", "/tenants/a", nil, nil)
	h.do("POST", "/tenants", map[string]string{"name": "a"}, nil) // when the name is free
	tell("new")
	p.await("ok")
	p.wait()
}

// The nodes need some seconds to learn each other's demand. Then each has a share, and together
// they stay below the rate, which a slow machine only makes truer. The test of the same name in
// package limit shows in virtual time that they also reach the rate.
func TestThreeNodesKeepTheRateOfATenant(t *testing.T) {
	t.Parallel()
	h := startHost(t, 3, "tenant_from user:@")
	h.do("PATCH", "/tenants/a", map[string]string{"limits": "limit per=tenant messages=60/s"}, nil)
	var sent [3]atomic.Int64 // by node
	var publishers sync.WaitGroup
	defer publishers.Wait()
	for i, a := range newCast(t, h.addresses, "ann@a", "a")[:3] {
		a.login.Properties = mqtt.Properties{} // a stored session would move to its owner
		a.connect(true)
		conn := a.conn
		defer a.leave()
		publishers.Go(func() {
			for p := (mqtt.Publish{Topic: []byte("$none/t"), QoS: 1}); ; sent[i].Add(1) {
				if _, err := conn.TryPublish(p); err != nil {
					return
				}
			}
		})
	}
	testenv.Eventually(t, func() error {
		began := time.Now()
		for i := range sent {
			sent[i].Store(0)
		}
		testenv.Until(t, "each node has accepted 70 messages",
			func() bool { return min(sent[0].Load(), sent[1].Load(), sent[2].Load()) >= 70 })
		total := sent[0].Load() + sent[1].Load() + sent[2].Load()
		if rate := float64(total) / time.Since(began).Seconds(); rate > 72 {
			return fmt.Errorf("%.0f messages a second, want at most 60 and a fifth more", rate)
		}
		return nil
	})
}

func TestNoLocalTellsABackendFromATenantsClientWithItsID(t *testing.T) {
	t.Parallel()
	h := startHost(t, 3, "tenant_from user:@", "allow_anonymous true", fileOption(t, "rules_file",
		"default allow\nallow read,write tenant!=* topic=$tenant/#"))
	p := mqtt.Connect{Version: mqtt.V5, ClientID: "twin", CleanStart: true}
	backend, _ := servertest.Connect(t, servertest.Addr(h.addresses[0]), p)
	const noLocal = 4
	backend.Subscribe("$tenant/a/#", 1|noLocal)
	p.Username, p.HasUsername, p.Password, p.HasPassword = "ann@a", true, []byte("a"), true
	device, _ := servertest.Connect(t, servertest.Addr(h.addresses[1]), p)
	device.Subscribe("t", 1|noLocal)
	device.Publish("t", "x", 1)
	if got := string(backend.Message().Payload); got != "x" {
		t.Errorf("the backend got %s", got)
	}
	backend.Publish("$tenant/a/t", "y", 1)
	if got := string(device.Message().Payload); got != "y" {
		t.Errorf("the device got %s", got)
	}
}
