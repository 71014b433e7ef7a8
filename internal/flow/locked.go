package flow

import (
	"context"
	"maps"
	"slices"

	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/sink"
)

// standIn takes the place of a connector that no key has opened, and of its actions. Each attempt
// fails, so the flow runs as it does while a target is away.
type standIn struct{ err error }

func (s standIn) Action(sink.Table) sink.Action                        { return s }
func (standIn) Close()                                                 {}
func (s standIn) Make(*lang.Message, lang.Output) (sink.Record, error) { return s, nil }
func (standIn) Most() int                                              { return 1 }
func (s standIn) Send(context.Context, []sink.Record) error            { return s.err }

// withStandIn returns a copy that has a stand-in for a connector.
func (s *source) withStandIn(connector string) *source {
	f := *s.File
	f.Connectors = make(map[string]sink.Connector)
	maps.Copy(f.Connectors, s.Connectors)
	f.Connectors[shortName(connector)] = standIn{lockedError(connector)}
	next := *s
	next.File = &f
	return &next
}

// forStandIn returns a copy whose actions have no keys that only a connector can read. Their
// messages at QoS 0 wait on the disk, because the flow begins anew when the key is back.
func (d Definition) forStandIn(connector string) Definition {
	bare := func(a Keys) Keys {
		if a["connector"] != connector {
			return a
		}
		a = maps.Clone(a)
		maps.DeleteFunc(a, func(key string, _ any) bool { return !flowfile.AllActionsHave(key) })
		a["store_qos0"] = true
		return a
	}
	d.Actions, d.ErrorAction = slices.Clone(d.Actions), bare(d.ErrorAction)
	for i, a := range d.Actions {
		d.Actions[i] = bare(a)
	}
	return d
}

// checkKeys returns an error if a flow uses a connector that no key has opened.
func (m *managed) checkKeys(flow string) error {
	for _, id := range m.locked() {
		if m.uses(flow, id) {
			return lockedError(id)
		}
	}
	return nil
}
