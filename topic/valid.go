package topic

import (
	"bytes"
	"errors"
	"strings"
	"unicode/utf8"
)

// MaxBytes is the length of the longest name or filter that the wire format can carry
// [MQTT-4.7.3-3].
const MaxBytes = 65535

// The errors of ValidName and ValidFilter. ErrUTF8 means that the packet is malformed
// (reason code 0x81). The others mean that the topic name (0x90) or the topic filter
// (0x8F) is invalid.
var (
	ErrEmpty    = errors.New("topic: empty")
	ErrTooLong  = errors.New("topic: longer than 65535 bytes")
	ErrUTF8     = errors.New("topic: not UTF-8, or contains a surrogate or NUL")
	ErrWildcard = errors.New("topic: misplaced wildcard")
	ErrShare    = errors.New("topic: malformed shared subscription")
)

// ValidName checks whether a client may publish to name. It returns nil if name is valid.
// Statement numbers are those of MQTT 5.0; the rules of 3.1.1 are the same.
func ValidName[S string | []byte](name S) error {
	if err := validText(name); err != nil {
		return err
	}
	for i := range len(name) {
		// [MQTT-4.7.0-1] [MQTT-3.3.2-2] A topic name must not contain wildcards.
		if c := name[i]; c == '+' || c == '#' {
			return ErrWildcard
		}
	}
	return nil
}

// ValidFilter checks whether a client may subscribe to filter, which may be a shared
// subscription. It returns nil if filter is valid. ErrShare means that filter is a malformed
// shared subscription, but would be valid in 3.1.1, which has no shared subscriptions.
// [MQTT-4.7.1-3]
func ValidFilter(filter string) error {
	if err := validText(filter); err != nil {
		return err
	}
	for i := wildcardIndex(filter); 0 <= i && i < len(filter); i++ {
		c := filter[i]
		if c != '+' && c != '#' {
			continue
		}
		last := i+1 == len(filter)
		switch {
		case i > 0 && filter[i-1] != '/': // [MQTT-4.7.1-1] [MQTT-4.7.1-2] Both fill a whole level.
			return ErrWildcard
		case c == '#' && !last: // [MQTT-4.7.1-1] '#' is the last character.
			return ErrWildcard
		case c == '+' && !last && filter[i+1] != '/': // [MQTT-4.7.1-2]
			return ErrWildcard
		}
	}
	if strings.HasPrefix(filter, sharePrefix) {
		// [MQTT-4.8.2-1] The share name has at least one character. [MQTT-4.8.2-2] It
		// has no wildcard, and a slash and a topic filter follow it.
		if group, _, ok := SplitShare(filter); !ok || strings.ContainsAny(group, "+#") {
			return ErrShare
		}
	}
	return nil
}

// validText checks the rules that names and filters have in common.
func validText[S string | []byte](s S) error {
	if len(s) == 0 { // [MQTT-4.7.3-1] At least one character.
		return ErrEmpty
	}
	if len(s) > MaxBytes { // [MQTT-4.7.3-3]
		return ErrTooLong
	}
	// [MQTT-4.7.3-2] [MQTT-1.5.4-2] No NUL.
	// [MQTT-1.5.4-1] Well-formed UTF-8; package utf8 counts surrogates as malformed.
	valid := false
	switch s := any(s).(type) {
	case string:
		valid = strings.IndexByte(s, 0) < 0 && utf8.ValidString(s)
	case []byte:
		valid = bytes.IndexByte(s, 0) < 0 && utf8.Valid(s)
	}
	if !valid {
		return ErrUTF8
	}
	return nil
}

// wildcardIndex returns the position of the first '+' or '#', or -1. Two calls of strings.IndexByte
// are much faster than one of strings.IndexAny.
func wildcardIndex(filter string) int {
	plus, hash := strings.IndexByte(filter, '+'), strings.IndexByte(filter, '#')
	if plus < 0 || 0 <= hash && hash < plus {
		return hash
	}
	return plus
}
