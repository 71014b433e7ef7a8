package topic

import (
	"slices"
	"strings"
)

// Match calls fn with the value of each name that filter matches, until fn returns
// false. The names come in the order of their levels, so parents come before children.
// The filter must not be a shared subscription, because shared subscriptions get no
// retained messages [MQTT 5.0, 4.8.2].
//
// Match holds no lock while fn runs, so fn may take long and may use t. If a name is set
// or deleted during the call, Match may or may not find it. It finds no name twice.
func (t *Names[V]) Match(filter string, fn func(v V) bool) {
	if !hasWildcard(filter) {
		if v, ok := t.Get(filter); ok {
			fn(v)
		}
		return
	}
	c := NewCursor(filter)
	found := make([]V, 0, maxFound)
	for more := true; more; {
		steps := maxSteps
		found, more = t.Next(&c, found[:0], &steps)
		for _, v := range found {
			if !fn(v) {
				return
			}
		}
	}
}

// A Cursor finds the names that a filter matches, a few at a time; see Names.Next. It does not
// refer to the Names. Names may be set and deleted between two calls of Next, which may or may not
// find them. Next finds no name twice.
type Cursor struct {
	scan
	ended  bool    // the scan has; some known names may be left
	begun  bool    // the cursor was used
	survey *Survey // that will set known; nil: none
	known  *known  // names that come before those of the scan; nil: none
}

// begin notes that the cursor is used.
func (c *Cursor) begin() { c.begun, c.survey = true, nil }

// NewCursor returns a cursor that stands before the first name. The filter must not be a shared
// subscription.
func NewCursor(filter string) Cursor { return Cursor{scan: scan{filter: filter}} }

// Back moves the cursor back to a name that it has found. Next then begins with this name.
func (c *Cursor) Back(name string) {
	if k := c.known; k != nil {
		if i := slices.Index(k.names, name); i >= 0 {
			k.next = i
			if len(k.names) == maxKnown {
				c.scanAfter(k.names[len(k.names)-1])
			}
			return
		}
	}
	c.begin()
	c.from, c.ended, c.known = append(c.from[:0], name...), false, nil
}

// After moves the cursor behind a name, which need not exist. Next then begins with the first name
// after it, in the order of levels: all names below "a" come before "a-b".
func (c *Cursor) After(name string) {
	c.begin()
	c.known = nil
	c.scanAfter(name)
}

// Position returns a key from which Back continues the search, also in other Names. more is false
// if the search has ended.
func (c *Cursor) Position() (key string, more bool) {
	if k := c.known; k != nil && k.next < len(k.names) {
		return k.names[k.next], true
	}
	if c.from == nil {
		return firstName(c.filter), !c.ended
	}
	return string(c.from), !c.ended
}

// scanAfter moves the scan behind a name. No name is between "a" and "a/".
func (c *Cursor) scanAfter(name string) {
	c.from, c.ended = append(append(c.from[:0], name...), '/'), false
}

// A scan finds the names that match a filter in the ordered list of names. It skips
// whole subtrees that cannot match. Each step looks at one name and moves to a later
// one, so there are never more steps than names.
type scan struct {
	filter string
	// The scan continues at the first name that is not less than from. It is nil until the scan has
	// moved, so that a filter without matches usually costs no allocation.
	from []byte
}

// Limits for the time that Match holds the lock: names found, and names looked at.
const (
	maxFound = 256
	maxSteps = 4096
)

// firstName returns the first name that a filter can match: the part before its first wildcard
// level.
func firstName(filter string) string {
	if i := wildcardIndex(filter); i >= 0 {
		return filter[:max(i-1, 0)]
	}
	return filter
}

// Next appends the values of the next matching names to dst, up to the capacity of dst. It reports
// whether there may be more. It looks at no more than *steps names and subtracts the number of
// names that it has looked at from *steps. It holds the lock during the call.
func (t *Names[V]) Next(c *Cursor, dst []V, steps *int) (_ []V, more bool) {
	c.begin()
	t.mu.RLock()
	defer t.mu.RUnlock()
	if c.known != nil {
		if dst, more = t.findKnown(c.known, dst, steps); more {
			return dst, true
		}
	}
	if !c.ended {
		dst = t.find(c, dst, steps)
	}
	return dst, !c.ended
}

func (t *Names[V]) find(c *Cursor, dst []V, steps *int) []V {
	var at place
	if c.from == nil {
		at, _ = search(t, firstName(c.filter))
	} else {
		at, _ = search(t, c.from)
	}
	for ; ; *steps-- {
		var more bool
		if at, more = t.settle(at); !more {
			break
		}
		it := &t.blocks[at.block].items[at.item]
		if *steps <= 0 || len(dst) == cap(dst) {
			c.from = append(c.from[:0], it.name...)
			return dst
		}
		switch c.examine(it.name) {
		case matches:
			dst = append(dst, it.value)
			at.item++
		case above:
			at.item++
		case misses:
			at = t.seek(at, c.from)
		case beyond:
			c.ended = true
			return dst
		}
	}
	c.ended = true
	return dst
}

// settle moves a place from the end of a block to the beginning of the next block. It
// reports whether there is a name.
func (t *Names[V]) settle(at place) (place, bool) {
	if at.block < len(t.blocks) && at.item == len(t.blocks[at.block].items) {
		at = place{at.block + 1, 0}
	}
	return at, at.block < len(t.blocks)
}

// seek returns the place of the first name that is after the given place and not less than key.
func (t *Names[V]) seek(at place, key []byte) place {
	items := t.blocks[at.block].items
	if compare(items[len(items)-1].name, key) < 0 {
		at, _ = search(t, key)
		return at
	}
	// Most subtrees are small, so seek looks at near names first and then doubles its steps.
	lo, step := at.item+1, 1
	for lo+step < len(items) && compare(items[lo+step].name, key) < 0 {
		lo += step + 1
		step *= 2
	}
	hi := min(lo+step+1, len(items))
	return place{at.block, lo + searchItems(items[lo:hi], key)}
}

// A verdict is the result of examine.
type verdict int

const (
	matches verdict = iota
	above           // the name does not match, but some below it can
	misses          // no name before scan.from matches
	beyond          // no later name matches
)

// examine compares a name with the filter, level by level. If it returns misses, it has set s.from.
func (s *scan) examine(name string) verdict {
	if hides(s.filter, name) {
		s.from = append(s.from[:0], '$'+1) // after all names that start with $
		return misses
	}
	// plus: the end of the level that the last + matched, or -1
	filter, pos, plus := s.filter, 0, -1
	for filter != "#" {
		level, rest, more := strings.Cut(filter, "/")
		end := len(name)
		if i := strings.IndexByte(name[pos:], '/'); i >= 0 {
			end = pos + i
		}
		if level == "+" {
			plus = end
		} else if c := compare(name[pos:end], level); c < 0 {
			s.from = append(append(s.from[:0], name[:pos]...), level...)
			return misses
		} else if c > 0 {
			return s.skip(name, plus)
		}
		switch {
		case !more && end == len(name):
			return matches
		case !more:
			return s.skip(name, plus)
		case end == len(name) && rest == "#": // "a/#" matches "a", the parent, too.
			return matches
		case end == len(name):
			return above
		}
		filter, pos = rest, end+1
	}
	return matches
}

// skip continues the scan after the subtree of the level that the last + matched, which ends at
// end. It returns beyond if there was no +.
func (s *scan) skip(name string, end int) verdict {
	if end < 0 {
		return beyond
	}
	s.from = append(append(s.from[:0], name[:end]...), afterSlash)
	return misses
}
