package trace

import "github.com/uniomq/unio/mqtt"

// Recorded returns a packet as a reader gets it.
func Recorded(p mqtt.Packet, v mqtt.Version, keep int) *Record {
	frame, size := appendMasked(nil, p, v, keep)
	h := header{event: EventPacket, size: uint32(size)}
	data := append(h.encode(new([headerSize]byte)), frame...)
	return decode(data, []*Party{{Version: v}}, false)
}
