//go:build e2e

package metrics_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// patience limits each wait for an event. Normally it takes much less time.
const patience = 30 * time.Second

// ours are the topics that Mosquitto 2.0 does not have: 2.1 brought the first three, the
// others are in 2.0's manual alone.
var ours = []string{
	"$SYS/broker/connections/socket/count", "$SYS/broker/packet/out/count",
	"$SYS/broker/packet/out/bytes", "$SYS/broker/heap/current size",
	"$SYS/broker/heap/maximum size",
}

// startMosquitto starts Debian's mosquitto and returns its address.
func startMosquitto(t *testing.T) string {
	t.Helper()
	addr := fmt.Sprintf("127.0.0.1:%d", testenv.FreePort(t))
	p := testenv.Mosquitto(t, testenv.Program(t, "mosquitto", "mosquitto"),
		"listener "+strings.TrimPrefix(addr, "127.0.0.1:")+" 127.0.0.1", "allow_anonymous true",
		"sys_interval 1")
	t.Cleanup(func() { t.Log(p.Text()) })
	return addr
}

// startUnio starts a broker with its tree on a loopback port.
func startUnio(t *testing.T) string {
	t.Helper()
	l := testenv.Listen(t)
	serve(t, l, time.Second)
	return l.Addr().String()
}

func dial(t *testing.T, addr string, p mqtt.Connect) *client {
	t.Helper()
	nc := servertest.Dial(t, servertest.Addr(addr), mqtt.V5).Conn
	if err := nc.SetDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	return connect(t, nc, p)
}

// follow reads a tree until it has the wanted values, and at least so many topics.
func follow(t *testing.T, c *client, least int, want map[string]string) map[string]message {
	t.Helper()
	c.subscribe(2, "$SYS/#")
	seen := map[string]message{}
	deadline := time.After(patience)
	for {
		select {
		case m, ok := <-c.messages:
			if !ok {
				t.Fatal("the broker closed the connection")
			}
			seen[m.topic] = m
		case <-deadline:
			for name, value := range want {
				if got := seen["$SYS/broker/"+name].value; got != value {
					t.Errorf("%s is %q, want %q", name, got, value)
				}
			}
			t.FailNow()
		}
		if len(seen) >= least && holds(seen, want) {
			return seen
		}
	}
}

func holds(seen map[string]message, want map[string]string) bool {
	for name, value := range want {
		if seen["$SYS/broker/"+name].value != value {
			return false
		}
	}
	return true
}

// The test does the same with both brokers and compares their trees: the topics, the format of the
// values, QoS, RETAIN, and the values that depend neither on time nor on the traffic of the tree
// itself.
func TestTreeIsTheSameAsInMosquitto(t *testing.T) {
	t.Parallel()
	trees := map[string]map[string]message{}
	t.Run("mosquitto", func(t *testing.T) {
		trees["mosquitto"] = liveThrough(t, startMosquitto(t), 0)
	})
	t.Run("unio", func(t *testing.T) {
		trees["unio"] = liveThrough(t, startUnio(t), len(topics()))
	})
	if t.Failed() {
		return
	}
	var extra []string
	for topic := range trees["unio"] {
		if _, ok := trees["mosquitto"][topic]; !ok {
			extra = append(extra, topic)
		}
	}
	slices.Sort(extra)
	for _, topic := range extra {
		if !slices.Contains(ours, topic) &&
			!slices.Contains(own(), strings.TrimPrefix(topic, "$SYS/broker/")) {
			t.Errorf("%s is not in Mosquitto's tree", topic)
		}
	}
	for topic, m := range trees["mosquitto"] {
		o, ok := trees["unio"][topic]
		if !ok {
			t.Errorf("%s is missing", topic)
			continue
		}
		for name, value := range map[string]string{"mosquitto": m.value, "unio": o.value} {
			if want := format(topic); !want.MatchString(value) {
				t.Errorf("%s: %s says %q, which does not match %s", name, topic, value, want)
			}
		}
		if m.retain != o.retain || m.qos != o.qos {
			t.Errorf("%s: %+v, Mosquitto %+v", topic, o, m)
		}
	}
}

// liveThrough connects clients to a broker and exchanges messages. It returns the tree, which must
// have at least so many topics.
func liveThrough(t *testing.T, addr string, topics int) map[string]message {
	away := mqtt.Connect{ClientID: "away"}
	away.Properties.SetSessionExpiry(3600)
	first, c := dial(t, addr, away), dial(t, addr, mqtt.Connect{CleanStart: true})
	first.subscribe(0, "nothing/+", "$SYS/broker/clients/maximum")
	for m := range first.messages { // the broker has accepted both clients
		if m.value == "2" {
			break
		}
	}
	_ = first.nc.Close()
	c.send(&mqtt.Subscribe{PacketID: 2, Subscriptions: []mqtt.Subscription{
		{Filter: "$share/g/b"}, {Filter: "$share/h/b"},
	}})
	for range 3 {
		c.publish("nobody", "hello", 0)
	}
	return follow(t, c, topics, map[string]string{
		"clients/total": "2", "clients/connected": "1", "clients/active": "1",
		"clients/disconnected": "1", "clients/inactive": "1", "clients/maximum": "2",
		"clients/expired": "0", "publish/messages/received": "3", "publish/bytes/received": "15",
		"publish/messages/dropped": "0", "subscriptions/count": "3",
		"shared_subscriptions/count": "2", "load/publish/dropped/1min": "0.00",
		"load/publish/received/15min": "0.20",
	})
}
