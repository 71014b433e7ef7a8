// Package packetsize tells how much memory a packet needs, before it has arrived or is decoded.
package packetsize

import (
	"bytes"
	"encoding/binary"

	"github.com/uniomq/unio/mqtt"
)

// MaxHeader is the largest size of the type and the length of a packet, in bytes.
const MaxHeader = 5

// qosBits are the bits with the QoS in the first byte of a PUBLISH.
const qosBits = 3 << 1

// Announced returns the size of the packet with which p begins, or 0 if p is too short.
func Announced(p []byte) int {
	if len(p) < 2 {
		return 0
	}
	rest, n := binary.Uvarint(p[1:min(len(p), MaxHeader)]) // the remaining length has this format
	if n <= 0 {
		return 0
	}
	return 1 + n + int(rest)
}

// A decoded user property or filter needs up to ten times as many bytes as in its packet. So a
// packet of very many small parts is charged before it is decoded.

const (
	// fewParts is the size in bytes up to which a packet is not looked at.
	fewParts = 16 << 10
	// PartCost is at least how many bytes the broker needs for one part.
	PartCost = 128
)

// Decoded returns at least about how many bytes the lists of a packet need when it is handled.
// Each short text has a zero byte in its length, so their number bounds that of the parts.
func Decoded(v mqtt.Version, frame []byte) int64 {
	if len(frame) <= fewParts {
		return 0
	}
	if mqtt.Type(frame[0]>>4) == mqtt.PUBLISH {
		frame = publishProperties(v, frame)
	}
	return PartCost * int64(bytes.Count(frame, []byte{0}))
}

// publishProperties returns the encoded properties of a whole PUBLISH, or nil if it is malformed.
func publishProperties(v mqtt.Version, frame []byte) []byte {
	_, lengthSize := binary.Uvarint(frame[1:])
	rest := frame[1+max(lengthSize, 0):]
	if v < mqtt.V5 || len(rest) < 2 {
		return nil
	}
	start := 2 + int(binary.BigEndian.Uint16(rest))
	if frame[0]&qosBits != 0 {
		start += 2 // the packet id
	}
	rest = rest[min(start, len(rest)):]
	size, n := binary.Uvarint(rest)
	if n <= 0 || size > uint64(len(rest)-n) {
		return nil
	}
	return rest[n : n+int(size)]
}
