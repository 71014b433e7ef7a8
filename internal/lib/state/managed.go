package state

import (
	"errors"

	"github.com/uniomq/unio/internal/lib/format"
)

// Flows, bridges, streams and users are defined in files, or managed through the API. The managed
// definitions of a feature are the content of one Document.

// The errors of a change of managed definitions.
var (
	ErrUnknown = errors.New("there is nothing with this name")
	ErrInFile  = errors.New("flow_file has this name: change it there")
)

// A Codec converts between the text of a Document and its content.
type Codec[T any] interface {
	// Decode returns content that the caller may change. The text may be empty.
	Decode(text []byte) (*T, error)
	Encode(content *T) ([]byte, error)
}

// Edit changes the content of a Document, and puts it in force. It calls change once more if
// another node was faster.
func Edit[T any](d *Document, codec Codec[T], change func(content *T) error) error {
	return d.Change(func(text []byte) ([]byte, error) {
		content, err := codec.Decode(text)
		if err != nil {
			return nil, err
		}
		if err := change(content); err != nil {
			return nil, err
		}
		return codec.Encode(content)
	})
}

// JSON is the Codec for JSON with a version.
type JSON[T any] struct {
	Version format.Version
	// Empty returns the content of an empty Document. If it is nil, that is the zero value.
	Empty func() *T
}

// Decode implements Codec. It also returns content together with an error.
func (c JSON[T]) Decode(text []byte) (*T, error) {
	content := new(T)
	if c.Empty != nil {
		content = c.Empty()
	}
	if len(text) == 0 {
		return content, nil
	}
	return content, c.Version.Unmarshal(text, content)
}

// Encode implements Codec.
func (c JSON[T]) Encode(content *T) ([]byte, error) { return c.Version.Marshal(content) }

// Remove deletes a managed definition. inFile says whether flow_file has one with this name.
func Remove[T any](managed map[string]T, name string, inFile bool) error {
	if _, exists := managed[name]; exists {
		delete(managed, name)
		return nil
	}
	if inFile {
		return ErrInFile
	}
	return ErrUnknown
}
