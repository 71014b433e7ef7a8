package shadow

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
)

// jsonValue is a JSON value with the time at which each of its parts was set. Numbers keep their
// digits.
type jsonValue struct {
	// name is the value's name in its object, with the quotes. It is nil if the value is no member
	// of an object.
	name []byte
	// text is the JSON text of a scalar. It is "{" for an object, and "[" for an array.
	text []byte
	// items are the elements of an array, or the members of an object in the order of their names.
	items []jsonValue
	// updatedAt is when the value was set, in seconds since 1970. It is zero for an object, and for
	// anything inside an array.
	updatedAt int64
}

var emptyObject = jsonValue{text: []byte("{")}

// beginsWith reports whether the value's text begins with a byte, which tells its type: '{', '[',
// '"', or 'n' for null. v may be nil.
func (v *jsonValue) beginsWith(first byte) bool { return v != nil && v.text[0] == first }

func byName(a, b jsonValue) int { return bytes.Compare(a.name, b.name) }

// member returns a member of an object, or nil. The name is given with its quotes. v may be nil.
func (v *jsonValue) member(name []byte) *jsonValue {
	if v.beginsWith('{') {
		if i, ok := slices.BinarySearchFunc(v.items, jsonValue{name: name}, byName); ok {
			return &v.items[i]
		}
	}
	return nil
}

// parse reads a value from the beginning of valid JSON. If several members have the same name, the
// last one counts.
func parse(text []byte) (v jsonValue, rest []byte) {
	text = skipSeparators(text)
	n := 1
	switch text[0] {
	case '{', '[':
		return parseItems(text)
	case '"':
		escaped := false
		for ; text[n] != '"'; n++ {
			if text[n] == '\\' {
				n++
				escaped = true
			}
		}
		v.text = text[:n+1]
		if escaped {
			v.text = normalizeString(v.text)
		}
		return v, text[n+1:]
	default:
		for n < len(text) && text[n] > ' ' && text[n] != ',' && text[n] != '}' && text[n] != ']' {
			n++
		}
		return jsonValue{text: text[:n]}, text[n:]
	}
}

// parseItems reads the object or array at the beginning of valid JSON.
func parseItems(text []byte) (v jsonValue, _ []byte) {
	v.text = text[:1]
	text = skipSeparators(text[1:])
	for text[0] != '}' && text[0] != ']' {
		var name, item jsonValue
		if v.beginsWith('{') {
			name, text = parse(text)
		}
		item, text = parse(text)
		item.name = name.text
		if v.items == nil {
			v.items = make([]jsonValue, 0, 4)
		}
		v.items = append(v.items, item)
		text = skipSeparators(text)
	}
	if v.beginsWith('{') && !isStrictlySorted(v.items) {
		slices.Reverse(v.items)
		slices.SortStableFunc(v.items, byName)
		v.items = slices.CompactFunc(v.items,
			func(a, b jsonValue) bool { return byName(a, b) == 0 })
	}
	return v, text[1:]
}

// isStrictlySorted reports whether the names of members ascend without a repetition.
func isStrictlySorted(members []jsonValue) bool {
	for i := 1; i < len(members); i++ {
		if bytes.Compare(members[i-1].name, members[i].name) >= 0 {
			return false
		}
	}
	return true
}

// skipSeparators removes white space, commas and colons from the beginning of text.
func skipSeparators(text []byte) []byte {
	for text[0] <= ' ' || text[0] == ',' || text[0] == ':' {
		text = text[1:]
	}
	return text
}

// normalizeString returns a quoted string with only the escapes that it needs, so that equal
// strings have equal bytes.
func normalizeString(quoted []byte) []byte {
	var s string
	// Decoding cannot fail, because the text is valid JSON.
	_ = json.Unmarshal(quoted, &s)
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

// forEachLeaf calls fn for each scalar and each array in v. It does not look into arrays.
func (v *jsonValue) forEachLeaf(fn func(*jsonValue)) {
	if !v.beginsWith('{') {
		fn(v)
		return
	}
	for i := range v.items {
		v.items[i].forEachLeaf(fn)
	}
}

// depth returns how many levels are below v, and whether an array has a null.
func (v *jsonValue) depth(inArray bool) (levels int, hasNull bool) {
	for i := range v.items {
		n, null := v.items[i].depth(inArray || v.beginsWith('['))
		levels = max(levels, n+1)
		hasNull = hasNull || null
	}
	return levels, hasNull || inArray && v.beginsWith('n')
}

// merge returns old with a patch, as in RFC 7386. old may be nil. It changes neither.
func merge(old, patch *jsonValue) jsonValue {
	if !patch.beginsWith('{') {
		return *patch
	}
	var rest []jsonValue
	if old.beginsWith('{') {
		rest = old.items
	}
	out := *patch
	out.items = make([]jsonValue, 0, len(rest)+len(patch.items))
	for i := range patch.items {
		change := &patch.items[i]
		n, found := slices.BinarySearchFunc(rest, *change, byName)
		out.items = append(out.items, rest[:n]...)
		rest = rest[n:]
		var before *jsonValue
		if found {
			before = &rest[0]
			rest = rest[1:]
		}
		if !change.beginsWith('n') {
			out.items = append(out.items, merge(before, change))
		}
	}
	out.items = append(out.items, rest...)
	return out
}

// delta returns the leaves and the empty objects of desired that reported lacks or has another
// value for. reported may be nil.
func delta(desired, reported *jsonValue) (out jsonValue, differs bool) {
	out = *desired
	if !desired.beginsWith('{') {
		return out, reported == nil || !equal(out, *reported)
	}
	out.items = nil
	for i := range desired.items {
		if d, differs := delta(&desired.items[i], reported.member(desired.items[i].name)); differs {
			out.items = append(out.items, d)
		}
	}
	return out, out.items != nil || !reported.beginsWith('{')
}

// equal reports whether two values are the same, apart from their times and the notation of
// numbers.
func equal(a, b jsonValue) bool {
	if bytes.Equal(a.text, b.text) {
		return slices.EqualFunc(a.items, b.items,
			func(a, b jsonValue) bool { return byName(a, b) == 0 && equal(a, b) })
	}
	if a.beginsWith('"') || !bytes.ContainsAny(a.text, ".eE") && !bytes.ContainsAny(b.text, ".eE") {
		return false
	}
	// Numbers such as 1 and 1.0 are equal.
	x, errA := strconv.ParseFloat(string(a.text), 64)
	y, errB := strconv.ParseFloat(string(b.text), 64)
	return errA == nil && errB == nil && x == y
}

// appendJSON appends the JSON text of v to b.
func (v *jsonValue) appendJSON(b []byte) []byte { return v.write(b, false, 0) }

// appendMetadata appends v with a timestamp in place of each scalar.
func (v *jsonValue) appendMetadata(b []byte) []byte { return v.write(b, true, 0) }

// write appends v to b. With metadata, it writes a timestamp in place of each scalar. updatedAt is
// the time of the array around v, if there is one.
func (v *jsonValue) write(b []byte, metadata bool, updatedAt int64) []byte {
	updatedAt = max(updatedAt, v.updatedAt)
	if !v.beginsWith('{') && !v.beginsWith('[') {
		if metadata {
			return append(strconv.AppendInt(append(b, `{"timestamp":`...), updatedAt, 10), '}')
		}
		return append(b, v.text...)
	}
	b = append(b, v.text...)
	for i := range v.items {
		if i > 0 {
			b = append(b, ',')
		}
		if v.beginsWith('{') {
			b = append(append(b, v.items[i].name...), ':')
		}
		b = v.items[i].write(b, metadata, updatedAt)
	}
	// In ASCII, each closing bracket comes two after its opening one.
	return append(b, v.text[0]+2)
}
