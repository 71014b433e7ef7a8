package state

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
)

// Table has the members of a JSON object in a Document, each with its encoding. So a change of one
// member among thousands encodes and decodes only that one. A Table is never changed, and nobody
// may change what its values refer to. The zero value is empty.
type Table[T any] struct {
	members []*member[T] // They are sorted by name.
}

type member[T any] struct {
	name    string
	value   T      // This is what decoding gives, which may differ from what was encoded.
	encoded []byte // It has the name, a colon and the value.
}

// Map returns the values by their names, in a new map.
func (t Table[T]) Map() map[string]T {
	values := make(map[string]T, len(t.members)+1)
	for _, m := range t.members {
		values[m.name] = m.value
	}
	return values
}

// With returns a Table of other values.
func (t Table[T]) With(values map[string]T) (Table[T], error) {
	next := make([]*member[T], 0, len(values))
	var value T
	for _, m := range t.members {
		var exists bool
		value, exists = values[m.name]
		if exists && reflect.DeepEqual(&value, &m.value) {
			next = append(next, m)
		}
	}
	kept := next
	for name := range values {
		_, isKept := slices.BinarySearchFunc(kept, name, func(m *member[T], name string) int {
			return strings.Compare(m.name, name)
		})
		if isKept {
			continue
		}
		m, err := newMember(name, values[name])
		if err != nil {
			return Table[T]{}, err
		}
		next = append(next, m)
	}
	slices.SortFunc(next, func(a, b *member[T]) int { return strings.Compare(a.name, b.name) })
	return Table[T]{members: next}, nil
}

func newMember[T any](name string, value T) (*member[T], error) {
	object, err := json.Marshal(map[string]T{name: value})
	if err != nil {
		return nil, err
	}
	var decoded map[string]T
	err = json.Unmarshal(object, &decoded)
	return &member[T]{name: name, value: decoded[name], encoded: object[1 : len(object)-1]}, err
}

// Fill returns a copy of a JSON text in which the Table replaces the first null with a key. The
// text must have that, as encoding/json writes a nil map.
func (t Table[T]) Fill(text []byte, key string) []byte {
	head := `"` + key + `":`
	before, after, _ := bytes.Cut(text, []byte(head+"null"))
	encoded := make([][]byte, len(t.members))
	for i, m := range t.members {
		encoded[i] = m.encoded
	}
	members := bytes.Join(encoded, []byte(","))
	return slices.Concat(before, []byte(head+"{"), members, []byte("}"), after)
}
