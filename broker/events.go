package broker

import (
	"net"
	"time"

	"github.com/uniomq/unio/mqtt"
)

// Events are functions that the broker calls to report what happens. A nil function reports nothing
// and costs almost nothing. [Tee] joins the Events of several observers.
//
// The broker calls a function in the goroutine in which the event happens. This may be an event
// loop or a goroutine of the store, and the lock of a connection may be held. So a function must
// not wait for anything, such as a file, a terminal or a network.
type Events struct {
	Opened    func(remote, local net.Addr) // a connection was accepted
	Connected func(c *Client)              // CONNACK with success was sent
	// Refused is called if CONNECT was refused, or did not arrive. c.ID may be empty.
	Refused func(c *Client, cause error)
	// Disconnected is called when a connection has ended, before the broker publishes the will and
	// releases the session. cause is nil after DISCONNECT from the client, and io.EOF if the client
	// closed the connection without it.
	Disconnected func(c *Client, cause error)
	Subscribed   func(c *Client, filter string, qos byte) // qos is the one that was granted
	Unsubscribed func(c *Client, filter string)
	Received     func(c *Client, p mqtt.Packet) // p is valid only during the call
	Sent         func(c *Client, p mqtt.Packet) // p is valid only during the call
	// Dropped is called for each message that was not delivered to the client, or that the broker
	// did not accept from the client.
	Dropped func(clientID string, cause DropCause, topic string)
	// Denied is called each time the Authorizer denies something. a.Topic is valid only during the
	// call.
	Denied func(a Access)
	// Limited is called for each subscription that was refused with QuotaExceeded because of a
	// limit, or that a FeedSource has refused or ended.
	Limited func(c *Client, filter string, cause error)
	// Throttled is called if an Allowance delays or refuses messages: at most every 10 seconds for
	// each client, and for each of ActionPublish and ActionReceive.
	Throttled func(c *Client, a Action, cause error)
	// Panicked is called after a panic that has closed at most one connection, while the broker
	// continues. packet is the packet that was being handled. It is nil if there was none, or if it
	// may contain secrets.
	Panicked func(c *Client, value any, packet, stack []byte)
	// ClockSet is called after the clock of the machine has jumped, by two seconds or more. What is
	// left of expiry intervals and will delays stays as it was.
	ClockSet func(by time.Duration)
}

// Tee returns Events that report to several observers, in their order. A function that no observer
// has stays nil. A function that only one observer has costs no more than without Tee.
func Tee(observers ...Events) Events {
	var t Events
	for _, o := range observers {
		t.Opened = tee2(t.Opened, o.Opened)
		t.Connected = tee1(t.Connected, o.Connected)
		t.Refused = tee2(t.Refused, o.Refused)
		t.Disconnected = tee2(t.Disconnected, o.Disconnected)
		t.Subscribed = tee3(t.Subscribed, o.Subscribed)
		t.Unsubscribed = tee2(t.Unsubscribed, o.Unsubscribed)
		t.Received = tee2(t.Received, o.Received)
		t.Sent = tee2(t.Sent, o.Sent)
		t.Dropped = tee3(t.Dropped, o.Dropped)
		t.Denied = tee1(t.Denied, o.Denied)
		t.Limited = tee3(t.Limited, o.Limited)
		t.Throttled = tee3(t.Throttled, o.Throttled)
		t.Panicked = tee4(t.Panicked, o.Panicked)
		t.ClockSet = tee1(t.ClockSet, o.ClockSet)
	}
	return t
}

func tee1[A any](f, g func(A)) func(A) {
	switch {
	case f == nil:
		return g
	case g == nil:
		return f
	}
	return func(a A) { f(a); g(a) }
}

func tee2[A, B any](f, g func(A, B)) func(A, B) {
	switch {
	case f == nil:
		return g
	case g == nil:
		return f
	}
	return func(a A, b B) { f(a, b); g(a, b) }
}

func tee3[A, B, C any](f, g func(A, B, C)) func(A, B, C) {
	switch {
	case f == nil:
		return g
	case g == nil:
		return f
	}
	return func(a A, b B, c C) { f(a, b, c); g(a, b, c) }
}

func tee4[A, B, C, D any](f, g func(A, B, C, D)) func(A, B, C, D) {
	switch {
	case f == nil:
		return g
	case g == nil:
		return f
	}
	return func(a A, b B, c C, d D) { f(a, b, c, d); g(a, b, c, d) }
}
