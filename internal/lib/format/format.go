// Package format gives the JSON that Unio stores a version: the field "version" of its outermost
// object. JSON without the field has version 1. docs/formats.md lists all formats.
//
// A field that earlier releases may ignore needs no new version. Any other change does.
package format

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
)

// ErrNewer means that a newer release has written something. The reader must leave it as it is.
var ErrNewer = errors.New("a newer version of Unio has written it")

// Version is the newest version of one format.
type Version int

// Check returns an error that wraps ErrNewer if data is an object with a later version.
func (v Version) Check(data []byte) error {
	var head struct {
		Version float64 `json:"version"`
	}
	if json.Unmarshal(data, &head) != nil {
		return nil //nolint:nilerr // no object with a version, so it has the first one
	}
	return v.Reads(int(min(head.Version, 1<<30)))
}

// Reads returns an error that wraps ErrNewer if found is a later version.
func (v Version) Reads(found int) error {
	if found <= int(v) {
		return nil
	}
	return fmt.Errorf("%w: it has format version %d, and this one reads up to %d; install the "+
		"newer version again, or restore a backup from before the upgrade", ErrNewer, found, v)
}

// Unmarshal checks the version of data, and decodes it. An error says what to do. The caller adds
// where the data is from.
func (v Version) Unmarshal(data []byte, to any) error {
	data = bytes.TrimPrefix(data, []byte("\ufeff")) // an editor may have added a byte order mark
	if err := v.Check(data); err != nil {
		return err
	}
	if err := json.Unmarshal(data, to); err != nil {
		at := ""
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			at = fmt.Sprintf(" at byte %d", syntax.Offset)
		}
		return fmt.Errorf("expected JSON of format version %d, but it is damaged or cut short%s: %w; "+
			"restore it from a backup", v, at, err)
	}
	return nil
}

// Marshal encodes a struct that has at least one field, and adds the version.
func (v Version) Marshal(object any) ([]byte, error) {
	data, err := json.Marshal(object)
	if err != nil {
		return nil, err
	}
	return v.Add(data), nil
}

// Add returns a copy of a JSON object that has at least one field, with the version.
func (v Version) Add(object []byte) []byte {
	return append(fmt.Appendf(nil, `{"version":%d,`, v), object[1:]...)
}
