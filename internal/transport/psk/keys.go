package psk

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"github.com/uniomq/unio/config/mistake"
	"github.com/uniomq/unio/internal/lib/files"
)

// Keys are the identities and keys of a psk_file. They never change, and any number of goroutines
// may use them.
type Keys struct {
	keys map[string][]byte
}

// LoadKeys reads a file in the format of Mosquitto's psk_file. Each line is IDENTITY:KEY, with the
// key in hexadecimal. Empty lines and lines that begin with # are ignored. The error is a
// [mistake.Errors] with all mistakes in the file. It contains identities, but never keys.
func LoadKeys(path string) (*Keys, error) {
	text, err := files.Read(path, files.MaxUsers)
	if err != nil {
		return nil, mistake.Errors{{File: path, Msg: "the psk_file cannot be read: " + err.Error()}}
	}
	return ParseKeys(path, text)
}

// ParseKeys reads the text of a psk_file. The error is as for LoadKeys.
func ParseKeys(path string, text []byte) (*Keys, error) {
	k := &Keys{keys: map[string][]byte{}}
	first := map[string]int{} // identity to the number of its line
	var mistakes mistake.Errors
	n := 0
	for line := range strings.Lines(strings.TrimPrefix(string(text), "\ufeff")) {
		if n++; mistakes.Full(path, n) {
			break
		}
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		identity, digits, found := strings.Cut(line, ":")
		identity = strings.TrimSpace(identity)
		key, err := ParseKey(strings.TrimSpace(digits))
		switch {
		case !found: // the message does not show the line, because it may be a key
			err = errors.New("expected IDENTITY:KEY")
		case !validIdentity(identity):
			err = fmt.Errorf(
				"expected an identity of 1 to %d bytes, UTF-8 without NUL, before the colon",
				MaxIdentity)
		case err != nil:
			err = fmt.Errorf("identity %q: %w", identity, err)
		case first[identity] > 0:
			err = fmt.Errorf("identity %q is in line %d already", identity, first[identity])
		}
		if err != nil {
			mistakes = append(mistakes, &mistake.Error{File: path, Line: n, Msg: err.Error()})
			continue
		}
		k.keys[identity], first[identity] = key, n
	}
	if len(mistakes) > 0 {
		return nil, mistakes
	}
	return k, nil
}

// Lookup returns the key of an identity. It can be the Lookup of a [ServerConfig]. The caller must
// not change the key.
func (k *Keys) Lookup(identity string) (key []byte, ok bool) {
	key, ok = k.keys[identity]
	return key, ok
}

// Len returns the number of identities.
func (k *Keys) Len() int { return len(k.keys) }

// ParseKey reads a key in hexadecimal, without 0x. The error does not contain the key.
func ParseKey(digits string) ([]byte, error) {
	key, err := hex.DecodeString(digits)
	switch {
	case errors.Is(err, hex.ErrLength):
		return nil, errors.New("expected a key with an even number of hexadecimal digits")
	case err != nil:
		return nil, errors.New("expected a key of hexadecimal digits alone, without 0x")
	case len(key) == 0 || len(key) > MaxKey:
		return nil, fmt.Errorf("expected a key of 1 to %d bytes", MaxKey)
	}
	return key, nil
}
