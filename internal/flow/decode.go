package flow

import (
	"fmt"
	"maps"
	"slices"

	"github.com/uniomq/unio/internal/flow/lang/schema"
	"github.com/uniomq/unio/internal/lib/value"
)

// sparkplugSchema is the name of the one schema that is built in.
const sparkplugSchema = "Sparkplug B"

// Schemas returns the names that Decode knows.
func (s *Flows) Schemas() []string {
	return append(slices.Sorted(maps.Keys(s.current.Load().base.Schemas)), sparkplugSchema)
}

// Decode returns a payload as JSON, within the budget of one message.
func (s *Flows) Decode(name string, payload []byte) (_ []byte, err error) {
	defer value.Contain(&err)
	var v value.Value
	budget := new(value.Budget)
	switch own := s.current.Load().base.Schemas[name]; {
	case own != nil:
		v, err = own.Decode(budget, string(payload), "")
	case name == sparkplugSchema:
		v, err = schema.DecodeSparkplug(budget, string(payload), nil)
	default:
		err = fmt.Errorf("expected one of the schemas %q", s.Schemas())
	}
	if err != nil {
		return nil, err
	}
	return budget.AppendJSON(nil, v)
}
