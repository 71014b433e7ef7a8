package broker

import (
	"errors"
	"fmt"
	"strings"

	"github.com/uniomq/unio/mqtt"
)

// An OptionError is the error for something that an option does not allow. Find it with errors.As
// in the errors that Events get.
type OptionError struct {
	// Option is the name of the option in unio.conf, for example "max_packet_size". The field of
	// Limits or ListenerOptions has a similar name.
	Option string
	// Limit is the value of the option. It is empty if the broker does not know it.
	Limit string
	Err   error // says what has happened, and often wraps a mqtt.ReasonCode
}

// Error returns the text of Err with the option: "a packet of 300 bytes (max_packet_size 200):
// packet too large (0x95)".
func (e *OptionError) Error() string {
	text, code := e.Err.Error(), ""
	if c, ok := errors.AsType[mqtt.ReasonCode](e.Err); ok {
		if before, ok := strings.CutSuffix(text, c.Error()); ok {
			text, code = strings.TrimSuffix(before, ": "), ": "+c.Error()
		}
	}
	option := strings.TrimSpace(e.Option + " " + e.Limit)
	if text == "" {
		return option + code
	}
	return text + " (" + option + ")" + code
}

// Unwrap returns e.Err.
func (e *OptionError) Unwrap() error { return e.Err }

// byOption wraps err with the name and the value of the option in unio.conf that causes it.
func byOption(option string, limit any, err error) error {
	return &OptionError{option, fmt.Sprint(limit), err}
}
