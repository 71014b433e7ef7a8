// Package value holds the values that flows work with: those of JSON, and undefined, which stands
// for what is not there.
//
// JSON text is checked and indexed once, by a [Document]. Its values are made when somebody asks
// for them, so that a condition pays for the fields that it reads. They point into the text.
//
// A [Budget] counts the work for a message. It has the operations whose cost grows with a value.
//
// The package does no I/O. A Value never changes. Goroutines may share those that were put
// together, but not those of a Document.
package value

import (
	"iter"
	"math"
	"slices"
	"unsafe"
)

// Kind is the type of a value.
type Kind uint8

// The kinds of values.
const (
	Undefined Kind = iota // nothing is there
	Null                  // null of JSON
	Bool
	Int   // a number without a fraction, as an int64
	Float // any other number, as a float64; see also [Value.IsBig]
	Text  // any bytes; those of JSON are UTF-8
	Array
	Object
)

// String returns the kind as messages name it, with an article where it has one.
func (k Kind) String() string {
	return [...]string{
		"undefined", "null", "a boolean", "an integer", "a number", "a text", "an array",
		"an object",
	}[k]
}

// Value is a value of any kind. The zero Value is undefined. Compare values with [Equal], not with
// ==.
//
// A text and a body share one pointer, so that a Value has four words. The compiler keeps a struct
// in registers only up to that size.
type Value struct {
	kind   Kind
	bits   uint64         // of a Bool, an Int or a Float; the number of a node of a Document
	data   unsafe.Pointer // the body of an Array or an Object; otherwise the bytes of the text
	length int            // of the text
}

// withText returns a value that is neither an Array nor an Object.
func withText(kind Kind, bits uint64, text string) Value {
	return Value{kind, bits, unsafe.Pointer(unsafe.StringData(text)), len(text)}
}

// withBody returns an Array or an Object.
func withBody(kind Kind, node uint32, b *body) Value {
	return Value{kind: kind, bits: uint64(node), data: unsafe.Pointer(b)}
}

// text returns a Text, or the digits of a number that was read. For other values it returns "".
func (v Value) text() string { return unsafe.String((*byte)(v.data), v.length) }

// body returns what an Array or an Object contains, and nil for other kinds.
func (v Value) body() *body {
	if v.kind < Array {
		return nil
	}
	return (*body)(v.data)
}

// body is what arrays and objects contain: either nodes of a Document, or values that were put
// together.
type body struct {
	source string
	nodes  []node
	spaced bool     // the source cannot be copied: it has white space between values, or nan
	keys   []string // of an Object that was put together
	items  []Value
	lazy   *lazy // of a Document
}

// OfNull returns null.
func OfNull() Value { return Value{kind: Null} }

// OfBool returns a boolean.
func OfBool(b bool) Value {
	if b {
		return Value{kind: Bool, bits: 1}
	}
	return Value{kind: Bool}
}

// OfInt returns an integer.
func OfInt(i int64) Value { return Value{kind: Int, bits: uint64(i)} }

// OfFloat returns a number, or undefined for what JSON cannot express: NaN and the infinities.
func OfFloat(f float64) Value {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return Value{}
	}
	return Value{kind: Float, bits: math.Float64bits(f)}
}

// OfText returns a text.
func OfText(s string) Value { return withText(Text, 0, s) }

// OfArray returns an array. It keeps the slice.
func OfArray(items []Value) Value { return withBody(Array, 0, &body{items: items}) }

// OfTexts returns an array of texts.
func OfTexts(texts []string) Value {
	items := make([]Value, len(texts))
	for i, s := range texts {
		items[i] = OfText(s)
	}
	return OfArray(items)
}

// OfObject returns an object. It keeps the slices, which have the same length. If a key is there
// twice, its last value counts.
func OfObject(keys []string, items []Value) Value {
	return withBody(Object, 0, &body{keys: keys, items: items})
}

// Kind returns the kind of the value.
func (v Value) Kind() Kind { return v.kind }

// Defined reports whether the value is neither undefined nor null.
func (v Value) Defined() bool { return v.kind > Null }

// IsNumber reports whether the value is an Int or a Float.
func (v Value) IsNumber() bool { return v.kind == Int || v.kind == Float }

// Bool returns the value of a Bool, and false for other kinds.
func (v Value) Bool() bool { return v.kind == Bool && v.bits != 0 }

// Int returns the value of an Int, and 0 for other kinds.
func (v Value) Int() int64 {
	if v.kind != Int {
		return 0
	}
	return int64(v.bits)
}

// Float returns the value of an Int or a Float, and 0 for other kinds.
func (v Value) Float() float64 {
	switch v.kind {
	case Int:
		return float64(int64(v.bits))
	case Float:
		return math.Float64frombits(v.bits)
	default:
		return 0
	}
}

// Text returns the value of a Text, and "" for other kinds.
func (v Value) Text() string {
	if v.kind != Text {
		return ""
	}
	return v.text()
}

// Len returns the number of items of an Array, or of members of an Object, and 0 for other kinds.
func (v Value) Len() int {
	switch b := v.body(); {
	case b == nil:
		return 0
	case b.nodes != nil:
		return int(b.nodes[v.bits].count)
	default:
		return len(b.items)
	}
}

// Items returns the items of an Array, and nothing for other kinds.
func (v Value) Items() iter.Seq[Value] {
	return func(yield func(Value) bool) {
		if v.kind != Array {
			return
		}
		if v.body().nodes == nil {
			for _, item := range v.body().items {
				if !yield(item) {
					return
				}
			}
			return
		}
		at := uint32(v.bits) + 1
		for range v.body().nodes[v.bits].count {
			if !yield(v.body().value(at)) {
				return
			}
			at = v.body().nodes[at].next
		}
	}
}

// List returns the items of an Array as a new slice.
func (v Value) List() []Value {
	items := make([]Value, 0, v.Len())
	for item := range v.Items() {
		items = append(items, item)
	}
	return items
}

// Index returns an item of an Array, the first one for 0. It is undefined if there is none.
func (v Value) Index(i int64) Value {
	if v.kind != Array || i < 0 || i >= int64(v.Len()) {
		return Value{}
	}
	if v.body().nodes == nil {
		return v.body().items[i]
	}
	at := uint32(v.bits) + 1
	if v.flat() {
		return v.body().value(at + uint32(i))
	}
	for range i {
		at = v.body().nodes[at].next
	}
	return v.body().value(at)
}

// flat reports whether the items of an Array or an Object are next to each other.
func (v Value) flat() bool {
	nodes := v.body().nodes
	return nodes == nil || nodes[v.bits].next-uint32(v.bits)-1 == nodes[v.bits].count
}

// Members returns the keys and values of an Object, and nothing for other kinds.
func (v Value) Members() iter.Seq2[string, Value] {
	return func(yield func(string, Value) bool) {
		if v.kind != Object {
			return
		}
		if v.body().nodes == nil {
			for i, key := range v.body().keys {
				if !yield(key, v.body().items[i]) {
					return
				}
			}
			return
		}
		at := uint32(v.bits) + 1
		for range v.body().nodes[v.bits].count {
			if !yield(v.body().textOf(at), v.body().value(at+1)) {
				return
			}
			at = v.body().nodes[at+1].next
		}
	}
}

// Get returns the member of an Object. It is undefined if there is none. If the key is there twice,
// the last one counts, as in most other programs that read JSON.
func (v Value) Get(key string) Value { return v.get(nil, key) }

func (v Value) get(budget *Budget, key string) Value {
	if v.kind != Object {
		return Value{}
	}
	b, perKey := (*body)(v.data), 1+uint64(len(key))/(comparePerStep/hopsPerStep)
	if b.nodes == nil {
		budget.Spend(int(min(uint64(len(b.keys))*perKey/hopsPerStep, MaxSteps)))
		for i, k := range slices.Backward(b.keys) {
			if k == key {
				return b.items[i]
			}
		}
		return Value{}
	}
	self := &b.nodes[v.bits]
	budget.Spend(int(min(uint64(self.count)*perKey/hopsPerStep, MaxSteps)))
	nodes, found := b.nodes[:self.next], uint32(0)
	for at := uint32(v.bits) + 1; int(at)+1 < len(nodes); at = nodes[at+1].next {
		switch n := &nodes[at]; {
		case n.escaped:
			if b.textOf(at) == key {
				found = at + 1
			}
		// the length and the first byte tell most keys apart
		case int(n.end-n.start) == len(key) &&
			(key == "" || b.source[n.start] == key[0] && b.source[n.start:n.end] == key):
			found = at + 1
		}
	}
	if found == 0 {
		return Value{}
	}
	return b.value(found)
}
