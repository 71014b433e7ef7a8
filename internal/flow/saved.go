package flow

import (
	"bytes"

	"github.com/uniomq/unio/internal/lib/state"
)

// saved is the last Document that this node has encoded. As long as the text is the same, its flows
// need not be parsed. A saved is never changed.
type saved struct {
	text  []byte
	flows state.Table[Definition]
	rest  []byte // This is the text without the flows.
}

// parse is parseMade.
func (s *saved) parse(text []byte) (*made, error) {
	if !bytes.Equal(text, s.text) {
		return parseMade(text)
	}
	m, err := parseMade(s.rest)
	m.Flows = s.flows.Map()
	return m, err
}

// with encodes another Document.
func (s *saved) with(m *made) (*saved, error) {
	flows, err := s.flows.With(m.Flows)
	if err != nil {
		return nil, err
	}
	rest, err := m.encodeWithoutFlows()
	if err != nil {
		return nil, err
	}
	return &saved{text: flows.Fill(rest, "flows"), flows: flows, rest: rest}, nil
}
