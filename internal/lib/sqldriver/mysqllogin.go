package sqldriver

import (
	"bytes"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
)

// While the MySQL driver connects, it must not panic at all: there is no connection to close yet,
// so one of its goroutines would stay for ever. The functions here accept only the packets that it
// can parse.

// The first byte of a payload.
const (
	okPacket       = 0x00
	moreDataPacket = 0x01
	switchPacket   = 0xfe // during the login
	eofPacket      = 0xfe // after it
	errorPacket    = 0xff

	firstLongInteger = 0xfb // smaller bytes are an integer or a length by themselves
)

// isError reports whether a payload is an error with room for its code and its SQLSTATE.
func isError(payload []byte) bool { return payload[0] == errorPacket && len(payload) >= 9 }

// hasStatus reports whether an OK or EOF packet has two small integers and the status.
func hasStatus(payload []byte) bool {
	return len(payload) >= 5 && max(payload[1], payload[2]) < firstLongInteger
}

// isLoginResponse reports whether a payload is valid between the greeting and the end of the login.
func isLoginResponse(payload []byte) bool {
	const saltSize = 20
	switch payload[0] {
	case okPacket:
		return hasStatus(payload)
	case switchPacket:
		plugin, salt, _ := bytes.Cut(payload[1:], []byte{0})
		usesSalt := string(plugin) == "mysql_native_password" ||
			bytes.Contains(plugin, []byte("sha2"))
		return !usesSalt || len(salt) >= saltSize
	case moreDataPacket:
		block, _ := pem.Decode(payload[1:])
		if block == nil {
			return true
		}
		key, _ := x509.ParsePKIXPublicKey(block.Bytes)
		_, isRSA := key.(*rsa.PublicKey)
		return isRSA
	}
	return isError(payload)
}

// isVariableResponse reports whether a payload is valid at a position of the response to the query
// for max_allowed_packet: the number of columns, the column, and then a row between EOF packets.
func isVariableResponse(position int, payload []byte) bool {
	switch {
	case payload[0] == errorPacket:
		return isError(payload)
	case position == 0:
		return string(payload) == "\x01"
	case position == 1:
		return true
	case payload[0] == eofPacket:
		return hasStatus(payload)
	}
	return payload[0] < firstLongInteger && int(payload[0]) == len(payload)-1
}
