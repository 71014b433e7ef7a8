package flow

import (
	"encoding/json"
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/flowfile"
)

// attributesOf returns the attributes of a client's login. One with several values is a list.
func attributesOf(c *broker.Client) Keys {
	all := make(Keys, len(c.Attributes))
	for name, values := range c.Attributes {
		if all[name] = values; len(values) == 1 {
			all[name] = values[0]
		}
	}
	return all
}

func attributesJSON(c *broker.Client) string {
	text, _ := json.Marshal(attributesOf(c)) // texts cannot fail
	return string(text)
}

// needsAttributes reports whether the flow reads client_attrs of messages.
func (f *running) needsAttributes() bool {
	orders := func(a *flowfile.Action) bool {
		return a.OrderBy != nil && a.OrderBy.NeedsClientAttrs()
	}
	return f.problem == nil &&
		(f.Statement.NeedsClientAttrs() || f.Mode.NeedsClientAttrs() ||
			slices.ContainsFunc(f.Actions, orders))
}
