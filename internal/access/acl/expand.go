package acl

import (
	"iter"
	"strings"
	"sync"
	"unsafe"

	"github.com/uniomq/unio/topic"
)

// A client chooses the values of placeholders, and a tenant how many of them its rules have. So a
// filter is expanded only as far as it could still match.

// anyTopic is the length beyond which a filter matches no topic name. Its wildcards may stand for
// empty levels.
const anyTopic = topic.MaxBytes + topic.MaxLevels + 2

// longestMatch returns the length beyond which the filter cannot match that of a subscription.
func (f *Filter) longestMatch(asked string) int {
	if f.match == Wild || f.match == Overlaps && hasWildcard(asked) {
		return anyTopic
	}
	return len(asked) + len(f.levels) + 1
}

// expand replaces the placeholders with the client's values. If a placeholder has several values,
// expand returns one filter for each value. It leaves out those that match no topic for their size.
func (f *Filter) expand(fa *facts, allow bool) (all []string) {
	for own := range f.expansions(fa, allow, anyTopic) {
		all = append(all, strings.Clone(own))
	}
	return all
}

// expansionBuffers keep a check from making garbage, whose collection would delay all clients.
var expansionBuffers = sync.Pool{New: func() any { return new([]byte) }}

// expansions is expand without the filters of more than longest bytes. Each filter is valid only
// until the next one.
func (f *Filter) expansions(fa *facts, allow bool, longest int) iter.Seq[string] {
	return func(yield func(string) bool) {
		if !f.marked {
			yield(f.literal())
			return
		}
		buffer := expansionBuffers.Get().(*[]byte)
		defer expansionBuffers.Put(buffer)
		for _, chosen := range f.choices(fa) {
			written, ok := f.appendExpansion((*buffer)[:0], fa, allow, chosen, longest)
			*buffer = written
			if ok && !yield(unsafe.String(unsafe.SliceData(written), len(written))) {
				return
			}
		}
	}
}

// oneChoice is for a filter in which no placeholder has several values.
var oneChoice = []string{""}

// choices returns the values of the one placeholder that may have several.
func (f *Filter) choices(fa *facts) []string {
	for i := range f.levels {
		for j := range f.levels[i].parts {
			if ph := &f.levels[i].parts[j].ph; ph.many() {
				_, several, _ := fa.values(ph)
				return several
			}
		}
	}
	return oneChoice
}

// appendExpansion appends the filter with its values to dst. It gives up if that gets longer than
// longest, or if a placeholder has no usable value.
func (f *Filter) appendExpansion(
	dst []byte, fa *facts, allow bool, chosen string, longest int,
) (_ []byte, ok bool) {
	for i := range f.levels {
		l := &f.levels[i]
		if i > 0 {
			dst = append(dst, '/')
		}
		if l.parts == nil {
			dst = append(dst, l.text...)
		}
		for j := range l.parts {
			p := &l.parts[j]
			text := p.text
			if p.ph.many() {
				text = chosen
			} else if p.ph.kind != 0 {
				text, _, _ = fa.values(&p.ph)
			}
			if len(dst)+len(text) > longest || p.ph.kind != 0 && !isUsable(text, allow) {
				return dst, false
			}
			dst = append(dst, text...)
		}
	}
	return dst, true
}

// isUsable reports whether a value may replace a placeholder in a filter.
func isUsable(value string, allow bool) bool {
	return value != "" && !hasWildcard(value) && (!allow || !strings.Contains(value, "/"))
}
