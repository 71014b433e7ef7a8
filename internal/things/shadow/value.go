package shadow

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
)

// value is JSON with the time at which each part was set. Numbers keep their digits.
type value struct {
	name  []byte  // with its quotes; nil unless it is a member
	text  []byte  // of a scalar; otherwise "{" or "["
	items []value // of an array; or of an object, ordered by name
	time  int64   // unless it is an object, in seconds since 1970
}

var emptyObject = value{text: []byte("{")}

func (v *value) is(first byte) bool { return v != nil && v.text[0] == first }

func byName(a, b value) int { return bytes.Compare(a.name, b.name) }

// get returns a member, or nil. The name has its quotes. v may be nil.
func (v *value) get(name []byte) *value {
	if v.is('{') {
		if i, ok := slices.BinarySearchFunc(v.items, value{name: name}, byName); ok {
			return &v.items[i]
		}
	}
	return nil
}

// parse reads a value from the beginning of valid JSON. Of members with one name, the last counts.
func parse(text []byte) (v value, rest []byte) {
	text = skip(text)
	switch n := 1; text[0] {
	case '{', '[':
		return parseItems(text)
	case '"':
		escaped := false
		for ; text[n] != '"'; n++ {
			if text[n] == '\\' {
				n, escaped = n+1, true
			}
		}
		if v.text = text[:n+1]; escaped {
			v.text = normal(v.text)
		}
		return v, text[n+1:]
	default:
		for n < len(text) && text[n] > ' ' && text[n] != ',' && text[n] != '}' && text[n] != ']' {
			n++
		}
		return value{text: text[:n]}, text[n:]
	}
}

func parseItems(text []byte) (v value, _ []byte) {
	v.text = text[:1]
	for text = skip(text[1:]); text[0] != '}' && text[0] != ']'; text = skip(text) {
		var name, item value
		if v.is('{') {
			name, text = parse(text)
		}
		item, text = parse(text)
		if item.name = name.text; v.items == nil {
			v.items = make([]value, 0, 4)
		}
		v.items = append(v.items, item)
	}
	if v.is('{') && !ascends(v.items) {
		slices.Reverse(v.items)
		slices.SortStableFunc(v.items, byName)
		v.items = slices.CompactFunc(v.items, func(a, b value) bool { return byName(a, b) == 0 })
	}
	return v, text[1:]
}

func ascends(members []value) bool {
	for i := 1; i < len(members); i++ {
		if bytes.Compare(members[i-1].name, members[i].name) >= 0 {
			return false
		}
	}
	return true
}

func skip(text []byte) []byte {
	for text[0] <= ' ' || text[0] == ',' || text[0] == ':' {
		text = text[1:]
	}
	return text
}

// normal returns a string with only the escapes that it needs, so that equal strings are equal
// bytes.
func normal(quoted []byte) []byte {
	var s string
	_ = json.Unmarshal(quoted, &s) // it is valid
	out := []byte{'"'}
	for _, c := range []byte(s) {
		switch i := bytes.IndexByte([]byte("\"\\\n\r\t"), c); {
		case i >= 0:
			out = append(out, '\\', `"\nrt`[i])
		case c < ' ':
			out = append(out, '\\', 'u', '0', '0', '0'+c>>4, "0123456789abcdef"[c&15])
		default:
			out = append(out, c)
		}
	}
	return append(out, '"')
}

// leaves calls fn for each value that is no object, and is in no array.
func (v *value) leaves(fn func(*value)) {
	if !v.is('{') {
		fn(v)
		return
	}
	for i := range v.items {
		v.items[i].leaves(fn)
	}
}

// depth returns how many levels are below v, and whether an array has a null.
func (v *value) depth(inArray bool) (levels int, hasNull bool) {
	for i := range v.items {
		n, null := v.items[i].depth(inArray || v.is('['))
		levels, hasNull = max(levels, n+1), hasNull || null
	}
	return levels, hasNull || inArray && v.is('n')
}

// merge returns old with a patch, as in RFC 7386. old may be nil. It changes neither.
func merge(old, patch *value) value {
	if !patch.is('{') {
		return *patch
	}
	var rest []value
	if old.is('{') {
		rest = old.items
	}
	out := *patch
	out.items = make([]value, 0, len(rest)+len(patch.items))
	for i := range patch.items {
		change := &patch.items[i]
		n, found := slices.BinarySearchFunc(rest, *change, byName)
		out.items, rest = append(out.items, rest[:n]...), rest[n:]
		var before *value
		if found {
			before, rest = &rest[0], rest[1:]
		}
		if !change.is('n') {
			out.items = append(out.items, merge(before, change))
		}
	}
	out.items = append(out.items, rest...)
	return out
}

// delta returns the leaves of desired that reported lacks. reported may be nil.
func delta(desired, reported *value) (out value, differs bool) {
	if out = *desired; !desired.is('{') {
		return out, reported == nil || !equal(out, *reported)
	}
	out.items = nil
	for i := range desired.items {
		if d, differs := delta(&desired.items[i], reported.get(desired.items[i].name)); differs {
			out.items = append(out.items, d)
		}
	}
	return out, out.items != nil
}

func equal(a, b value) bool {
	if bytes.Equal(a.text, b.text) {
		return slices.EqualFunc(a.items, b.items,
			func(a, b value) bool { return byName(a, b) == 0 && equal(a, b) })
	}
	if a.is('"') || !bytes.ContainsAny(a.text, ".eE") && !bytes.ContainsAny(b.text, ".eE") {
		return false
	}
	x, errA := strconv.ParseFloat(string(a.text), 64) // such as 1 and 1.0
	y, errB := strconv.ParseFloat(string(b.text), 64)
	return errA == nil && errB == nil && x == y
}

func (v *value) append(b []byte) []byte { return v.write(b, false, 0) }

// appendMetadata appends v with a timestamp in place of each scalar.
func (v *value) appendMetadata(b []byte) []byte { return v.write(b, true, 0) }

func (v *value) write(b []byte, metadata bool, time int64) []byte {
	if time = max(time, v.time); !v.is('{') && !v.is('[') {
		if metadata {
			return append(strconv.AppendInt(append(b, `{"timestamp":`...), time, 10), '}')
		}
		return append(b, v.text...)
	}
	b = append(b, v.text...)
	for i := range v.items {
		if i > 0 {
			b = append(b, ',')
		}
		if v.is('{') {
			b = append(append(b, v.items[i].name...), ':')
		}
		b = v.items[i].write(b, metadata, time)
	}
	return append(b, v.text[0]+2) // } or ]
}
