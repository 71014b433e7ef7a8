package value

import "slices"

// Builder puts an object together, member by member. The zero Builder is empty.
type Builder struct {
	Budget *Budget // counts Merge, and what Put copies

	keys     []string
	items    []Value
	searches int            // among many keys
	places   map[string]int // of the first keys, after many searches
	placed   int            // how many keys places knows
}

// Grow makes room for n more members.
func (b *Builder) Grow(n int) {
	b.Budget.Alloc(n, MemberBytes)
	b.keys, b.items = slices.Grow(b.keys, n), slices.Grow(b.items, n)
}

// Set adds a member, or replaces the one with this key. An undefined value changes nothing.
func (b *Builder) Set(key string, v Value) { b.set(key, v, len(b.keys)) }

// set looks for the key among the first members only.
func (b *Builder) set(key string, v Value, among int) {
	if v.kind == Undefined {
		return
	}
	const few = 32
	var i int
	if among <= few {
		i = slices.Index(b.keys[:among], key)
	} else {
		i = b.search(key, among)
	}
	if i >= 0 {
		b.items[i] = v
		return
	}
	b.keys, b.items = append(b.keys, key), append(b.items, v)
}

// search returns the place of a key among many, or -1. Many searches do not cost the square of
// their number.
func (b *Builder) search(key string, among int) int {
	const fewSearches, perKey = 8, 4
	if b.searches++; b.searches <= fewSearches {
		return slices.Index(b.keys[:among], key)
	}
	b.Budget.Spend(perKey * (1 + among - b.placed))
	b.Budget.Alloc(among-b.placed, MemberBytes)
	if b.places == nil {
		b.places = make(map[string]int, among)
	}
	for ; b.placed < among; b.placed++ {
		b.places[b.keys[b.placed]] = b.placed
	}
	if i, ok := b.places[key]; ok {
		return i
	}
	return -1
}

// Merge adds all members of an object. They replace those with the same keys.
func (b *Builder) Merge(object Value) {
	// Members of the same object are not compared with each other. So a large object does not cost
	// the square of its size.
	among := len(b.keys)
	b.Grow(object.Len() + 1) // often one more is set
	for key, v := range object.Members() {
		b.Budget.Spend(2 + len(key)/textPerStep)
		b.set(key, v, among)
	}
}

// Put sets a member of a member of and so on. What is on the way and is no object is replaced by
// one. A text that is an object in JSON counts as this object.
func (b *Builder) Put(path []string, v Value) {
	if len(path) == 1 || v.kind == Undefined {
		b.Set(path[0], v)
		return
	}
	b.Budget.Alloc(1, BodyBytes+MemberBytes)
	b.Budget.Spend(len(b.keys) / hopsPerStep)
	inner := Builder{Budget: b.Budget}
	for i, key := range b.keys {
		if key == path[0] {
			inner.Merge(b.Budget.decoded(b.items[i]))
		}
	}
	inner.Put(path[1:], v)
	b.Set(path[0], inner.Object())
}

// Object returns the object. The Builder must not be used any more.
func (b *Builder) Object() Value { return OfObject(b.keys, b.items) }

// Put returns a copy of an object with one member changed, see [Builder.Put].
func (b *Budget) Put(object Value, path []string, v Value) Value {
	b.Alloc(1, BodyBytes+MemberBytes)
	copied := Builder{Budget: b}
	copied.Merge(b.decoded(object))
	copied.Put(path, v)
	return copied.Object()
}

// decoded returns the value of a text that is JSON, and any other value as it is.
func (b *Budget) decoded(v Value) Value {
	if v.kind == Text {
		if inner, err := b.Parse(v.text()); err == nil {
			return inner
		}
	}
	return v
}
