package broker

import (
	"os"
	"time"

	"github.com/uniomq/unio/broker/internal/wheel"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/mqtt"
)

var _ wheel.Owner = (*conn)(nil)

// TimeLeft implements wheel.Owner. [MQTT-3.1.2-22] (5.0; 3.1.1: -24) If a client sends no packet
// for one and a half times the keep alive, the broker closes the connection, as if the network had
// failed.
func (c *conn) TimeLeft(now time.Time) time.Duration {
	if c.isInHook.Load() {
		return max(c.keepAlive, time.Second)
	}
	return c.keepAlive - now.Sub(c.seenAt())
}

// markSeen notes the instant at which the client was last heard of.
func (c *conn) markSeen(now time.Time) { c.lastSeen.Store(clock.Steady(now).UnixNano()) }

// seenAt returns the instant that markSeen has noted.
func (c *conn) seenAt() time.Time { return clock.FromSteady(c.lastSeen.Load()) }

// beginWait stops the keep alive until endWait. While the reader waits for a hook, it cannot hear
// the client.
// It also ends the reader's turn, because nobody may wait during a turn of CPU time.
func (c *conn) beginWait() {
	c.isInHook.Store(true)
	c.Meter.EndReaderTurn()
}

func (c *conn) endWait() {
	c.markSeen(time.Now()) // first, because TimeLeft reads the two in the other order
	c.isInHook.Store(false)
}

// TimedOut implements wheel.Owner. Before CONNECT is accepted, the cause is the connect timeout,
// otherwise the keep alive.
func (c *conn) TimedOut() {
	switch {
	case c.accepted():
		c.Close(mqtt.KeepAliveTimeout)
	default:
		c.Close(os.ErrDeadlineExceeded)
	}
}

// silenceLimit returns for how long the other side may be silent with a keep alive in seconds.
func silenceLimit(keepAlive uint16) time.Duration {
	return time.Duration(keepAlive) * time.Second * 3 / 2
}
