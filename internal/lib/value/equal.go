package value

// Equal reports whether two values are the same. Numbers are compared by their value, so 1 is 1.0.
// The order of an object's members does not count.
func Equal(x, y Value) bool { return (*Budget)(nil).Equal(x, y) }

// Equal is [Equal], counted.
func (b *Budget) Equal(x, y Value) bool {
	if x.IsNumber() && y.IsNumber() {
		return b.Compare(x, y) == 0
	}
	if x.kind != y.kind {
		return false
	}
	switch x.kind {
	case Bool:
		return x.bits == y.bits
	case Text:
		b.Spend(min(x.length, y.length) / comparePerStep)
		return x.text() == y.text()
	case Array:
		return b.equalArrays(x, y)
	case Object:
		return b.equalObjects(x, y)
	default:
		return true
	}
}

func (b *Budget) equalArrays(x, y Value) bool {
	if x.Len() != y.Len() {
		return false
	}
	b.Spend(2)
	right := y.cursor()
	for item := range x.Items() {
		b.Spend(2)
		if !b.Equal(item, right.next()) {
			return false
		}
	}
	return true
}

// equalObjects puts the members into maps, because a key may be there twice, and so that large
// objects do not cost the square of their size. The smaller object decides how much is read.
func (b *Budget) equalObjects(x, y Value) bool {
	const perMember, mapBytes = 8, 4 * MemberBytes
	if x.Len() > y.Len() {
		x, y = y, x
	}
	b.Spend(perMember)
	held := int64(x.Len()) * mapBytes
	b.Hold(held)
	defer b.Free(held)
	pairs := make(map[string][2]Value, x.Len())
	for key, member := range x.Members() {
		b.Spend(perMember + len(key)/comparePerStep)
		pairs[key] = [2]Value{member}
	}
	matched := make(map[string]bool, len(pairs))
	for key, member := range y.Members() {
		b.Spend(perMember + len(key)/comparePerStep)
		pair, ok := pairs[key]
		if !ok {
			return false
		}
		pairs[key], matched[key] = [2]Value{pair[0], member}, true
	}
	if len(matched) != len(pairs) {
		return false
	}
	for _, pair := range pairs {
		if !b.Equal(pair[0], pair[1]) {
			return false
		}
	}
	return true
}

// cursor goes through the items of an Array.
type cursor struct {
	body *body
	at   uint32 // the next node, or the next item
}

func (v Value) cursor() cursor {
	if v.body().nodes == nil {
		return cursor{v.body(), 0}
	}
	return cursor{v.body(), uint32(v.bits) + 1}
}

// next returns the next item, which must exist.
func (c *cursor) next() Value {
	at := c.at
	if c.body.nodes == nil {
		c.at++
		return c.body.items[at]
	}
	c.at = c.body.nodes[at].next
	return c.body.value(at)
}
