package catalog

import (
	"bytes"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/state"
)

// saved is the last document that this node has encoded. As long as the text is the same, it need
// not be parsed. A saved is never changed.
type saved struct {
	text       []byte
	generation uint64
	streams    state.Table[madeStream]
	queues     state.Table[madeQueue]
}

// parse is parseMade.
func (s *saved) parse(text []byte) (*made, error) {
	if !bytes.Equal(text, s.text) {
		return parseMade(text)
	}
	return &made{Generation: s.generation, Streams: s.streams.Map(), Queues: s.queues.Map()}, nil
}

// with encodes another document.
func (s *saved) with(m *made) (next *saved, err error) {
	next = &saved{generation: m.Generation}
	next.streams, err = s.streams.With(m.Streams)
	if err != nil {
		return nil, err
	}
	next.queues, err = s.queues.With(m.Queues)
	if err != nil {
		return nil, err
	}
	rest, err := format.Streams.Marshal(made{Generation: m.Generation})
	next.text = next.streams.Fill(next.queues.Fill(rest, "queues"), "streams")
	return next, err
}
