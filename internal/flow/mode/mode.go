// Package mode has the logic of flows with state: changes, throttle, window and silence.
//
// A [Table] keeps the state of all keys of one flow. It gets the results of the flow's statement
// with their times, and yields the [Result] values that the flow's actions get. [Table.Save] and
// [Load] turn it into a few large values for a store, and back.
//
// The package does no I/O, starts no goroutine and reads no clock. All times are milliseconds since
// 1970.
package mode

import (
	"errors"
	"time"
)

// The limits of modes.
const (
	MinPeriod = time.Second
	MaxPeriod = 31 * 24 * time.Hour
	// MaxKeyBytes and MaxStateBytes limit one key, and what is remembered for it.
	MaxKeyBytes   = 1 << 10
	MaxStateBytes = 4 << 10
	// Grace is how long a window stays open after its end, for messages that are still on their
	// way.
	Grace = 2 * time.Second
)

// The errors about messages that a Table does not accept.
var (
	ErrKeySize   = errors.New("the key is longer than 1 KiB: choose a shorter expression for key")
	ErrStateSize = errors.New("the state of the key would take more than 4 KiB: select fewer or " +
		"shorter fields")
	ErrTooManyKeys = errors.New("the flow has max_keys keys already: raise max_keys, or delete " +
		"keys that are not in use")
	ErrTooManyBytes = errors.New("the keys of the flow take all the memory that a tenant gets " +
		"for them: select fewer fields, or delete keys that are not in use")
)

// Settings describe the mode of a flow. Only Changes and Throttle may be combined.
type Settings struct {
	Changes  bool
	Deadband float64
	Throttle time.Duration
	Window   time.Duration
	Silence  time.Duration
	// Forget is how long a key stays after it has fallen silent.
	Forget  time.Duration
	MaxKeys int
}

// Name returns the name of the mode, as in a flow file.
func (s Settings) Name() string {
	switch {
	case s.Window > 0:
		return "window"
	case s.Silence > 0:
		return "silence"
	case s.Changes && s.Throttle > 0:
		return "changes+throttle"
	case s.Throttle > 0:
		return "throttle"
	default:
		return "changes"
	}
}

// Shape returns what the results of the mode look like.
func (s Settings) Shape() Shape {
	switch {
	case s.Window > 0:
		return WindowSummary
	case s.Silence > 0:
		return SilenceReport
	default:
		return Selected
	}
}

// Delay returns how long after a message its last result may follow.
func (s Settings) Delay() time.Duration { return max(s.Throttle, s.Window+Grace, s.Silence) }

// An Input is one result of the flow's statement. A Table copies what it keeps of it.
type Input struct {
	Key   []byte
	Value Packed
	// Origin is the result of [AppendOrigin] for the message. Only changes and throttle use it.
	Origin []byte
	// BareNumber is the payload if that is only a number, such as 21.5. A statement selects it as a
	// string, but a string that equals it counts as a number.
	BareNumber []byte
	// Paths are the selected fields that are below another one in Value, such as payload.temp.
	Paths [][]string
}
