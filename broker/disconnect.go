package broker

import (
	"errors"
	"fmt"

	"github.com/uniomq/unio/mqtt"
)

// Errors that end a connection because the client sent DISCONNECT.
var (
	errDisconnect         = errors.New("client disconnected")
	errDisconnectWithWill = errors.New("client disconnected with will message")
)

var errLateExpiry = fmt.Errorf(
	"DISCONNECT with a session expiry, which CONNECT had set to 0: %w", mqtt.ProtocolError)

// handleDisconnect handles a DISCONNECT. It always returns an error, which ends the connection. The
// client may change its Session Expiry Interval here.
func (c *conn) handleDisconnect(frame []byte) error {
	var p mqtt.Disconnect
	if err := p.Decode(c.version, frame); err != nil {
		return err
	}
	if c.b.options.Load().watched {
		reported := p // only this copy is allocated
		c.reportReceived(&reported)
	}
	if !fromClient(p.Reason) {
		// [MQTT-3.14.2-1]
		return fmt.Errorf("DISCONNECT with the reason code 0x%02X: %w", byte(p.Reason),
			mqtt.ProtocolError)
	}
	if p.Properties.Has(mqtt.PropSessionExpiry) {
		if c.expiry == 0 && p.Properties.SessionExpiry != 0 {
			// [MQTT-3.14.2.2.2] CONNECT said that the session ends with the connection; this cannot
			// change now
			return errLateExpiry
		}
		c.Lock() // for Traced.Connect
		c.expiry = min(p.Properties.SessionExpiry, c.b.options.Load().maxSessionExpiry())
		c.expiry = c.sub.limits.Load().lower(CapSessionExpiry, c.expiry)
		c.Unlock()
	}
	if p.Reason != mqtt.NormalDisconnection {
		return errDisconnectWithWill // [MQTT-3.14.4-3] only 0x00 discards the will
	}
	return errDisconnect
}

// fromClient reports whether a client may send the reason code in DISCONNECT.
func fromClient(r mqtt.ReasonCode) bool {
	switch r {
	case mqtt.NormalDisconnection, mqtt.DisconnectWithWill, mqtt.UnspecifiedError,
		mqtt.MalformedPacket, mqtt.ProtocolError, mqtt.ImplementationSpecificError,
		mqtt.TopicNameInvalid, mqtt.ReceiveMaximumExceeded, mqtt.TopicAliasInvalid,
		mqtt.PacketTooLarge, mqtt.MessageRateTooHigh, mqtt.QuotaExceeded, mqtt.AdministrativeAction,
		mqtt.PayloadFormatInvalid:
		return true
	default:
		return false
	}
}
