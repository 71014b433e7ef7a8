// Package weakmap has a map that does not keep its values in memory.
package weakmap

import (
	"maps"
	"weak"
)

// A Map finds values for as long as something else refers to them. The zero value is empty. It is
// not safe for concurrent use.
type Map[K comparable, V any] struct {
	byKey   map[K]weak.Pointer[V]
	pruneAt int // At this size of byKey, the entries of collected values are removed.
}

// minPruneAt is the least value of Map.pruneAt.
const minPruneAt = 64

// Get returns the value of a key, or nil if there is none or it has been collected.
func (m *Map[K, V]) Get(key K) *V { return m.byKey[key].Value() }

// Put adds or replaces the value of a key.
func (m *Map[K, V]) Put(key K, value *V) {
	if m.byKey == nil {
		m.byKey = make(map[K]weak.Pointer[V])
	}
	if len(m.byKey) >= m.pruneAt {
		isCollected := func(_ K, p weak.Pointer[V]) bool { return p.Value() == nil }
		maps.DeleteFunc(m.byKey, isCollected)
		m.pruneAt = max(minPruneAt, 2*len(m.byKey))
	}
	m.byKey[key] = weak.Make(value)
}

// Delete removes the value of a key.
func (m *Map[K, V]) Delete(key K) { delete(m.byKey, key) }

// Values returns the values that have not been collected, in no order.
func (m *Map[K, V]) Values() []*V {
	var all []*V
	for _, p := range m.byKey {
		if value := p.Value(); value != nil {
			all = append(all, value)
		}
	}
	return all
}
