package mode

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/lib/value"
)

// entry.state has the open windows of a key, oldest first: the start of each, and its aggregate as
// a byte string. There are several during the Grace.

// An aggregate is what a window remembers. Its slices point into the bytes that it was read from.
type aggregate struct {
	count  uint64
	fields []field
}

// A field is the aggregate of one member of the results.
type field struct {
	name        []byte
	first, last Packed
	// numbers is how many of the values were numbers. Without any, min, max and sum are not stored.
	numbers       uint64
	min, max, sum float64
}

// loneField is the name of the field for a result that is not an object.
var loneField = []byte("value")

// CheckWindowField returns an error if no result of a flow with a window may have a field with this
// name. A field called key is allowed if it has the key, which only a message can tell.
func CheckWindowField(name string) error {
	if name != "key" && slices.Contains(summaryFields, name) {
		return errOwnField(name)
	}
	return nil
}

func errOwnField(name string) error {
	return fmt.Errorf("a window has its own field %s: give the selected one another name with AS",
		name)
}

// summaryFields are the names that a summary has besides those of the results.
var summaryFields = []string{"key", "start", "end", "count"}

// read replaces the aggregate by an encoded one. No bytes stand for an empty one.
func (a *aggregate) read(data []byte) {
	s := scanner{rest: data}
	a.count, a.fields = s.uvarint(), a.fields[:0]
	for s.more() {
		f := field{name: s.bytes(), first: s.bytes(), last: s.bytes(), numbers: s.uvarint()}
		if f.numbers > 0 {
			f.min, f.max, f.sum = s.float(), s.float(), s.float()
		}
		a.fields = append(a.fields, f)
	}
}

func (a *aggregate) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, a.count)
	for i := range a.fields {
		f := &a.fields[i]
		dst = appendBytes(appendBytes(appendBytes(dst, f.name), f.first), f.last)
		dst = binary.AppendUvarint(dst, f.numbers)
		if f.numbers > 0 {
			dst = appendFloat(appendFloat(appendFloat(dst, f.min), f.max), f.sum)
		}
	}
	return dst
}

func (a *aggregate) add(in Input) error {
	a.count++
	if in.Value.tag() != tagObject {
		a.addMember(loneField, in.Value, &in)
		return nil
	}
	for name, member := range in.Value.members() {
		if !slices.Contains(summaryFields, string(name)) {
			a.addMember(name, member, &in)
		} else if string(name) != "key" || !bytes.Equal(AppendKey(nil, member.Unpack()), in.Key) {
			return errOwnField(string(name))
		}
	}
	for _, path := range in.Paths {
		a.addMember([]byte(strings.Join(path, pathSeparator)), in.Value.at(path), &in)
	}
	return nil
}

// pathSeparator joins the names of a field that is below another one. UTF-8 never has this byte.
const pathSeparator = "\xff"

// at returns the value at a path, which is undefined if there is none.
func (p Packed) at(path []string) Packed {
	if len(path) == 0 {
		return p
	}
	if p.tag() == tagObject {
		for name, member := range p.members() {
			if string(name) == path[0] {
				return member.at(path[1:])
			}
		}
	}
	return nil
}

func (a *aggregate) addMember(name []byte, member Packed, of *Input) {
	if member.isMissing() {
		return
	}
	i := 0
	for i < len(a.fields) && !bytes.Equal(a.fields[i].name, name) {
		i++
	}
	if i == len(a.fields) {
		a.fields = append(a.fields, field{name: name, first: member})
	}
	f := &a.fields[i]
	f.last = member
	number := member.measurement(member.equalsText(of.BareNumber))
	if !number.IsNumber() {
		return
	}
	x := number.Float()
	if f.numbers == 0 {
		f.min, f.max = x, x
	}
	f.numbers++
	f.min, f.max, f.sum = min(f.min, x), max(f.max, x), f.sum+x
}

// windowOf returns the start of the window in which a message counts. For a late message that is
// the oldest open one.
func (t *Table) windowOf(at int64) int64 {
	at = max(at, t.clock-Grace.Milliseconds())
	return at - at%t.settings.Window.Milliseconds()
}

// appendWindows appends the windows of a key as they are after one more input.
func (t *Table) appendWindows(dst, windows []byte, in Input, at int64) ([]byte, error) {
	start, later := t.windowOf(at), windows
	var encoded []byte
	for s := (scanner{rest: windows}); s.more(); {
		found, content := s.time(), s.bytes()
		if found > start {
			break
		}
		if found == start {
			encoded = content
		} else {
			dst = appendBytes(appendTime(dst, found), content)
		}
		later = s.rest
	}
	t.aggregate.read(encoded)
	if err := t.aggregate.add(in); err != nil {
		return nil, err
	}
	t.scratch = t.aggregate.append(t.scratch[:0])
	if len(t.scratch) > MaxStateBytes { // The fields below others give way first.
		t.aggregate.fields = slices.DeleteFunc(t.aggregate.fields, func(f field) bool {
			return bytes.Contains(f.name, []byte(pathSeparator))
		})
		t.scratch = t.aggregate.append(t.scratch[:0])
	}
	if len(t.scratch) > MaxStateBytes {
		return nil, ErrStateSize
	}
	return append(appendBytes(appendTime(dst, start), t.scratch), later...), nil
}

// closeWindow yields the summary of the oldest window of a key.
func (t *Table) closeWindow(e *entry) {
	s := scanner{rest: e.state}
	start := s.time()
	end := start + t.settings.Window.Milliseconds()
	t.aggregate.read(s.bytes())
	names := slices.Clone(summaryFields)
	items := []value.Value{
		value.OfText(e.key), value.OfInt(start), value.OfInt(end),
		value.OfInt(int64(t.aggregate.count)),
	}
	for _, f := range t.aggregate.fields {
		path := strings.Split(string(f.name), pathSeparator)
		if above := slices.Index(names, path[0]); above >= 0 && len(path) > 1 {
			items[above] = withMember(items[above], path[1:], f.summary())
			continue
		}
		names, items = append(names, string(f.name)), append(items, f.summary())
	}
	t.yieldJSON(Result{Shape: WindowSummary, Key: e.key, Time: end, IsTimed: true},
		value.OfObject(names, items))
	e.state = assign(e.state, s.rest)
	e.isRemoved = len(e.state) == 0
}

// withMember returns an object with one more value at a path. A name that is taken by first or last
// keeps its meaning.
func withMember(object value.Value, path []string, v value.Value) value.Value {
	if slices.Contains(statistics[4:], path[0]) && object.Get(path[0]).Defined() {
		return object
	}
	var b value.Builder
	b.Merge(object)
	b.Put(path, v)
	return b.Object()
}

var statistics = []string{"min", "max", "avg", "sum", "first", "last"}

func (f *field) summary() value.Value {
	first, last := f.first.Unpack(), f.last.Unpack()
	if f.numbers == 0 {
		return value.OfObject(statistics[4:], []value.Value{first, last})
	}
	average := f.sum / float64(f.numbers)
	return value.OfObject(statistics, []value.Value{
		numberOf(f.min), numberOf(f.max), numberOf(average), numberOf(f.sum), first, last,
	})
}

// numberOf returns a whole number as an integer, so that it fits a column of either type. A sum
// that has overflowed is null.
func numberOf(f float64) value.Value {
	if f == math.Trunc(f) && math.Abs(f) <= 1<<53 {
		return value.OfInt(int64(f))
	}
	return value.OfAnyFloat(f)
}
