// Package schema reads and writes payloads in the formats that have a schema: JSON Schema, protobuf
// and Avro. It also reads CBOR and Sparkplug B. It does no I/O, so a schema cannot refer to a file
// or a URL.
//
// All work is counted in a [value.Budget], before it is done. What Decode returns, Encode turns
// into the same payload.
package schema

import (
	"errors"
	"fmt"
	"strings"

	"github.com/uniomq/unio/internal/lib/value"
)

// Schema says what a payload consists of. Several goroutines may use it.
type Schema struct{ format format }

// format is a kind of schema. message is the name of a type of protobuf; others ignore it.
type format interface {
	decode(b *value.Budget, data, message string) (value.Value, error)
	encode(b *value.Budget, v value.Value, message string) ([]byte, error)
}

// Parse reads a schema. kind is json, protobuf or avro. message is the type of protobuf for calls
// that name none; without it, that is the first one of the text.
func Parse(kind, text, message string) (s *Schema, err error) {
	s = new(Schema)
	switch kind {
	case "json":
		s.format, err = parseJSON(text)
	case "protobuf":
		s.format, err = parseProtobuf(text, message)
	case "avro":
		s.format, err = parseAvro(text)
	default:
		err = fmt.Errorf("expected the type json, protobuf or avro, not %q", kind)
	}
	return s, brief(err)
}

var errLong = errors.New("the payload is longer than 1 MiB")

// Decode returns the value of a payload, or why the payload does not fit the schema.
func (s *Schema) Decode(b *value.Budget, data, message string) (v value.Value, err error) {
	if len(data) > value.MaxDocument {
		return value.Value{}, errLong
	}
	defer func() { // the libraries panic on some payloads
		if p := recover(); value.Ended(p) {
			panic(p)
		} else if p != nil {
			v, err = value.Value{}, brief(fmt.Errorf("the payload cannot be decoded: %v", p))
		}
	}()
	b.Alloc(len(data), 1) // for its texts
	v, err = s.format.decode(b, data, message)
	return v, brief(err)
}

// Encode returns the payload for a value.
func (s *Schema) Encode(b *value.Budget, v value.Value, message string) ([]byte, error) {
	data, err := s.format.encode(b, v, message)
	return data, brief(err)
}

// brief makes one short line of a library's error, which may quote the payload.
func brief(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%.300s", strings.Join(strings.Fields(err.Error()), " "))
}
