package broker

import (
	"bytes"
	"encoding/binary"

	"github.com/uniomq/unio/mqtt"
)

// A decoded user property or filter needs up to ten times as many bytes as in its packet. So a
// packet of very many small parts is charged before it is decoded.

const (
	// fewParts is the size in bytes up to which a packet is not looked at.
	fewParts = 16 << 10
	// partCost is at least how many bytes the broker needs for one part.
	partCost = 128
)

// decodedCost returns at least about how many bytes the lists of a packet need when it is handled.
// Each short text has a zero byte in its length, so their number bounds that of the parts.
func decodedCost(v mqtt.Version, frame []byte) int64 {
	if len(frame) <= fewParts {
		return 0
	}
	if mqtt.Type(frame[0]>>4) == mqtt.PUBLISH {
		frame = publishProperties(v, frame)
	}
	return partCost * int64(bytes.Count(frame, []byte{0}))
}

// publishProperties returns the encoded properties of a whole PUBLISH, or nil if it is malformed.
func publishProperties(v mqtt.Version, frame []byte) []byte {
	_, lengthSize := binary.Uvarint(frame[1:])
	rest := frame[1+max(lengthSize, 0):]
	if v < mqtt.V5 || len(rest) < 2 {
		return nil
	}
	start := 2 + int(binary.BigEndian.Uint16(rest))
	if frame[0]&publishQoS != 0 {
		start += 2 // the packet id
	}
	rest = rest[min(start, len(rest)):]
	size, n := binary.Uvarint(rest)
	if n <= 0 || size > uint64(len(rest)-n) {
		return nil
	}
	return rest[n : n+int(size)]
}
