package broker

import (
	"fmt"

	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/mqtt"
)

// handle handles one packet of a connected client. frame is the whole packet. An error ends the
// connection, and a v5 client gets the error's reason code in DISCONNECT.
// [MQTT-4.9.0-3]
func (*server) handle(c *conn, frame []byte, bt *batch) error {
	switch kind := mqtt.Type(frame[0] >> 4); kind {
	case mqtt.PUBLISH:
		return c.handlePublish(frame, bt)
	case mqtt.PUBACK, mqtt.PUBREC, mqtt.PUBCOMP:
		return c.handleAck(frame, bt)
	case mqtt.PUBREL:
		return c.handlePubrel(frame, bt)
	case mqtt.SUBSCRIBE:
		return c.handleSubscribe(frame, bt)
	case mqtt.UNSUBSCRIBE:
		return c.handleUnsubscribe(frame, bt)
	case mqtt.PINGREQ:
		return c.handlePing(frame, bt)
	case mqtt.DISCONNECT:
		return c.handleDisconnect(frame)
	case mqtt.AUTH:
		var a mqtt.Auth
		if err := a.Decode(c.version, frame); err != nil {
			return err
		}
		c.reportReceived(&a)
		return c.reauthenticate(&a)
	default: // [MQTT-3.1.0-2] a second CONNECT, and what only servers send
		return fmt.Errorf("%v from a client that is connected: %w", kind, mqtt.ProtocolError)
	}
}

func (c *conn) handlePing(frame []byte, bt *batch) error {
	var p mqtt.Pingreq
	if err := p.Decode(c.version, frame); err != nil {
		return err
	}
	c.reportReceived(&p)
	if c.mustRepeat() {
		return errSendAgain
	}
	if len(bt.acks) > 0 {
		// PINGRESP follows the answers of this batch; if there are none, it need not wait for the
		// store
		bt.acks = append(bt.acks, ack{kind: mqtt.PINGRESP})
		return nil
	}
	c.Lock()
	defer c.Unlock()
	if c.phase < session.Closing {
		bt.packet(c, &mqtt.Pingresp{}) // [MQTT-3.12.4-1]
	}
	return nil
}
