package flow

import (
	"fmt"
	"strings"

	"github.com/BurntSushi/toml"
)

// Export returns what operators have made as a flow_file, by its name. Comments say what it lacks.
func (s *Flows) Export() (map[string]string, error) {
	m := s.current.Load().managed
	if m.isEmpty() {
		return nil, nil
	}
	var text strings.Builder
	connectors, flows := Keys{}, Keys{}
	if m.itemsOf(allTenants) > 0 {
		text.WriteString("# The flows and connectors of tenants are left out: a file cannot have them.\n")
	}
	for _, name := range m.connectorsOf("") {
		if m.Connectors[name] == nil {
			fmt.Fprintf(&text, "# Add the connector %s: flow_key_file lacks its key.\n", name)
			continue
		}
		form := formOf(m.Connectors[name])
		if connectors[name] = form.Keys; len(form.Withheld) > 0 {
			fmt.Fprintf(&text, "# Add to the connector %s, secrets as KEY_file or KEY_env: %s\n",
				name, strings.Join(form.Withheld, ", "))
		}
	}
	for _, name := range namesOf("", m.Flows) {
		rule := m.TopicRules[name]
		if rule.Rule.Disabled {
			fmt.Fprintf(&text, "# The topic rule %s is left out, because it is disabled.\n", name)
			continue
		}
		flows[name] = m.Flows[name].table()
		for id, keys := range rule.Connectors {
			connectors[id] = keys
		}
	}
	if len(flows) > 0 {
		text.WriteString("# Flows of a file have no user: they may use all topics.\n")
	}
	e := toml.NewEncoder(&text)
	e.Indent = ""
	err := e.Encode(struct {
		Connectors  Keys                            `toml:"connector,omitempty"`
		Schemas     map[string]SchemaDefinition     `toml:"schema,omitempty"`
		Validations map[string]ValidationDefinition `toml:"validation,omitempty"`
		Flows       Keys                            `toml:"flow,omitempty"`
	}{withIntegers(connectors).(Keys), m.Schemas, m.Validations, withIntegers(flows).(Keys)})
	return map[string]string{"flows.toml": text.String()}, err
}
