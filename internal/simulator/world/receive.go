package world

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/mqtt"
)

func (c *client) handlePublish(p *mqtt.Publish) {
	conn, now := c.conn, c.world.now()
	d := conn.describe(p)
	if d.Topic == plan.AskTopic {
		c.handleDirect(d, p.PacketID)
		return
	}
	if c.Bookmarks {
		c.bookmark = userProperty(&p.Properties, "offset")
	}
	if p.QoS < 2 || !slices.Contains(c.received, p.PacketID) {
		conn.Deliveries, c.lastDelivery = append(conn.Deliveries, d), *d
		if p.QoS == 2 {
			c.received = append(c.received, p.PacketID)
		}
	}
	if p.QoS > 0 {
		conn.unacked++
	}
	if c.ReceiveMaximum > 0 && conn.unacked > c.ReceiveMaximum {
		c.complain("Receive Maximum exceeded", fmt.Sprint(conn.unacked, " messages are in flight"))
	}
	switch {
	case c.Glances:
		d.Acked = now
		c.goOffline(history.Disconnected)
	case c.Crashes && strings.Contains(d.Payload, poison):
		c.reconnect(history.Crashed)
	case p.QoS == 0:
		d.Acked = now
	case c.AckDelay == 0:
		conn.acknowledge(d, p.PacketID)
	default:
		conn.busyUntil = max(conn.busyUntil, now) + time.Duration(c.AckDelay)
		packetID := p.PacketID
		c.after(conn.busyUntil-now, func() { conn.acknowledge(d, packetID) })
	}
}

func (conn *connection) acknowledge(d *history.Delivery, packetID uint16) {
	if conn != conn.client.conn {
		return
	}
	if conn.client.Rejects && d.QoS == 1 && strings.Contains(d.Payload, poison) {
		conn.unacked--
		conn.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: packetID, Reason: mqtt.UnspecifiedError})
		return
	}
	d.Acked = conn.client.world.now()
	if d.QoS == 2 {
		conn.send(&mqtt.Ack{Kind: mqtt.PUBREC, PacketID: packetID})
		return
	}
	conn.unacked--
	conn.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: packetID})
}

// describe returns the record of a PUBLISH that has just arrived.
func (conn *connection) describe(p *mqtt.Publish) *history.Delivery {
	d := newDelivery(conn.aliases.topicOf(p), p.Payload, conn.client.world.now())
	d.Connection, d.QoS, d.Retain, d.Dup = conn.Connection, p.QoS, p.Retain, p.Dup
	d.Label, d.SubscriptionIDs = labelOf(&p.Properties), p.Properties.SubscriptionIDs
	if p.Properties.Has(mqtt.PropMessageExpiry) {
		d.Lifetime = time.Duration(p.Properties.MessageExpiry) * time.Second
	}
	return d
}
