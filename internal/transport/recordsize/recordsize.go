// Package recordsize finds out how large the TLS records to a client may be.
//
// A device with a small buffer asks for small records in its ClientHello, and hangs up at a larger
// one. crypto/tls cannot confirm such a request, but the devices do not depend on that.
package recordsize

import (
	"slices"

	"golang.org/x/crypto/cryptobyte"
)

// Max is the most plaintext that any record has, in bytes (RFC 8446, 5.1).
const Max = 16 << 10

const (
	maxFragmentLength = 1  // RFC 6066, 4
	recordSizeLimit   = 28 // RFC 8449
	leastSizeLimit    = 64
	randomLength      = 32
)

// OfHello returns how much plaintext a record may have, given the body of a ClientHello. It returns
// Max for a body that is not valid.
func OfHello(body []byte) int {
	s, size := cryptobyte.String(body), Max
	var ignored, extensions cryptobyte.String
	if !s.Skip(2+randomLength) || !s.ReadUint8LengthPrefixed(&ignored) ||
		!s.ReadUint16LengthPrefixed(&ignored) || !s.ReadUint8LengthPrefixed(&ignored) ||
		!s.ReadUint16LengthPrefixed(&extensions) {
		return Max
	}
	var kind uint16
	var data cryptobyte.String
	for extensions.ReadUint16(&kind) && extensions.ReadUint16LengthPrefixed(&data) {
		var code uint8
		var limit uint16
		switch {
		case kind == maxFragmentLength && data.ReadUint8(&code) && code >= 1 && code <= 4:
			size = min(size, 256<<code)
		case kind == recordSizeLimit && data.ReadUint16(&limit) && limit >= leastSizeLimit:
			size = min(size, int(limit)-1) // In TLS 1.3, the type of the content counts, too.
		}
	}
	return size
}

// OfRecords is OfHello for the first bytes that a client has sent. isKnown is false while the
// ClientHello is not complete.
func OfRecords(sent []byte) (size int, isKnown bool) {
	const handshake = 22
	var message []byte
	records := cryptobyte.String(sent)
	for !records.Empty() {
		if records[0] != handshake {
			return Max, true
		}
		var fragment, body cryptobyte.String
		if !records.Skip(3) || !records.ReadUint16LengthPrefixed(&fragment) {
			break
		}
		if message == nil {
			message = slices.Clip(fragment) // Usually nothing is appended.
		} else {
			message = append(message, fragment...)
		}
		if s := cryptobyte.String(message); s.Skip(1) && s.ReadUint24LengthPrefixed(&body) {
			return OfHello(body), true
		}
	}
	return Max, false
}
