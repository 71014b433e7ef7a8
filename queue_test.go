package unio_test

import (
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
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
