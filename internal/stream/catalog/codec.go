package catalog

import (
	"bytes"
	"cmp"
	"sync/atomic"

	"github.com/uniomq/unio/internal/lib/state"
)

// codec is the state.Codec of the document. It remembers what it has encoded last, so that a change
// of one definition among thousands encodes and decodes only that one.
type codec struct {
	last atomic.Pointer[encoding]
}

// An encoding is a text of the document with its parts. It is never changed.
type encoding struct {
	text       []byte
	generation uint64
	streams    state.Table[managedStream]
	queues     state.Table[managedQueue]
}

func (c *codec) Decode(text []byte) (*managed, error) {
	last := c.last.Load()
	if last == nil || !bytes.Equal(text, last.text) {
		return managedJSON.Decode(text)
	}
	return &managed{
		Generation: last.generation, Streams: last.streams.Map(),
		Queues: last.queues.Map(),
	}, nil
}

func (c *codec) Encode(m *managed) ([]byte, error) {
	last := cmp.Or(c.last.Load(), new(encoding))
	streams, err := last.streams.With(m.Streams)
	if err != nil {
		return nil, err
	}
	queues, err := last.queues.With(m.Queues)
	if err != nil {
		return nil, err
	}
	rest, err := managedJSON.Encode(&managed{Generation: m.Generation})
	if err != nil {
		return nil, err
	}
	text := streams.Fill(queues.Fill(rest, "queues"), "streams")
	c.last.Store(&encoding{text: text, generation: m.Generation, streams: streams, queues: queues})
	return text, nil
}
