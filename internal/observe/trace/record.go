package trace

import (
	"encoding/binary"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
)

// An Event is the kind of a Record.
type Event byte

// The kinds of records.
const (
	EventPacket       Event = iota + 1
	EventDenied             // the client may not do something
	EventDropped            // a message was not delivered to the client, or not accepted from it
	EventDisconnected       // the connection has ended
	EventRefused            // the connection has ended before the client was accepted
	EventRouted             // where a message of the client has gone; only with Request.Topic
)

var eventNames = [...]string{
	"", "packet", "denied", "dropped", "disconnected", "refused", "routed",
}

// String returns the name of the event in JSON. The timeline has the same names.
func (e Event) String() string { return eventNames[e] }

// Record is a packet or another event. It is valid as long as the caller wants, and must not be
// changed.
type Record struct {
	Number uint64 // 1, 2, and so on, in each trace
	Time   time.Time
	Event  Event
	Party  *Party

	// For EventPacket. A payload may be shorter than it was, see Request.Payload.
	Packet mqtt.Packet
	Sent   bool // by this broker
	Size   int  // bytes of the packet
	// Known says that the connection is older than the trace. The packet is a CONNECT with which it
	// could have begun.
	Known bool

	// For the other events.
	Action broker.Action // of EventDenied
	Topic  string        // of EventDenied, EventDropped and EventRouted
	Reason string        // may be empty

	frame []byte // the packet, see appendMasked
	// lacksSubscribers is set for an EventRouted whose message no client has subscribed to.
	lacksSubscribers bool
}

// PayloadSize returns the size in bytes that the payload had, of a PUBLISH or of the will in a
// CONNECT.
func (r *Record) PayloadSize() int {
	cut := r.Size - len(r.frame)
	switch p := r.Packet.(type) {
	case *mqtt.Publish:
		return len(p.Payload) + cut
	case *mqtt.Connect:
		if p.Will != nil {
			return len(p.Will.Payload) + cut
		}
	}
	return 0
}

// decode reads a record.
func decode(data []byte, parties []*Party, hidePayload bool) *Record {
	h, rest := decodeHeader(data)
	r := &Record{
		Time: time.Unix(0, h.at), Event: h.event, Party: parties[h.party],
		Sent: h.flags&flagSent != 0, Known: h.flags&flagKnown != 0, Size: int(h.size),
	}
	if r.Event != EventPacket {
		n := binary.LittleEndian.Uint16(rest[1:])
		r.Topic, r.Reason = string(rest[3:3+n]), string(rest[3+n:])
		if r.Event == EventDenied {
			r.Action = broker.Action(rest[0])
		}
		r.lacksSubscribers = r.Event == EventRouted && rest[0] == codeNoSubscribers
		return r
	}
	if r.frame = rest; hidePayload {
		r.frame = withoutPayload(rest, r.Party.Version)
	}
	// the packet was valid before, and with an error it would be there as far as it could be read
	r.Packet, _ = mqtt.Decode(r.Party.Version, complete(r.frame))
	return r
}
