package schema

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/uniomq/unio/internal/lib/value"
)

func (f *protobufFormat) encode(b *value.Budget, v value.Value, message string) ([]byte, error) {
	m, err := f.empty(message)
	if err != nil {
		return nil, err
	}
	return protoWriter{f: f, b: b}.message(nil, m.Descriptor(), v)
}

// protoWriter appends values as fieldsOf makes them, and as the JSON of protobuf has them. The
// library knows only the latter, and writes the fields of a oneof out of their order.
type protoWriter struct {
	f     *protobufFormat
	b     *value.Budget
	plain bool // well-known types must have their fields, like all others
}

// message appends a message. A well-known type may also have its form in JSON, such as a text for a
// Timestamp.
func (w protoWriter) message(
	dst []byte, d protoreflect.MessageDescriptor, v value.Value,
) ([]byte, error) {
	if w.plain || d.ParentFile().Package() != "google.protobuf" {
		return w.fields(dst, d, v)
	}
	if w.plain = true; v.Len() > 0 || d.Name() != "Value" {
		if out, err := w.fields(dst, d, v); err == nil {
			return out, nil
		}
	}
	m := dynamicpb.NewMessage(d)
	text, err := w.b.AppendJSON(nil, v)
	if err == nil {
		w.b.Alloc(1, messageBytes)
		w.f.countText(w.b, text)
		err = protojson.Unmarshal(text, m)
	}
	if err != nil {
		return nil, err
	}
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend(dst, m)
}

// setField is a field with its value.
type setField struct {
	protoreflect.FieldDescriptor
	value value.Value
}

var (
	errNoField = errors.New("the schema has no such field")
	errTwice   = errors.New("the field has a value already, or another one of its oneof")
)

// fields appends the members of an object, in the order of their numbers.
func (w protoWriter) fields(
	dst []byte, d protoreflect.MessageDescriptor, v value.Value,
) ([]byte, error) {
	all, err := w.set(d, v)
	if err != nil {
		return nil, err
	}
	for _, f := range all {
		if dst, err = w.field(dst, f); err != nil {
			return nil, inside{string(f.Name()), err}
		}
	}
	required := d.RequiredNumbers()
	for i := range required.Len() {
		w.b.Spend(1 + len(all)/8)
		number := required.Get(i)
		if !slices.ContainsFunc(all, func(f setField) bool { return f.Number() == number }) {
			return nil, fmt.Errorf("the field %s is required", d.Fields().ByNumber(number).Name())
		}
	}
	return dst, nil
}

// set returns the fields for which an object has values.
func (w protoWriter) set(d protoreflect.MessageDescriptor, v value.Value) ([]setField, error) {
	if v.Kind() != value.Object {
		return nil, misfit{"an object", v.Kind()}
	}
	w.b.Alloc(1+v.Len(), value.MemberBytes)
	all := make([]setField, 0, v.Len())
	for key, member := range v.Members() {
		w.b.Spend(8 + len(all)/4 + len(key)/16)
		f := cmp.Or(d.Fields().ByName(protoreflect.Name(key)), d.Fields().ByJSONName(key))
		_, isFloat := member.AnyFloat()
		switch {
		case member.Kind() == value.Undefined:
			continue
		case f == nil:
			return nil, inside{key, errNoField}
		case member.Kind() == value.Null && !isFloat && !holdsNull(f):
			continue
		case w.f.sparkplug && member.IsLookedUp() && w.b.Get(v, "alias").Defined():
			continue
		case slices.ContainsFunc(all, func(g setField) bool {
			return g.FieldDescriptor == f ||
				f.ContainingOneof() != nil && f.ContainingOneof() == g.ContainingOneof()
		}):
			return nil, inside{key, errTwice}
		case w.f.sparkplug && member.Int() < 0:
			member = unsigned(f, member, cmp.Or(v.Get("datatype").Int(), v.Get("type").Int()))
		}
		all = append(all, setField{f, member})
	}
	slices.SortFunc(all, func(x, y setField) int { return cmp.Compare(x.Number(), y.Number()) })
	return all, nil
}

func holdsNull(f protoreflect.FieldDescriptor) bool {
	if m := f.Message(); m != nil {
		return m.FullName() == "google.protobuf.Value" && !f.IsList()
	}
	return f.Enum() != nil && f.Enum().FullName() == "google.protobuf.NullValue" && !f.IsList()
}

func (w protoWriter) field(dst []byte, f setField) (_ []byte, err error) {
	switch v := f.value; {
	case f.IsMap():
		return w.entries(dst, f)
	case !f.IsList():
		return w.tagged(dst, f.FieldDescriptor, v, !f.HasPresence())
	case v.Kind() != value.Array:
		return nil, misfit{"an array", v.Kind()}
	case v.Len() == 0:
		return dst, nil
	case f.IsPacked():
		dst = protowire.AppendTag(dst, f.Number(), protowire.BytesType)
	}
	start := len(dst)
	for item := range f.value.Items() {
		if f.IsPacked() {
			dst, _, err = w.single(dst, f.FieldDescriptor, item)
		} else {
			dst, err = w.tagged(dst, f.FieldDescriptor, item, false)
		}
		if err != nil {
			return nil, err
		}
	}
	if f.IsPacked() {
		dst = w.sized(dst, start)
	}
	return dst, nil
}

// entries appends a map, in the order of its keys.
func (w protoWriter) entries(dst []byte, f setField) (_ []byte, err error) {
	if f.value.Kind() != value.Object {
		return nil, misfit{"an object", f.value.Kind()}
	}
	w.b.Alloc(f.value.Len(), 2*value.ItemBytes)
	all := make([][2]value.Value, 0, f.value.Len())
	for name, member := range f.value.Members() {
		w.b.Spend(16 + len(name)/4)
		key := value.OfText(name)
		if f.MapKey().Kind() != protoreflect.StringKind {
			key, _ = w.b.Parse(name) // undefined fits no type
		}
		if member.Kind() != value.Undefined {
			all = append(all, [2]value.Value{key, member})
		}
	}
	slices.SortStableFunc(all, func(x, y [2]value.Value) int {
		return cmp.Or(cmp.Compare(x[0].Text(), y[0].Text()), w.b.Compare(x[0], y[0]))
	})
	for _, entry := range all {
		dst = protowire.AppendTag(dst, f.Number(), protowire.BytesType)
		start := len(dst)
		if dst, err = w.tagged(dst, f.MapKey(), entry[0], false); err == nil {
			dst, err = w.tagged(dst, f.MapValue(), entry[1], false)
		}
		if err != nil {
			return nil, err
		}
		dst = w.sized(dst, start)
	}
	return dst, nil
}

// sized puts its length before what begins at start.
func (w protoWriter) sized(dst []byte, start int) []byte {
	w.b.Spend((len(dst) - start) / 256)
	var room [10]byte
	return slices.Insert(dst, start, protowire.AppendVarint(room[:0], uint64(len(dst)-start))...)
}

// tagged appends one value with its tag. sparse leaves it out if it is zero.
func (w protoWriter) tagged(
	dst []byte, f protoreflect.FieldDescriptor, v value.Value, sparse bool,
) ([]byte, error) {
	before := len(dst)
	dst = protowire.AppendTag(dst, f.Number(), 0)
	start := len(dst)
	dst, wire, err := w.single(dst, f, v)
	if err != nil {
		return nil, err
	}
	dst[before] |= byte(wire) // the lowest bits of the tag
	if sparse && !slices.ContainsFunc(dst[start:], func(c byte) bool { return c != 0 }) {
		return dst[:before], nil
	}
	return dst, nil
}

// single appends one value without a tag.
func (w protoWriter) single(
	dst []byte, f protoreflect.FieldDescriptor, v value.Value,
) (_ []byte, _ protowire.Type, err error) {
	w.b.Spend(4)
	w.b.Alloc(1, 16)
	switch start, kind := len(dst), f.Kind(); {
	case kind == protoreflect.GroupKind:
		dst, err = w.fields(dst, f.Message(), v)
		return protowire.AppendTag(dst, f.Number(), protowire.EndGroupType),
			protowire.StartGroupType, err
	case kind == protoreflect.MessageKind:
		if dst, err = w.message(dst, f.Message(), v); err != nil {
			return nil, 0, err
		}
		return w.sized(dst, start), protowire.BytesType, nil
	case kind == protoreflect.StringKind && v.Kind() == value.Text:
		w.b.Alloc(len(v.Text()), 2)
		if f.Syntax() != protoreflect.Proto2 && !utf8.ValidString(v.Text()) {
			err = errors.New("the text is not UTF-8")
		}
		return protowire.AppendString(dst, v.Text()), protowire.BytesType, err
	case kind == protoreflect.BytesKind && v.Kind() == value.Text:
		data, err := fromBase64(w.b, v.Text())
		return protowire.AppendBytes(dst, data), protowire.BytesType, err
	}
	n, ok := w.number(f, v)
	if !ok {
		return nil, 0, misfit{f.Kind().String(), v.Kind()}
	}
	switch f.Kind() {
	case protoreflect.FloatKind, protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
		return protowire.AppendFixed32(dst, uint32(n)), protowire.Fixed32Type, nil
	case protoreflect.DoubleKind, protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind:
		return protowire.AppendFixed64(dst, n), protowire.Fixed64Type, nil
	case protoreflect.Sint32Kind, protoreflect.Sint64Kind:
		n = protowire.EncodeZigZag(int64(n))
	default:
	}
	return protowire.AppendVarint(dst, n), protowire.VarintType, nil
}

// number returns the bits of a value that is a number on the wire.
func (w protoWriter) number(f protoreflect.FieldDescriptor, v value.Value) (uint64, bool) {
	w.b.Scan(v.Text())
	if f.Enum() != nil && (v.Kind() == value.Text || holdsNull(f) && !v.Defined()) {
		known := f.Enum().Values().ByName(protoreflect.Name(cmp.Or(v.Text(), "NULL_VALUE")))
		if known == nil {
			return 0, false
		}
		return uint64(known.Number()), true
	}
	if f.Kind() == protoreflect.BoolKind {
		return protowire.EncodeBool(v.Bool()), v.Kind() == value.Bool
	}
	if s := v.Text(); s == "NaN" || s == "Infinity" || s == "-Infinity" {
		x, _ := strconv.ParseFloat(s, 64)
		v = value.OfAnyFloat(x)
	} else if s != "" { // a number may be a text
		v, _ = w.b.Parse(s)
	}
	switch x, isFloat := v.AnyFloat(); f.Kind() {
	case protoreflect.FloatKind:
		tooLarge := v.IsNumber() && math.IsInf(float64(float32(x)), 0)
		return uint64(math.Float32bits(float32(x))), isFloat && !tooLarge
	case protoreflect.DoubleKind:
		return math.Float64bits(x), isFloat
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind,
		protoreflect.EnumKind:
		return integerOf(w.b, v, 32, true)
	case protoreflect.Int64Kind, protoreflect.Sint64Kind, protoreflect.Sfixed64Kind:
		return integerOf(w.b, v, 64, true)
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return integerOf(w.b, v, 32, false)
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return integerOf(w.b, v, 64, false)
	default:
		return 0, false
	}
}
