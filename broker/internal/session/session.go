// Package session holds the protocol state of one connected client: packet identifiers, topic
// aliases, and the messages in flight in each direction. It does no I/O, starts no goroutine and
// reads no clock.
//
// A Session exists as long as its connection. State that must last longer is in the store. When the
// client connects again, the broker makes a new Session from it.
//
// For each PUBLISH from a client the caller must first route the message, then commit, and then
// send the acknowledgement. So Accept only checks the message, and remembers nothing about it. The
// caller calls Receive later.
//
// The two halves are locked in different ways. Only the goroutine that reads the connection uses
// Inbound. All goroutines that deliver messages to the client use Outbound, and hold the
// connection's mutex.
package session

import (
	"sync/atomic"

	"github.com/uniomq/unio/internal/lib/limits/metering"
)

// Config holds the limits for a Session. They follow from CONNECT and from the broker's options.
type Config struct {
	// number of QoS 1 and 2 messages from the client that may be unacknowledged
	ReceiveMaximum int
	Received       Received // QoS 2 messages that were received before the session was resumed
	AliasMaximum   uint16   // number of topic aliases that the client may use
	Window         int      // number of QoS 1 and 2 messages to the client that may be in flight
	// WidestWindow is the number to which the window grows while the client acknowledges quickly.
	WidestWindow int
	// payload bytes in flight to the client; when they are reached, no other message is sent; 0: no
	// limit
	WindowBytes      int64
	SendAliasMaximum uint16 // number of topic aliases that the broker may use
	// Meter is charged for the messages that wait or are kept, until StopCharging. It may be nil.
	Meter *metering.Meter
}

// Session is the state of one connected client.
type Session struct {
	Inbound
	Outbound
	tally atomic.Pointer[Tally]
}

// Tally returns what the session counts, or nil if it has counted nothing.
func (s *Session) Tally() *Tally { return s.tally.Load() }

// Count returns what the session counts. It makes the Tally if there is none.
func (s *Session) Count() *Tally {
	t := s.tally.Load()
	if t == nil {
		t = new(Tally)
		if !s.tally.CompareAndSwap(nil, t) {
			t = s.tally.Load()
		}
	}
	return t
}

// Resume makes the session go on counting where an earlier connection has ended. t may be nil.
func (s *Session) Resume(t *Tally) { s.tally.Store(t) }

// New returns the state of a client that is about to get CONNACK.
func New(c Config) *Session {
	s := &Session{
		Inbound: Inbound{limit: int32(c.ReceiveMaximum), aliasMaximum: c.AliasMaximum},
		Outbound: Outbound{
			window: int32(c.Window), windowBytes: c.WindowBytes, aliasMaximum: c.SendAliasMaximum,
		},
	}
	if c.Meter != nil {
		s.use().meter = c.Meter
	}
	if c.WidestWindow > c.Window {
		s.use().wide = &wideWindow{most: c.WidestWindow}
	}
	if len(c.Received) > 0 {
		s.learn().received = c.Received
	}
	return s
}
