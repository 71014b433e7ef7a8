package integration_test

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/testkit/uniotest"
	"github.com/uniomq/unio/mqtt"
)

// connectClean connects a client whose session ends with its connection.
func (d *desk) connectClean(id string) *servertest.Client {
	d.t.Helper()
	return servertest.MustConnect(d.t, d.Addrs()[0], mqtt.Connect{Version: mqtt.V5, ClientID: id})
}

// comeAndGo connects a client without a session, and waits until the broker has seen it leave.
func (d *desk) comeAndGo(id string) {
	d.t.Helper()
	d.connectClean(id).Send(&mqtt.Disconnect{})
	testenv.Until(d.t, id+" has left", func() bool { return len(d.listed("id", id)) == 0 })
}

// listed returns the ids of a list, which it reads in pages of two.
func (d *desk) listed(query ...string) (ids []string) {
	d.t.Helper()
	for cursor := ""; ; {
		var p page
		d.do("GET", "/clients", nil, &p, append(query, "limit", "2", "cursor", cursor)...)
		ids, cursor = append(ids, p.ids()...), p.Next
		if cursor == "" {
			return ids
		}
	}
}

func (d *desk) expectListed(want []string, query ...string) {
	d.t.Helper()
	if got := d.listed(query...); !slices.Equal(got, want) {
		d.t.Errorf("%v: got %v, want %v", query, got, want)
	}
}

func TestOneListHasConnectedOfflineAndGoneClients(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	d.comeAndGo("attic")
	d.connect("boiler").Send(&mqtt.Disconnect{})
	d.away("boiler")
	d.comeAndGo("cellar")
	d.connectClean("cellar")
	d.comeAndGo("door")
	d.comeAndGo("mqttjs_3fa8b2c1")

	d.expectListed([]string{"boiler", "cellar"})
	d.expectListed([]string{"boiler"}, "state", "offline")
	d.expectListed([]string{"attic", "boiler", "cellar", "door"}, "include", "gone")
	d.expectListed([]string{"attic", "boiler", "door"}, "include", "all", "state", "offline")
	d.expectListed([]string{"cellar", "door", "boiler", "attic"},
		"include", "gone", "sort", "-last_seen")
	d.expectListed([]string{"door"}, "include", "gone", "q", "OOR", "cause", "disconnect")
	d.expectListed([]string{"mqttjs_3fa8b2c1"}, "state", "one_time")
	for _, order := range []string{"cause", "address", "rate_in", "queued", "subscriptions"} {
		if got := d.listed("include", "all", "sort", order); len(got) != 5 {
			t.Errorf("by %s: %v", order, got)
		}
	}
	var gone api.GoneClients
	d.do("GET", "/clients/gone", nil, &gone)
	if gone.Offline != 2 || gone.OneTime != 1 || gone.Full {
		t.Errorf("got %+v", gone)
	}

	var preview api.Preview
	selection := map[string]any{"action": "remove", "state": "offline"}
	d.do("POST", "/clients/preview", selection, &preview)
	if !slices.Equal(preview.Examples, []string{"boiler"}) {
		t.Errorf("a bulk action selects %v", preview.Examples)
	}
	if d.operator.Do(t.Context(), "POST", "/clients/forget", nil, struct{}{}, nil) == nil {
		t.Error("an empty selection forgets all")
	}
	d.do("POST", "/clients/forget", map[string]any{"ids": []string{"attic", "boiler"}}, nil)
	d.expectListed([]string{"boiler", "cellar", "door"}, "include", "gone")
	d.do("DELETE", "/client", nil, nil, "id", "boiler")
	d.do("DELETE", "/client", nil, nil, "id", "cellar")
	d.expectListed([]string{"door"}, "include", "gone")
}

func TestAnOfflineClientSaysWhenAndWhereItWasLastHeard(t *testing.T) {
	t.Parallel()
	n := uniotest.Start(t, nodetest.OnPort(t, "allow_anonymous true").Parse(t), nil)
	d := &desk{t: t, Server: n.Server, operator: n.Admin}
	for id, isClean := range map[string]bool{"gone": true, "stored": false} {
		servertest.MustConnect(t, d.Addrs()[0], mqtt.Connect{
			Version: mqtt.V311, ClientID: id, CleanStart: isClean, KeepAlive: 1,
		})
	}
	var list struct{ Items []api.Client }
	testenv.Until(t, "both have timed out", func() bool {
		d.do("GET", "/clients", nil, &list, "include", "gone", "cause", "keep_alive")
		return len(list.Items) == 2 && !list.Items[1].LastSeen.IsZero()
	})
	for _, c := range list.Items {
		if c.Since.Sub(c.LastSeen) < time.Second || !strings.HasPrefix(c.LastAddress, "127.") {
			t.Errorf("got %+v", c)
		}
	}
}

func TestATenantListsAndForgetsOnlyItsGoneClients(t *testing.T) {
	t.Parallel()
	d := startTenants(t)
	for id, user := range map[string]string{"pump": "ann@acme", "zebra-pump": "ann@zebra"} {
		servertest.MustConnect(t, d.Addrs()[0], mqtt.Connect{
			Version: mqtt.V5, ClientID: id, Username: user, HasUsername: true,
			Password: []byte("secret"), HasPassword: true,
		}).Send(&mqtt.Disconnect{})
	}
	testenv.Until(t, "both have left", func() bool {
		return len(d.listed("include", "gone", "state", "offline")) == 2
	})
	d.asks("GET", "/clients?include=all", "", http.StatusOK, `"id":"pump"`, `"total":2`)
	d.asks("GET", "/clients/gone", "", http.StatusOK, `"offline":1`)
	d.asks("POST", "/clients/forget", `{"all":true,"tenant":"zebra"}`, http.StatusNotFound)
	d.asks("POST", "/clients/forget", `{"all":true}`, http.StatusOK, `"forgotten":1`)
	d.expectListed([]string{"zebra-pump"}, "include", "gone", "state", "offline")
	d.do("DELETE", "/tenants/zebra", nil, nil)
	testenv.Until(t, "the deleted tenant has no clients", func() bool {
		return len(d.listed("include", "all", "tenant", "zebra")) == 0
	})
}

func TestAClientThatHasMovedBetweenNodesIsListedOnce(t *testing.T) {
	t.Parallel()
	cluster := nodetest.NewCluster(t)
	var nodes []*desk
	for range 2 {
		c := nodetest.OnPort(t, "allow_anonymous true")
		cluster.Add(t, c)
		n := uniotest.Start(t, c.Parse(t), nil)
		nodes = append(nodes, &desk{t: t, Server: n.Server, operator: n.Admin})
	}
	first, second := nodes[0], nodes[1]
	nodetest.AwaitCopies(t, first.operator, len(nodes))
	for _, id := range []string{"lamp", "mqttjs_3fa8b2c1"} {
		first.comeAndGo(id)
	}
	second.comeAndGo("mqttjs_3fa8b2c1")
	second.connectClean("lamp")
	for _, d := range nodes {
		testenv.Until(t, "each is listed once", func() bool {
			var p page
			var gone api.GoneClients
			d.do("GET", "/clients", nil, &p, "include", "all")
			d.do("GET", "/clients/gone", nil, &gone)
			return p.Total == 2 && p.Facets["state"]["connected"] == 1 && gone.Offline == 1 &&
				slices.Equal(p.ids(), []string{"lamp", "mqttjs_3fa8b2c1"})
		})
	}
	first.do("POST", "/clients/forget", map[string]any{"ids": []string{"mqttjs_3fa8b2c1"}}, nil)
	second.expectListed([]string{"lamp"}, "include", "all")
}

func TestAClientIsForgottenOnlyAtItsMountPoint(t *testing.T) {
	t.Parallel()
	d := startWith(t, servertest.OnSockets(t, "plain", "a", "b"), nil, func(c *config.Config) {
		c.Listeners[1].MountPoint, c.Listeners[2].MountPoint = "a/", "b/"
	})
	for _, address := range d.Addrs()[:3] {
		servertest.MustConnect(t, address, mqtt.Connect{Version: mqtt.V5, ClientID: "dev"}).
			Send(&mqtt.Disconnect{})
	}
	testenv.Until(t, "all have left", func() bool {
		return len(d.listed("include", "gone", "state", "offline")) == 3
	})
	for _, step := range []struct{ forget, left string }{{"a/", ",b/"}, {"", "b/"}} {
		selection := map[string]any{"ids": []string{"dev"}}
		if step.forget != "" {
			selection["mount_point"] = step.forget
		}
		d.do("POST", "/clients/forget", selection, nil)
		var list struct{ Items []api.Client }
		d.do("GET", "/clients", nil, &list, "include", "gone")
		var left []string
		for _, c := range list.Items {
			left = append(left, c.MountPoint)
		}
		if got := strings.Join(left, ","); got != step.left {
			t.Errorf("after %q, the mount points are %q, want %q", step.forget, got, step.left)
		}
	}
}

func TestAnIDFindsItsSessionsAtAllMountPointsOnRequest(t *testing.T) {
	t.Parallel()
	d := startWith(t, servertest.OnSockets(t, "plain", "a", "also-a"), nil, func(c *config.Config) {
		c.Listeners[1].MountPoint, c.Listeners[2].MountPoint = "a/", "a/"
	})
	for _, address := range d.Addrs()[:2] {
		servertest.MustConnect(t, address, mqtt.Connect{Version: mqtt.V5, ClientID: "twin"})
	}
	d.expectListed([]string{"twin"}, "id", "twin")
	d.expectListed([]string{"twin", "twin"}, "id", "twin", "include", "all")
}

func TestADiskThatTakesNoClientEventsIsOneProblem(t *testing.T) {
	t.Parallel()
	d := start(t, func(c *config.Config) {
		c.Persistence, c.PersistenceLocation = true, t.TempDir()+"/"
		for _, name := range []string{"events.journal", "events.journal.clients"} {
			if err := os.MkdirAll(filepath.Join(c.StorePath(), name), 0o700); err != nil {
				t.Fatal(err)
			}
		}
	})
	d.comeAndGo("door")
	var problems struct{ Items []api.Finding }
	count := func(beginning string) (n int) {
		for _, f := range problems.Items {
			if strings.HasPrefix(f.Text, beginning) {
				n++
			}
		}
		return n
	}
	testenv.Until(t, "a write has failed", func() bool {
		d.do("GET", "/problems", nil, &problems)
		return count("client events cannot be saved") > 0
	})
	if count("client events cannot be saved") != 1 || count("some client events") != 1 {
		t.Errorf("got %+v", problems.Items)
	}
}
