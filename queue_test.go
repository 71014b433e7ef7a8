package unio_test

import (
	"context"
	"fmt"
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

// TestAQueueGoesOnBehindMessagesThatGetNoAcknowledgement fills the store's read window with
// messages that are dropped, so no PUBACK makes the broker ask for more.
func TestAQueueGoesOnBehindMessagesThatGetNoAcknowledgement(t *testing.T) {
	t.Parallel()
	c := nodetest.OnPort(t, "allow_anonymous true")
	c.DataDir = c.Dir
	address := uniotest.Start(t, c.Parse(t), nil).Addrs()[0]
	stored := mqtt.Connect{Version: mqtt.V5, ClientID: "away"}
	stored.Properties.SetSessionExpiry(3600)
	away := servertest.MustConnect(t, address, stored)
	away.Subscribe("t", 1)
	away.Send(&mqtt.Disconnect{})
	if packet, err := away.TryReceive(); err == nil {
		t.Fatalf("got %v", packet)
	}
	publisher := servertest.MustConnect(t, address, mqtt.Connect{Version: mqtt.V5, ClientID: "p"})
	for range 4 {
		publisher.Publish("t", strings.Repeat("x", 200<<10), 1)
	}
	publisher.Publish("t", "small", 1)

	stored.Properties.SetMaximumPacketSize(1000)
	if m := servertest.MustConnect(t, address, stored).Message(); string(m.Payload) != "small" {
		t.Errorf("got %v", m)
	}
}

func TestWithTheDefaultsAllWillsOfAStopArriveAlsoThroughAFlow(t *testing.T) {
	t.Parallel()
	const devices = 1200
	flows := testenv.WriteFile(t, filepath.Join(t.TempDir(), "flows"),
		`flow.f = {sql = "SELECT * FROM 'state/in'", action = [{topic = "state/out", qos = 1}]}`)
	c := nodetest.OnSocket(t, "allow_anonymous true", "flow_file "+flows)
	c.DataDir = c.Dir
	node := uniotest.Start(t, c.Parse(t), nil)
	watcher := mqtt.Connect{Version: mqtt.V311, ClientID: "watcher"}
	servertest.MustConnect(t, node.Addrs()[0], watcher).Subscribe("state/+", 1)
	for n := range devices {
		servertest.MustConnect(t, node.Addrs()[0], mqtt.Connect{
			Version: mqtt.V311, ClientID: strconv.Itoa(n), CleanStart: true,
			Will: &mqtt.Will{Topic: "state/in", Payload: fmt.Appendf(nil, `{"n":%d}`, n), QoS: 1},
		})
	}
	// No client reads the answer, so the stop does not wait for that.
	ended, end := context.WithCancel(t.Context())
	end()
	if err := node.Shutdown(ended); err != nil {
		t.Fatal(err)
	}

	back := servertest.MustConnect(t, uniotest.Start(t, c.Parse(t), nil).Addrs()[0], watcher)
	for got := map[string]bool{}; len(got) < 2*devices; {
		m := back.Message()
		back.Acknowledge(m)
		got[string(m.Topic)+string(m.Payload)] = true
	}
}
