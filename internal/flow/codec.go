package flow

import (
	"bytes"
	"cmp"
	"sync/atomic"

	"github.com/uniomq/unio/internal/lib/state"
)

// codec is the state.Codec of the Document. It remembers what it has encoded last, so that a change
// of one flow among thousands encodes and decodes only that one.
type codec struct {
	// secrets opens the sealed connectors of what is decoded.
	secrets *secrets
	last    atomic.Pointer[encoding]
}

// An encoding is a text of the Document with its parts. It is never changed.
type encoding struct {
	text  []byte
	flows state.Table[Definition]
	rest  []byte // This is the text without the flows.
}

func (c *codec) Decode(text []byte) (*managed, error) {
	last := c.last.Load()
	if last == nil || !bytes.Equal(text, last.text) {
		return c.secrets.open(managedJSON.Decode(text))
	}
	m, err := managedJSON.Decode(last.rest)
	m.Flows = last.flows.Map()
	return c.secrets.open(m, err)
}

// Encode returns the Document in the earliest version that can hold it.
func (c *codec) Encode(m *managed) ([]byte, error) {
	last := cmp.Or(c.last.Load(), new(encoding))
	flows, err := last.flows.With(m.Flows)
	if err != nil {
		return nil, err
	}
	rest, err := m.encodeWithoutFlows()
	if err != nil {
		return nil, err
	}
	text := flows.Fill(rest, "flows")
	c.last.Store(&encoding{text: text, flows: flows, rest: rest})
	return text, nil
}
