package resources

import "errors"

// ErrBrokerFull is in the refusal of a message for which the broker's disk or memory has no room.
// A refusal by one full queue lacks it.
var ErrBrokerFull = errors.New("the disk or the memory of the broker is full")

// A NoRoomError refuses a message only until a limit has room again, so its sender should keep it.
type NoRoomError struct {
	Err error
	// Lasts reports whether the message would still be refused. It neither waits nor counts.
	Lasts func() bool
}

func (e *NoRoomError) Error() string { return e.Err.Error() }
func (e *NoRoomError) Unwrap() error { return e.Err }
