package client

import (
	"slices"

	"github.com/uniomq/unio/mqtt"
)

// Session is the client's part of an MQTT session [MQTT 5.0, 4.1]. It holds the messages that were
// accepted and not acknowledged, the QoS 2 messages that were received and not released, and the
// packet identifiers in use. The zero value is a new session. Only one Client may use a session at
// a time: give it to the next Client after Close or Disconnect of the last one has returned.
type Session struct {
	// outbound holds the messages that are accepted and not acknowledged, in order. The first sent
	// messages in it were sent on this connection. The others wait until the window has room.
	outbound []*Delivery
	sent     int
	taken    idSet               // the packet identifiers of outbound
	inbound  map[uint16]struct{} // packet identifiers of received QoS 2 messages, until PUBREL
	lastID   uint16
}

// Pending returns the number of messages that are not acknowledged. Call it only while no Client
// uses the session.
func (s *Session) Pending() int { return len(s.outbound) }

// resume prepares the session for a new connection: the client must send all messages again, in the
// same order [MQTT-4.6.0-1].
func (s *Session) resume(present bool) {
	if s.inbound == nil || !present {
		s.inbound = map[uint16]struct{}{}
	}
	s.sent = 0
	for _, d := range s.outbound {
		// the alias was valid only on the earlier connection
		d.packet.Properties.Clear(mqtt.PropTopicAlias)
		if !present { // the server has lost the session, so these messages are new to it
			d.released, d.tried = false, false
		}
	}
}

// add appends an accepted message.
func (s *Session) add(d *Delivery) {
	s.outbound = append(s.outbound, d)
	s.taken.flip(d.packet.PacketID)
}

// find returns the sent message with the packet identifier, and its index in outbound. It returns
// nil if there is none.
func (s *Session) find(id uint16) (*Delivery, int) {
	for i, d := range s.outbound[:s.sent] {
		if d.packet.PacketID == id {
			return d, i
		}
	}
	return nil, 0
}

// remove removes the sent message at index i of outbound.
func (s *Session) remove(i int) {
	s.taken.flip(s.outbound[i].packet.PacketID)
	s.outbound = slices.Delete(s.outbound, i, i+1)
	s.sent--
}

// idSet is a set of packet identifiers.
type idSet [1 << 16 / 64]uint64

func (s *idSet) has(id uint16) bool { return s[id/64]>>(id%64)&1 == 1 }
func (s *idSet) flip(id uint16)     { s[id/64] ^= 1 << (id % 64) }

// Delivery is a message that the client sends to the server.
type Delivery struct {
	packet   mqtt.Publish
	tried    bool // it was sent before in this session
	released bool // PUBREC was received, so the client repeats PUBREL and not PUBLISH
	reason   mqtt.ReasonCode
	done     chan struct{}
}

// PacketID returns the packet identifier. A QoS 0 message also has one, but it is not sent.
func (d *Delivery) PacketID() uint16 { return d.packet.PacketID }

// Done returns a channel that is closed when the server has acknowledged the message. For a QoS 0
// message it is closed already. The channel stays open when the connection ends, because the
// session's next connection sends the message again.
func (d *Delivery) Done() <-chan struct{} { return d.done }

// Reason returns the server's reason code. Call it only after Done is closed.
func (d *Delivery) Reason() mqtt.ReasonCode { return d.reason }
