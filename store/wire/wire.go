// Package wire turns what a store keeps into bytes and back: messages, wills, subscriptions, and
// the commands of transactions. Stores on a disk have these bytes in their values, and the stores
// of a cluster send them to each other. So what was once written must be readable for ever.
//
// Numbers are varints, and times are nanoseconds since 1970.
package wire

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"time"

	"github.com/uniomq/unio/store"
)

// ErrMalformed is the error for bytes that are not as they were written. Checksums normally find
// damage first. ErrMalformed is for damage that they cannot see.
var ErrMalformed = errors.New("malformed value")

// Decoder reads the fields of a value. After the first mistake everything it returns is zero.
type Decoder struct {
	P   []byte // what is not read yet
	Bad bool   // there was a mistake
}

// Err returns ErrMalformed if there was a mistake.
func (d *Decoder) Err() error {
	if d.Bad {
		return ErrMalformed
	}
	return nil
}

func (d *Decoder) fail() { d.Bad, d.P = true, nil }

// Byte reads one byte.
func (d *Decoder) Byte() byte {
	if len(d.P) == 0 {
		d.Bad = true
		return 0
	}
	b := d.P[0]
	d.P = d.P[1:]
	return b
}

// Uint reads a number.
func (d *Decoder) Uint() uint64 {
	v, n := binary.Uvarint(d.P)
	if n <= 0 {
		d.fail()
		return 0
	}
	d.P = d.P[n:]
	return v
}

// Fixed reads a number of 8 bytes, the first of which is the highest.
func (d *Decoder) Fixed() uint64 {
	if p := d.Bytes(8); p != nil {
		return binary.BigEndian.Uint64(p)
	}
	return 0
}

// Bytes returns the next n bytes. It does not copy them.
func (d *Decoder) Bytes(n uint64) []byte {
	if n > uint64(len(d.P)) {
		d.fail()
		return nil
	}
	b := d.P[:n]
	d.P = d.P[n:]
	return b
}

// Text reads a length and as many bytes.
func (d *Decoder) Text() string { return string(d.Bytes(d.Uint())) }

// AppendText appends the length of s, and s.
func AppendText[S ~string | ~[]byte](b []byte, s S) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// Time reads a time.
func (d *Decoder) Time() time.Time {
	if v := d.Uint(); v != 0 {
		return time.Unix(0, int64(v))
	}
	return time.Time{}
}

// AppendTime appends a time, which is 0 for the zero time.
func AppendTime(b []byte, t time.Time) []byte {
	if t.IsZero() {
		return append(b, 0)
	}
	return binary.AppendUvarint(b, uint64(t.UnixNano()))
}

// Flags of a message. The QoS is in bits 0-1.
const (
	FlagRetain = 1 << 2
	// the time when the broker accepted the message is known, in seconds; older versions have
	// written this, and no version writes it now
	flagAcceptedSeconds = 1 << 3
	flagAccepted        = 1 << 4 // the same in milliseconds
	flagHops            = 1 << 5 // the message has come through other brokers or flows
	flagAddress         = 1 << 6 // the IP address of the publisher is known
	// The last bit is kept for the extension, and never names a field: more flags follow as a
	// varint, and their fields after the address. The first version that writes it needs a new
	// format of the store and a new level (ADR 68). Until then it is damage.
	flagExtended = 1 << 7
)

// AppendMessage appends the flags, the expiry time, when the message was accepted, its hops, the
// address of its publisher, the lengths of its strings, the strings, and the payload. The payload
// is always the end of the value.
func AppendMessage(b []byte, m *store.Message) []byte {
	flags := m.QoS
	if m.Retain {
		flags |= FlagRetain
	}
	if m.Accepted != 0 {
		flags |= flagAccepted
	}
	if m.Hops != 0 {
		flags |= flagHops
	}
	if m.Address != nil {
		flags |= flagAddress
	}
	b = AppendTime(append(b, flags), m.ExpiresAt())
	if m.Accepted != 0 {
		b = binary.AppendUvarint(b, uint64(m.Accepted))
	}
	if m.Hops != 0 {
		b = append(b, m.Hops)
	}
	if m.Address != nil {
		b = AppendText(b, m.Address.AsSlice())
	}
	for _, n := range [...]int{
		len(m.Topic), len(m.ClientID), len(m.Username), len(m.Listener), len(m.Properties),
	} {
		b = binary.AppendUvarint(b, uint64(n))
	}
	b = append(append(append(append(b, m.Topic...), m.ClientID...), m.Username...), m.Listener...)
	return append(append(b, m.Properties...), m.Payload...)
}

// Message reads a message, which goes on to the end of the value.
func (d *Decoder) Message() *store.Message {
	flags := d.Byte()
	m := &store.Message{QoS: flags & 3, Retain: flags&FlagRetain != 0}
	if at := d.Time(); !at.IsZero() {
		m.Expires = at.UnixMilli()
	}
	switch {
	case flags&flagAccepted != 0:
		m.Accepted = int64(d.Uint())
	case flags&flagAcceptedSeconds != 0:
		m.Accepted = int64(d.Uint()) * 1000
	}
	if flags&flagHops != 0 {
		m.Hops = d.Byte()
	}
	if flags&flagAddress != 0 {
		address, ok := netip.AddrFromSlice(d.Bytes(d.Uint()))
		m.Address, d.Bad = &address, d.Bad || !ok
	}
	topic, client, user, listener, properties := d.Uint(), d.Uint(), d.Uint(), d.Uint(), d.Uint()
	names := string(d.Bytes(topic + client + user + listener)) // one allocation for all strings
	if properties > uint64(len(d.P)) || flags&flagExtended != 0 {
		d.Bad = true
	}
	if d.Bad || topic+client+user+listener != uint64(len(names)) {
		d.Bad = true
		return m
	}
	m.Topic, names = names[:topic], names[topic:]
	m.ClientID, names = names[:client], names[client:]
	m.Username, m.Listener = names[:user], names[user:]
	body := append([]byte(nil), d.P...)
	m.Properties, m.Payload = body[:properties:properties], body[properties:]
	d.P = nil
	return m
}

// DecodeMessage decodes a message.
func DecodeMessage(p []byte) (*store.Message, error) {
	d := Decoder{P: p}
	m := d.Message()
	return m, d.Err()
}

// AppendSized appends a message after its length, so that more can follow.
func AppendSized(b []byte, m *store.Message) []byte {
	at := len(b)
	b = AppendMessage(append(b, 0, 0, 0, 0), m)
	binary.BigEndian.PutUint32(b[at:], uint32(len(b)-at-4))
	return b
}

// Sized reads what AppendSized has written.
func (d *Decoder) Sized() *store.Message {
	size := d.Bytes(4)
	if d.Bad {
		return &store.Message{}
	}
	in := Decoder{P: d.Bytes(uint64(binary.BigEndian.Uint32(size)))}
	m := in.Message()
	d.Bad = d.Bad || in.Bad
	return m
}

// AppendWill appends a will. Its message is the end of the value.
func AppendWill(b []byte, w *store.Will) []byte {
	b = AppendTime(binary.AppendUvarint(b, uint64(w.Delay)), w.At)
	return AppendMessage(binary.AppendUvarint(b, uint64(w.Expiry)), w.Message)
}

// Will reads a will. Whether it has an expiry is not in its bytes.
func (d *Decoder) Will(hasExpiry bool) *store.Will {
	w := &store.Will{
		Delay: uint32(d.Uint()), At: d.Time(), Expiry: uint32(d.Uint()), HasExpiry: hasExpiry,
	}
	w.Message = d.Message()
	return w
}

// AppendSubscription appends a subscription without its filter.
func AppendSubscription(b []byte, s store.Subscription) []byte {
	return binary.AppendUvarint(append(b, s.Options), uint64(s.ID))
}

// Subscription reads what AppendSubscription has written.
func (d *Decoder) Subscription(filter string) store.Subscription {
	return store.Subscription{Filter: filter, Options: d.Byte(), ID: uint32(d.Uint())}
}
