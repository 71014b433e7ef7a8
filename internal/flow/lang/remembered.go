package lang

import "github.com/uniomq/unio/internal/lib/value"

// EmitValue calls emit with a result that was computed earlier, as Run would have for the message.
// hasPayload says that m still has its payload, so a statement that selects the payload as it is
// can pass on its bytes.
func (s *Statement) EmitValue(
	m *Message, result value.Value, hasPayload bool, emit func(Output) error,
) (err error) {
	defer value.Contain(&err)
	m.begin(s)
	return emit(Output{m: m, profile: s.profile, value: result, whole: s.whole && hasPayload})
}

// EmitPayload calls emit with the payload of a message as the result, for templates of this
// statement.
func (s *Statement) EmitPayload(m *Message, emit func(Output) error) (err error) {
	defer value.Contain(&err)
	m.begin(s)
	return emit(Output{m: m, profile: s.profile, value: m.root(), whole: true})
}
