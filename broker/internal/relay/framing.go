package relay

import (
	"github.com/uniomq/unio/broker/internal/packetsize"
	"github.com/uniomq/unio/mqtt"
)

// framing finds the boundaries of the MQTT packets in a stream of bytes, and notes CONNACK and
// DISCONNECT. The head of a packet is its fixed header.
type framing struct {
	left                 int // bytes of the packet after its head
	head                 [packetsize.MaxHeader]byte
	have                 uint8 // bytes of head
	bytesUntilReasonCode uint8 // bytes up to and with the reason code of CONNACK
	connack              bool  // with success
	ended                bool  // by DISCONNECT
}

// advance moves f over the next bytes of the stream, so each byte must be passed only once. It
// stops at a Marker between two packets, and returns the number of bytes before it, or len(p). A
// Marker is a zero byte, with which no packet begins. Brokers send it to move a connection.
func (f *framing) advance(p []byte) int {
	// A full head without a valid length is malformed. No later boundary can be found, so from then
	// on all bytes pass unexamined.
	for i := 0; i < len(p) && f.have < packetsize.MaxHeader; i++ {
		switch {
		case f.left > 0 && f.bytesUntilReasonCode > 0:
			f.left, f.bytesUntilReasonCode = f.left-1, f.bytesUntilReasonCode-1
			f.connack = f.bytesUntilReasonCode == 0 && p[i] == 0
		case f.left > 0:
			n := min(f.left, len(p)-i)
			f.left, i = f.left-n, i+n-1
		case f.have == 0 && p[i] == Marker:
			return i
		default:
			f.addHead(p[i])
		}
	}
	return len(p)
}

// addHead takes the next byte of a fixed header. Once that is complete, the packet's body follows.
func (f *framing) addHead(b byte) {
	f.head[f.have] = b
	f.have++
	if size := packetsize.Announced(f.head[:f.have]); size > 0 {
		kind := mqtt.Type(f.head[0] >> 4)
		f.ended = kind == mqtt.DISCONNECT
		if kind == mqtt.CONNACK {
			// The body of CONNACK begins with the flags and the reason code.
			f.bytesUntilReasonCode = 2
		}
		f.left, f.have = size-int(f.have), 0
	}
}

// between reports whether the last packet is complete.
func (f *framing) between() bool { return f.have == 0 && f.left == 0 }

// open reports whether a DISCONNECT may follow: the client is accepted, and the last packet is
// complete and is no DISCONNECT.
func (f *framing) open() bool { return f.connack && !f.ended && f.between() }
