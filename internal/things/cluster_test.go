package things_test

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// cluster starts three nodes, and returns when things are available on all of them.
func cluster(t *testing.T) (all []*site) {
	t.Helper()
	members := nodetest.NewCluster(t)
	for range 3 {
		s := newSite(t)
		members.Add(t, s.config)
		s.run()
		all = append(all, s)
	}
	a := all[0]
	nodetest.AwaitCopies(t, a.admin, len(all))
	testenv.Eventually(t, func() error {
		return a.try("POST", "/thing-keys", object{"name": "test", "admin": true}, &a.key)
	})
	for _, s := range all {
		s.key = a.key
		s.script("GET /things ~> 200")
	}
	return all
}

func TestAChangeOfRightsIsInForceOnAllNodesWhenItReturns(t *testing.T) {
	t.Parallel()
	nodes := cluster(t)
	a, b, c := nodes[0], nodes[1], nodes[2]
	pair := selfSigned(a, "cn", time.Hour)
	cert := a.register(pair)
	a.script(`POST /policies/all {"policyDocument":` + policy("Allow * *") + `}
		POST /policies/quiet {"policyDocument":` + policy("Deny iot:Publish topic/loud") + `}
		PUT /target-policies/all {"target":"` + cert + `"}`)
	device := b.login(b.dial(secure, pair), "lamp", "", mqtt.Success)
	b.publishes(device, "loud", true)
	c.script(`PUT /target-policies/quiet {"target":"` + cert + `"}`)
	b.publishes(device, "loud", false)
	a.script("PUT /certificates/" + cert[5:] + "?newStatus=REVOKED")
	if code := servertest.Expect[*mqtt.Disconnect](device).Reason; code != mqtt.NotAuthorized {
		t.Errorf("it is disconnected with %v", code)
	}
	c.login(c.dial(secure, pair), "lamp", "", mqtt.NotAuthorized)
}

func TestANodeWithoutThingsServesNoClientOfTheOthers(t *testing.T) {
	t.Parallel()
	nodes := cluster(t)
	a, b := nodes[0], nodes[1]
	b.off = true
	b.restart()
	testenv.Until(t, "it is a problem",
		func() bool { return strings.Contains(a.get("/problems"), "lacks 'things true'") })
	testenv.Until(t, "it owns shards", func() bool {
		_ = a.try("POST", "/nodes/rebalance", nil, nil) // it only makes the test faster
		owned, _ := b.Broker().Shards()
		return !owned.Empty()
	})
	n := 0
	testenv.Until(t, "a session of that node is refused", func() bool {
		conn, err := net.Dial("unix", a.Addrs()[plain].String())
		a.check(err)
		n++
		p := mqtt.Connect{Version: mqtt.V5, ClientID: fmt.Sprint("c", n)}
		p.Properties.SetSessionExpiry(60)
		c := servertest.NewClient(t, conn, mqtt.V5)
		defer func() { _ = c.Close() }() // it has its answer
		ack := c.Connect(p)
		if s, ok := b.Broker().Session(p.ClientID, ""); ok && s.Client() != nil {
			t.Fatalf("%s is served without its policies", p.ClientID)
		}
		owned, _ := b.Broker().Shards()
		return ack.Reason == mqtt.ServerUnavailable && owned.Has(store.ShardOf(p.ClientID))
	})
}
