package value

// Builder puts an object together, member by member. The zero Builder is empty.
type Builder struct {
	keys  []string
	items []Value
}

// Set adds a member, or replaces the one with this key. An undefined value changes nothing.
func (b *Builder) Set(key string, v Value) { b.set(key, v, len(b.keys)) }

// set looks for the key among the first members only.
func (b *Builder) set(key string, v Value, among int) {
	if v.kind == Undefined {
		return
	}
	for i := range among {
		if b.keys[i] == key {
			b.items[i] = v
			return
		}
	}
	b.keys, b.items = append(b.keys, key), append(b.items, v)
}

// Merge adds all members of an object. They replace those with the same keys.
func (b *Builder) Merge(object Value) {
	// Members of the same object are not compared with each other. So a large object does not cost
	// the square of its size.
	among := len(b.keys)
	for key, v := range object.Members() {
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
	var inner Builder
	for i, key := range b.keys {
		if key == path[0] {
			inner.Merge(decoded(b.items[i]))
		}
	}
	inner.Put(path[1:], v)
	b.Set(path[0], inner.Object())
}

// Object returns the object. The Builder must not be used any more.
func (b *Builder) Object() Value { return OfObject(b.keys, b.items) }

// Put returns a copy of an object with one member changed, see [Builder.Put].
func Put(object Value, path []string, v Value) Value {
	var b Builder
	b.Merge(decoded(object))
	b.Put(path, v)
	return b.Object()
}

// decoded returns the value of a text that is JSON, and any other value as it is.
func decoded(v Value) Value {
	if v.kind == Text {
		if inner, err := Parse(v.text()); err == nil {
			return inner
		}
	}
	return v
}
