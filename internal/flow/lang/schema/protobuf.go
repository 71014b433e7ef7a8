package schema

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/uniomq/unio/internal/lib/value"
)

type protobufFormat struct {
	file   linker.File
	usual  string // the type for calls that name none
	hasAny bool
	// sparkplug says that unsigned fields may hold integers with a sign
	sparkplug bool
}

func parseProtobuf(text, message string) (*protobufFormat, error) {
	const name = "schema.proto"
	c := protocompile.Compiler{
		Resolver: protocompile.WithStandardImports(&protocompile.SourceResolver{
			Accessor: protocompile.SourceAccessorFromMap(map[string]string{name: text}),
		}),
	}
	files, err := c.Compile(context.Background(), name)
	if err != nil {
		return nil, err
	}
	f := &protobufFormat{
		file: files[0], usual: message, hasAny: strings.Contains(text, "protobuf/any.proto"),
	}
	if all := f.file.Messages(); message == "" && all.Len() > 0 {
		f.usual = string(all.Get(0).Name())
	}
	_, err = f.empty("")
	return f, err
}

// empty returns a new message of a type, whose name may begin with the package.
func (f *protobufFormat) empty(name string) (*dynamicpb.Message, error) {
	short := protoreflect.FullName(cmp.Or(name, f.usual))
	for _, full := range []protoreflect.FullName{short, f.file.Package() + "." + short} {
		if d, ok := f.file.FindDescriptorByName(full).(protoreflect.MessageDescriptor); ok {
			return dynamicpb.NewMessage(d), nil
		}
	}
	return nil, fmt.Errorf("the schema has no message %q", short)
}

func (f *protobufFormat) decode(b *value.Budget, data, message string) (value.Value, error) {
	m, err := f.empty(message)
	if err == nil {
		wire := []byte(data)
		countFields(b, m.Descriptor(), wire, 0)
		err = proto.UnmarshalOptions{RecursionLimit: deepestMessage}.Unmarshal(wire, m)
	}
	if err != nil {
		return value.Value{}, err
	}
	return fieldsOf(b, m), nil
}

const (
	deepestMessage = value.MaxDepth / 2
	// the memory of a message, of a field, and of a number in a packed field, in package dynamicpb.
	// The last two include an item of the value that is made of it.
	messageBytes, fieldBytes, packedBytes = 512, 64, 96
)

// countFields counts what the library makes of a message. It stops where the library fails.
func countFields(b *value.Budget, d protoreflect.MessageDescriptor, data []byte, depth int) {
	b.Alloc(1, messageBytes)
	for len(data) > 0 && depth <= deepestMessage {
		number, wire, tag := protowire.ConsumeTag(data)
		if tag < 0 {
			return
		}
		size := protowire.ConsumeFieldValue(number, wire, data[tag:])
		if size < 0 {
			return
		}
		b.Spend(8)
		b.Alloc(1, fieldBytes)
		field, inner := d.Fields().ByNumber(number), data[tag:tag+size]
		if data = data[tag+size:]; wire == protowire.BytesType {
			inner, _ = protowire.ConsumeBytes(inner)
		} else if wire == protowire.StartGroupType {
			b.Spend(size / 4)
		} else {
			continue
		}
		switch {
		case field == nil:
		case field.Message() != nil:
			countFields(b, field.Message(), inner, depth+1)
		case field.IsList():
			b.Alloc(packed(field.Kind(), inner), packedBytes)
		}
	}
}

// packed returns how many items a repeated field has in some bytes.
func packed(kind protoreflect.Kind, data []byte) (items int) {
	switch kind {
	case protoreflect.StringKind, protoreflect.BytesKind:
		return 1
	case protoreflect.FloatKind, protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
		return len(data) / 4
	case protoreflect.DoubleKind, protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind:
		return len(data) / 8
	default:
		for _, c := range data {
			items += int(^c >> 7) // the last byte of a number
		}
		return items
	}
}

// countText counts what the library makes of JSON.
func (f *protobufFormat) countText(b *value.Budget, text []byte) {
	count := func(s string) int { return bytes.Count(text, []byte(s)) }
	b.Alloc(count("{")+count("["), messageBytes)
	b.Alloc(count(","), fieldBytes)
	if b.Spend(len(text)); f.hasAny { // it reads what is in an Any once more
		b.SpendProduct(len(text), min(count("{"), value.MaxDepth), 4)
	}
}

// fieldsOf returns the fields of a message. The JSON of protobuf would have large integers as
// texts, which a condition cannot compare.
func fieldsOf(b *value.Budget, m protoreflect.Message) value.Value {
	fields := m.Descriptor().Fields()
	b.Spend(2 * fields.Len())
	var all []member
	for i := range fields.Len() {
		f := fields.Get(i)
		if f.HasPresence() && !m.Has(f) {
			continue
		}
		switch v, name := m.Get(f), string(f.Name()); {
		case f.IsList():
			b.Alloc(1, value.BodyBytes)
			items := make([]value.Value, v.List().Len())
			for i := range items {
				items[i] = single(b, f, v.List().Get(i))
			}
			all = append(all, member{name, value.OfArray(items)})
		case f.IsMap():
			members := make([]member, 0, v.Map().Len())
			for key, v := range v.Map().Range {
				members = append(members, member{key.String(), single(b, f.MapValue(), v)})
			}
			all = append(all, member{name, objectOf(b, members)})
		default:
			all = append(all, member{name, single(b, f, v)})
		}
	}
	return objectOf(b, all)
}

// member is a member of an object.
type member struct {
	key   string
	value value.Value
}

// objectOf returns an object with the members in the order of their keys.
func objectOf(b *value.Budget, all []member) value.Value {
	b.Alloc(1, value.BodyBytes+len(all)*value.MemberBytes)
	b.Spend(4 * len(all))
	slices.SortFunc(all, func(x, y member) int { return strings.Compare(x.key, y.key) })
	keys, items := make([]string, len(all)), make([]value.Value, len(all))
	for i, m := range all {
		keys[i], items[i] = m.key, m.value
	}
	return value.OfObject(keys, items)
}

func single(b *value.Budget, f protoreflect.FieldDescriptor, v protoreflect.Value) value.Value {
	switch {
	case f.Message() != nil:
		return fieldsOf(b, v.Message())
	case f.Enum() == nil:
		return fromGo(b, v.Interface())
	}
	if known := f.Enum().Values().ByNumber(v.Enum()); known != nil {
		return value.OfText(string(known.Name()))
	}
	return value.OfInt(int64(v.Enum()))
}
