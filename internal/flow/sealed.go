package flow

import (
	"fmt"
	"maps"
	"net/url"
	"slices"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/keyring"
)

// sealed is a connector as the Document has it from version 2 on. Only what the API tells is plain.
type sealed struct {
	Type string `json:"type"`
	Host string `json:"host,omitempty"`
	// Keys is the JSON of all keys in AES-256-GCM, after its nonce. The name of the connector is
	// the additional data.
	Keys []byte `json:"keys"`
}

// plainVersion is that of a Document in which nothing is sealed.
const plainVersion format.Version = 1

// statelessVersion is that of a Document without topic rules, in which no flow has a mode.
const statelessVersion format.Version = 2

// lockedError says that no key opens a connector.
func lockedError(name string) error {
	if ownerOf(name) != "" {
		return fmt.Errorf("the connector %s needs its secret again: save it again", shortName(name))
	}
	return fmt.Errorf("the connector %s needs its secret again: flow_key_file lacks the key that "+
		"it was encrypted with. Put that file back, or save the connector again", name)
}

// describe returns what operators may know of a connector.
func describe(keys Keys) (s sealed) {
	s.Type = textOf(keys, "type")
	if u, err := url.Parse(textOf(keys, "url")); err == nil {
		s.Host = u.Host
	}
	return s
}

// plain returns the names of the connectors that are not sealed.
func (m *managed) plain() []string { return without(m.Connectors, m.Sealed) }

// locked returns the names of the connectors that no key has opened.
func (m *managed) locked() []string { return without(m.Sealed, m.Connectors) }

func without[A, B any](all map[string]A, others map[string]B) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool {
		_, there := others[name]
		return there
	})
}

// seal encrypts the plain connectors. Without a key it does nothing.
func (m *managed) seal(key string) (err error) {
	if key == "" {
		return nil
	}
	for _, name := range m.plain() {
		s := describe(m.Connectors[name])
		if s.Keys, err = keyring.Seal(key, name, m.Connectors[name]); err != nil {
			return err
		}
		m.Sealed[name] = s
	}
	return nil
}

// opened returns a copy with the connectors that one of some keys decrypts.
func (m *managed) opened(keys []string) *managed {
	next := *m
	next.Connectors = maps.Clone(m.Connectors)
	for _, name := range m.locked() {
		if all := (Keys{}); keyring.Open(keys, name, m.Sealed[name].Keys, &all) {
			next.Connectors[name] = all
		}
	}
	return &next
}

// encode returns the Document, in the earliest version that can hold it.
func (m *managed) encode() ([]byte, error) { return new(codec).Encode(m) }

// encodeWithoutFlows is encode with null in place of the flows.
func (m *managed) encodeWithoutFlows() ([]byte, error) {
	needsLatest := len(m.TopicRules) > 0
	for _, d := range m.Flows {
		needsLatest = needsLatest || d.HasMode()
	}
	stored := *m
	stored.Flows = nil
	if !needsLatest && len(m.Sealed)+len(m.Schemas)+len(m.Validations)+m.itemsOf(allTenants) == 0 {
		return plainVersion.Marshal(stored)
	}
	stored.Connectors = make(map[string]Keys)
	for _, name := range m.plain() {
		stored.Connectors[name] = m.Connectors[name]
	}
	if !needsLatest {
		return statelessVersion.Marshal(stored)
	}
	return managedVersion.Marshal(stored)
}

// Locked returns the names of the connectors in a Document that none of the keys decrypts.
func Locked(document []byte, keys []string) ([]string, error) {
	m, err := managedJSON.Decode(document)
	if err != nil {
		return nil, err
	}
	return m.opened(keys).locked(), nil
}
