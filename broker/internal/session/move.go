package session

import (
	"encoding/binary"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// Export appends what the store does not have of a Session: the messages in flight to the client,
// and the client's topic aliases. None is in flight here afterwards. The caller has both halves.
func (s *Session) Export(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(s.InFlight()))
	u := s.use()
	for _, f := range u.flights[u.head:] {
		// In flights, the state Queued marks a gap: that message is acknowledged already.
		if f.state != store.Queued {
			b = binary.AppendUvarint(binary.AppendUvarint(b, f.ordinal), uint64(f.id))
			b = append(binary.AppendUvarint(append(b, f.qos), uint64(f.size)), byte(f.state))
		}
	}
	s.used = nil
	b = binary.AppendUvarint(b, uint64(s.Inbound.aliasMaximum))
	for _, topic := range s.learn().aliases {
		b = wire.AppendText(b, topic)
	}
	s.learned = nil
	return b
}

// Import gives a new Session what Export has written.
func (s *Session) Import(p []byte) error {
	d := wire.Decoder{P: p}
	for n := d.Uint(); n > 0 && !d.Bad; n-- {
		sent := store.Delivery{Ordinal: d.Uint(), PacketID: uint16(d.Uint()), QoS: d.Byte()}
		s.Sent(&sent, int(d.Uint()), store.State(d.Byte()))
	}
	s.Inbound.aliasMaximum = uint16(d.Uint())
	// Export writes no topic aliases if the client has used none.
	if len(d.P) > 0 {
		aliases := make([][]byte, s.Inbound.aliasMaximum)
		for i := range aliases {
			aliases[i] = append(aliases[i], d.Text()...) // stays nil if it was never set
			s.learn().aliasBytes += len(aliases[i])
		}
		s.learn().aliases = aliases
	}
	return d.Err()
}
