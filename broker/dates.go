package broker

import (
	"math"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
)

// Dates converts the dates of stored messages to the clock as it is set at one moment. All dates
// are milliseconds since 1970.
type Dates struct {
	Now   int64 // This is the date of that moment.
	jumps *clock.History
}

// Dates returns a converter for the present. It is a cheaper [Broker.AcceptedAt] for many messages.
func (l *Log) Dates() Dates { return l.consumer.mailbox.b.dates() }

func (e *environment) dates() Dates {
	_, now := e.calendar.Now()
	return Dates{now, e.calendar.History()}
}

// Of returns what the present clock would have shown at a store.Message.Accepted. 0 stays 0.
func (d Dates) Of(accepted int64) int64 { return d.OfBetween(accepted, 0, math.MaxInt) }

// Jumps returns the numbers of the clock's last jump, and of the last one that went back. They
// ascend through all runs of a single broker, and are 0 if there was none.
func (d Dates) Jumps() (last, lastBack int) { return d.jumps.Numbers() }

// OfBetween is Of for a date that the clock may have shown twice. The caller knows that the next
// jump in the message's own run, if there was any, has a number above after, up to upTo.
func (d Dates) OfBetween(accepted int64, after, upTo int) int64 {
	if accepted == 0 {
		return 0
	}
	return d.jumps.CorrectBetween(accepted, d.Now, after, upTo)
}

// AgeOf is [Broker.AgeOf] for many messages.
func (d Dates) AgeOf(accepted int64) time.Duration {
	if accepted == 0 {
		return 0
	}
	return time.Duration(d.jumps.Age(accepted, d.Now)) * time.Millisecond
}
