package flow

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"

	"github.com/uniomq/unio/internal/lib/format"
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

// lockedError says that no key opens a connector.
func lockedError(name string) error {
	return fmt.Errorf("the connector %s needs its secret again: flow_key_file lacks the key that "+
		"it was encrypted with. Put that file back, or save the connector again", name)
}

func cipherOf(key string) (cipher.AEAD, error) {
	secret, err := hkdf.Key(sha256.New, []byte(key), nil, "unio connectors", 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(secret)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// describe returns what operators may know of a connector.
func describe(keys Keys) (s sealed) {
	s.Type, _ = keys["type"].(string)
	text, _ := keys["url"].(string)
	if u, err := url.Parse(text); err == nil {
		s.Host = u.Host
	}
	return s
}

// plain returns the names of the connectors that are not sealed.
func (m *made) plain() []string { return without(m.Connectors, m.Sealed) }

// locked returns the names of the connectors that no key has opened.
func (m *made) locked() []string { return without(m.Sealed, m.Connectors) }

func without[A, B any](all map[string]A, others map[string]B) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool {
		_, there := others[name]
		return there
	})
}

// seal encrypts the plain connectors. Without a key it does nothing.
func (m *made) seal(key string) error {
	if key == "" {
		return nil
	}
	c, err := cipherOf(key)
	if err != nil {
		return err
	}
	for _, name := range m.plain() {
		text, err := json.Marshal(m.Connectors[name])
		if err != nil {
			return err
		}
		s := describe(m.Connectors[name])
		s.Keys = c.Seal(nil, nil, text, []byte(name))
		m.Sealed[name] = s
	}
	return nil
}

// opened returns a copy with the connectors that one of some keys decrypts.
func (m *made) opened(keys []string) *made {
	next := &made{m.Flows, maps.Clone(m.Connectors), m.Sealed, m.Paused}
	for _, key := range keys {
		c, err := cipherOf(key)
		if err != nil {
			continue // it opens nothing, and the connectors are reported
		}
		for _, name := range next.locked() {
			var all Keys
			text, err := c.Open(nil, nil, m.Sealed[name].Keys, []byte(name))
			if err == nil && json.Unmarshal(text, &all) == nil {
				next.Connectors[name] = all
			}
		}
	}
	return next
}

// encode returns the Document, in the earliest version that can hold it.
func (m *made) encode() ([]byte, error) {
	if len(m.Sealed) == 0 {
		return plainVersion.Marshal(m)
	}
	plain := make(map[string]Keys)
	for _, name := range m.plain() {
		plain[name] = m.Connectors[name]
	}
	return madeVersion.Marshal(made{m.Flows, plain, m.Sealed, m.Paused})
}

// Locked returns the names of the connectors in a Document that no key in a file decrypts.
func Locked(document []byte, keyFile string) ([]string, error) {
	m, err := parseMade(document)
	if err != nil {
		return nil, err
	}
	_, keys, err := readKeys(keyFile)
	return m.opened(keys).locked(), err
}
