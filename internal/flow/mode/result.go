package mode

import (
	"encoding/binary"
	"fmt"
	"net/netip"

	"github.com/uniomq/unio/store"
)

// Shape says which fields a Result has. An action's templates are written for one shape.
type Shape uint8

// The shapes. They are stored, so they must keep their values.
const (
	// Unprocessed is a whole message that was queued for a mode which the flow no longer has.
	Unprocessed Shape = iota
	// Selected is a result of the statement, which has passed changes or throttle.
	Selected
	WindowSummary
	SilenceReport
)

// A Result is what the actions of a flow get from its mode. It waits in their queues.
type Result struct {
	Shape Shape
	// IsTimed says that the clock has caused it, so that many others may come at the same time.
	IsTimed bool
	Key     string
	// Time is that of the message, the end of the window, or when the state has changed.
	Time int64
	// Value is Packed for Selected, and JSON for summaries and reports.
	Value []byte
	// Origin is the message that a result is made of: see AppendOrigin. It is empty for summaries
	// and reports.
	Origin []byte
}

// Encode returns the Result as the payload of a message.
func (r *Result) Encode() []byte {
	data := make([]byte, 0, 16+len(r.Key)+len(r.Value)+len(r.Origin))
	data = append(data, byte(Version), byte(r.Shape), byte(flagIf(r.IsTimed, 1)))
	data = appendBytes(appendBytes(appendTime(data, r.Time), r.Key), r.Value)
	return append(data, r.Origin...)
}

// ParseResult is the reverse of Encode. The Result points into data.
func ParseResult(data []byte) (r Result, _ error) {
	s := scanner{rest: data}
	if err := Version.Reads(int(min(s.uvarint(), 1<<30))); err != nil {
		return r, fmt.Errorf("a queued result: %w", err)
	}
	r = Result{
		Shape: Shape(s.uvarint()), IsTimed: s.uvarint() != 0, Time: s.time(),
		Key: string(s.bytes()), Value: s.bytes(),
	}
	if s.damaged {
		return Result{}, fmt.Errorf("a queued result: %w", errDamaged)
	}
	r.Origin = s.rest
	return r, nil
}

// The flags of an origin.
const (
	flagRetain = 1 << iota
	flagWhole
)

// AppendOrigin appends what actions need to know of a message. Its payload, its properties and the
// attributes of its publisher are left out unless isWhole is true.
func AppendOrigin(dst []byte, m *store.Message, isWhole bool) []byte {
	flags := flagIf(m.Retain, flagRetain) | flagIf(isWhole, flagWhole)
	dst = append(dst, byte(flags), m.QoS)
	dst = binary.AppendUvarint(dst, uint64(m.Hops))
	dst = appendBytes(appendBytes(appendBytes(dst, m.Topic), m.ClientID), m.Username)
	var address []byte
	if m.Address != nil {
		var buffer [16]byte
		address, _ = m.Address.WithZone("").AppendBinary(buffer[:0]) // It never fails.
	}
	dst = appendBytes(dst, address)
	if !isWhole {
		return dst
	}
	dst = appendTime(appendBytes(dst, m.Listener), m.Expires)
	return appendBytes(appendBytes(dst, m.Properties), m.Payload)
}

// Message returns the message that templates see with a Result, and whether it has its payload. For
// a summary or a report, the payload is its JSON.
func (r *Result) Message() (m *store.Message, isWhole bool) {
	if r.Shape == WindowSummary || r.Shape == SilenceReport {
		return &store.Message{Payload: r.Value, QoS: 1, Accepted: r.Time}, true
	}
	s := scanner{rest: r.Origin}
	flags := s.uvarint()
	m = &store.Message{
		Retain: flags&flagRetain != 0, QoS: byte(s.uvarint()), Hops: uint8(s.uvarint()),
		Topic: string(s.bytes()), ClientID: string(s.bytes()), Username: string(s.bytes()),
		Accepted: r.Time,
	}
	if address, ok := netip.AddrFromSlice(s.bytes()); ok {
		m.Address = &address
	}
	if flags&flagWhole == 0 {
		return m, false
	}
	m.Listener, m.Expires = string(s.bytes()), s.time()
	m.Properties, m.Payload = s.bytes(), s.bytes()
	return m, true
}
