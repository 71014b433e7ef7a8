package resources

import "errors"

// ErrBrokerFull is in the refusal of a message for which the broker's disk or memory has no room.
// A refusal by one full queue lacks it.
var ErrBrokerFull = errors.New("the disk or the memory of the broker is full")
