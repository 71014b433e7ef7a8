package broker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/uniomq/unio/broker/internal/handshake"
	"github.com/uniomq/unio/broker/internal/packetsize"
	"github.com/uniomq/unio/mqtt"
)

// RefuseCause says why the broker has refused a connection, or why the connection has ended before
// its client was accepted.
type RefuseCause uint8

// The causes of refusals.
const (
	RefuseRate       RefuseCause = iota // MaxConnectionRate, for the client's address
	RefuseUnaccepted                    // MaxUnaccepted
	RefuseTimeout                       // ConnectTimeout passed
	// the handshake of a layer below MQTT failed: TLS, WebSocket, PROXY
	RefuseHandshake
	RefuseProtocol    // no CONNECT, or a malformed or forbidden one
	RefuseCredentials // authentication failed, or the client is not authorized
	RefuseBusy        // MaxConnections, MaxSessions, or the store is full
	RefuseClosed      // the client has closed the connection
	refuseCauses
)

var refuseNames = [refuseCauses]string{
	"rate", "unaccepted", "timeout", "handshake", "protocol", "credentials", "busy", "closed",
}

// String returns the cause in one word.
func (r RefuseCause) String() string {
	if r < refuseCauses {
		return refuseNames[r]
	}
	return "unknown"
}

// RefuseCauses is the number of causes. Each cause is less than it.
const RefuseCauses = int(refuseCauses)

// Errors of connections that the broker closes at once, before it reads from them.
var (
	ErrConnectionRate = errors.New("too many connections from its address within a second")
	ErrUnaccepted     = errors.New("too many connections that have not sent CONNECT")
)

// ErrMaxConnections is the error for a client that is refused because of MaxConnections.
var ErrMaxConnections = fmt.Errorf("too many clients: %w", mqtt.ServerBusy)

// handshakeError is an error of a layer below MQTT.
type handshakeError struct{ error }

func (e handshakeError) Unwrap() error { return e.error }

// lateError is the error of a connection that took longer than ConnectTimeout.
type lateError struct {
	timeout time.Duration
	cause   error // only tells which call has waited last, so Error does not show it
}

func (e lateError) Unwrap() error { return e.cause }

func (e lateError) Error() string {
	if errors.As(e.cause, &handshakeError{}) {
		return fmt.Sprintf("the handshake did not finish within %v", e.timeout)
	}
	return fmt.Sprintf("no CONNECT was accepted within %v", e.timeout)
}

// RefuseCauseOf returns the cause for the error that Events.Refused gets.
func RefuseCauseOf(err error) RefuseCause {
	var code mqtt.ReasonCode
	var ne net.Error
	switch {
	case errors.Is(err, ErrConnectionRate):
		return RefuseRate
	case errors.Is(err, ErrUnaccepted):
		return RefuseUnaccepted
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded):
		return RefuseTimeout
	case errors.As(err, &handshakeError{}):
		return RefuseHandshake
	case errors.Is(err, handshake.ErrNoConnect):
		return RefuseProtocol
	case errors.As(err, &code):
		switch code {
		case mqtt.NotAuthorized, mqtt.BadUserNameOrPassword, mqtt.BadAuthenticationMethod,
			mqtt.Banned:
			return RefuseCredentials
		case mqtt.ServerBusy, mqtt.QuotaExceeded, mqtt.ServerUnavailable,
			mqtt.ConnectionRateExceeded:
			return RefuseBusy
		}
		return RefuseProtocol
	case errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE):
		return RefuseBusy
	case errors.As(err, &ne) && ne.Timeout():
		return RefuseTimeout
	}
	return RefuseClosed
}

// admit counts a new connection for MaxUnaccepted, and checks its address. If it returns false, it
// has counted and reported the refusal, and the caller closes the connection.
func (b *Broker) admit(nc net.Conn, lo *ListenerOptions) bool {
	var err error
	limit := b.options.Load().MaxUnaccepted
	if !countUp(&b.counters.unaccepted, limit) {
		err = byOption("max_unauthenticated_connections", limit, ErrUnaccepted)
	} else {
		// The listener has checked the address already, or a layer does once it knows the address.
		if lo.Admitted || lo.Proxied {
			return true
		}
		err = b.AdmitAddress(nc.RemoteAddr())
		if err == nil {
			return true
		}
		b.counters.unaccepted.Add(-1)
	}
	b.Refuse(nc.RemoteAddr(), nc.LocalAddr(), err)
	return false
}

// AdmitAddress counts one more connection from a client's address. It returns an error that wraps
// ErrConnectionRate if there were too many within the current second, otherwise nil. A layer that
// calls it must let the handshake fail with this error. The broker then counts and reports the
// refusal.
func (b *Broker) AdmitAddress(client net.Addr) error {
	o := b.options.Load()
	if o.MaxConnectionRate > 0 && !b.arrivals.Allow(client, o.MaxConnectionRate, time.Now()) {
		return byOption("max_connection_rate", o.MaxConnectionRate, ErrConnectionRate)
	}
	return nil
}

// Refuse counts and reports a connection that has failed before ServeListener got it. If cause
// wraps ErrConnectionRate or ErrUnaccepted, or says that too many files are open, that is the
// cause. Any other error counts as a failed handshake.
func (b *Broker) Refuse(remote, local net.Addr, cause error) {
	if !errors.Is(cause, ErrConnectionRate) && !errors.Is(cause, ErrUnaccepted) &&
		!errors.Is(cause, syscall.EMFILE) {
		cause = handshakeError{cause}
	}
	b.counters.accepted.Add(1)
	b.countRefusal(&Client{RemoteAddr: remote, LocalAddr: local}, cause)
}

// countRefusal counts and reports a connection that got no session.
func (e *environment) countRefusal(c *Client, err error) {
	e.counters.refused.Add(1)
	e.counters.refusedBy[RefuseCauseOf(err)].Add(1)
	if event := e.options.Load().Events.Refused; event != nil {
		event(c, err)
	}
}

// explainSize adds to the error for a packet that is too large how large it is, and which limit it
// exceeds. p begins with the packet. limit is that for the packet, and maxPacket is MaxPacketSize.
// Other errors stay as they are.
func explainSize(err error, p []byte, limit, maxPacket uint32) error {
	if !errors.Is(err, mqtt.PacketTooLarge) {
		return err
	}
	size := packetsize.Announced(p)
	if limit == maxPacket {
		return byOption("max_packet_size", maxPacket,
			fmt.Errorf("a packet of %d bytes: %w", size, mqtt.PacketTooLarge))
	}
	return fmt.Errorf("a packet of %d bytes, with %d bytes left for CONNECT and AUTH: %w", size,
		limit, mqtt.PacketTooLarge)
}
