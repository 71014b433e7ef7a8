package shadow

import (
	"bytes"
	"cmp"
	"slices"
)

// combination is a three-way merge of two values that have developed from a common base. In all its
// functions, nil stands for a value that is missing.
type combination struct {
	// hasConflict is true if both sides have changed a value, and to different ends.
	hasConflict bool
}

// combine returns the value that has the changes of both sides.
func (c *combination) combine(base, own, source *jsonValue) *jsonValue {
	switch {
	case isUntouched(source, base):
		return own
	case isUntouched(own, base):
		return source
	case isObjectOrMissing(own) && isObjectOrMissing(source):
		return c.combineMembers(base, own, source)
	case own == nil || source == nil:
		// A removal has no time, so the value that was set stays.
		c.hasConflict = true
		return cmp.Or(own, source)
	}
	c.hasConflict = c.hasConflict || !equal(*own, *source)
	if source.lastUpdate() > own.lastUpdate() {
		return source
	}
	return own
}

// combineMembers is combine for two objects. One that a side has removed stays only if members are
// left in it.
func (c *combination) combineMembers(base, own, source *jsonValue) *jsonValue {
	members := slices.Concat(cmp.Or(own, &emptyObject).items, cmp.Or(source, &emptyObject).items)
	slices.SortFunc(members, byName)
	members = slices.CompactFunc(members, func(a, b jsonValue) bool { return byName(a, b) == 0 })
	out := *cmp.Or(own, source, &emptyObject)
	out.items = nil
	for _, m := range members {
		v := c.combine(base.member(m.name), own.member(m.name), source.member(m.name))
		if v != nil {
			out.items = append(out.items, *v)
		}
	}
	if out.items == nil && (own == nil || source == nil) {
		return nil
	}
	return &out
}

func isObjectOrMissing(v *jsonValue) bool { return v == nil || v.beginsWith('{') }

// isUntouched reports whether a value is that of the base, and has not been set again either.
func isUntouched(v, base *jsonValue) bool {
	if v == nil || base == nil {
		return v == base
	}
	return equal(*v, *base) && bytes.Equal(v.appendMetadata(nil), base.appendMetadata(nil))
}

// lastUpdate returns the time of the newest leaf of v.
func (v *jsonValue) lastUpdate() (latest int64) {
	v.forEachLeaf(func(leaf *jsonValue) { latest = max(latest, leaf.updatedAt) })
	return latest
}
