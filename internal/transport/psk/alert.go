package psk

import (
	"errors"
	"fmt"
)

// alert is the description in an alert (RFC 5246, 7.2).
type alert uint8

const (
	alertCloseNotify           alert = 0
	alertUnexpectedMessage     alert = 10
	alertBadRecordMAC          alert = 20
	alertRecordOverflow        alert = 22
	alertHandshakeFailure      alert = 40
	alertIllegalParameter      alert = 47
	alertDecodeError           alert = 50
	alertDecryptError          alert = 51
	alertProtocolVersion       alert = 70
	alertInternalError         alert = 80
	alertInappropriateFallback alert = 86 // RFC 7507
	alertNoRenegotiation       alert = 100
	alertUnsupportedExtension  alert = 110
	alertUnknownIdentity       alert = 115 // RFC 4279, 6; received, but never sent
)

// The levels of an alert.
const (
	levelWarning = 1
	levelFatal   = 2
)

var alertNames = map[alert]string{
	alertCloseNotify:           "close_notify",
	alertUnexpectedMessage:     "unexpected_message",
	alertBadRecordMAC:          "bad_record_mac",
	alertRecordOverflow:        "record_overflow",
	alertHandshakeFailure:      "handshake_failure",
	alertIllegalParameter:      "illegal_parameter",
	alertDecodeError:           "decode_error",
	alertDecryptError:          "decrypt_error",
	alertProtocolVersion:       "protocol_version",
	alertInternalError:         "internal_error",
	alertInappropriateFallback: "inappropriate_fallback",
	alertNoRenegotiation:       "no_renegotiation",
	alertUnsupportedExtension:  "unsupported_extension",
	alertUnknownIdentity:       "unknown_psk_identity",
}

func (a alert) String() string {
	if name, ok := alertNames[a]; ok {
		return name
	}
	return fmt.Sprintf("number %d", uint8(a))
}

// violation is an error that the peer has made, with the alert that reports it to the peer.
type violation struct {
	alert alert
	text  string
}

func (v *violation) Error() string { return "tls-psk: " + v.text }

func violates(a alert, format string, args ...any) error {
	return &violation{a, fmt.Sprintf(format, args...)}
}

// peerAlert is a fatal alert from the peer.
type peerAlert alert

func (a peerAlert) Error() string {
	text := "tls-psk: the peer ended the connection with alert " + alert(a).String()
	switch alert(a) {
	case alertUnknownIdentity, alertDecryptError, alertBadRecordMAC:
		text += ": is the identity known there, and the key the same?"
	case alertHandshakeFailure:
		text += ": is there a cipher suite that both sides have?"
	default:
	}
	return text
}

// ErrNotTLS is wrapped by the error of a handshake in which the client did not begin with TLS. The
// error's text says which protocol it looks like.
var ErrNotTLS = errors.New("expected a TLS handshake")

// RefusedError is the error of a server's handshake with a client that did not prove that it has
// the key. The client gets the same answer whether its identity is known or not.
type RefusedError struct {
	// Identity is the identity that the client has sent, of up to [MaxIdentity] bytes. It may
	// contain any bytes.
	Identity string
	// Known says that the server has a key for the identity.
	Known bool
}

// Error returns a text for the log. It says whether the identity is known, which the client must
// not learn.
func (e *RefusedError) Error() string {
	if e.Known {
		return fmt.Sprintf("tls-psk: the client does not have the key of identity %q", e.Identity)
	}
	return fmt.Sprintf("tls-psk: no key for identity %q", e.Identity)
}
