package schema

import (
	_ "embed"
	"errors"
	"fmt"
	"math"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/uniomq/unio/internal/lib/value"
)

//go:embed sparkplug.proto
var sparkplug string

// Sparkplug returns the Schema of the payloads of Sparkplug B. It decodes integers without their
// signs: see [DecodeSparkplug].
var Sparkplug = sync.OnceValue(func() *Schema {
	f, err := parseProtobuf(sparkplug, "")
	if err != nil {
		panic("schema: sparkplug.proto: " + err.Error())
	}
	f.sparkplug = true
	return &Schema{f}
})

// The datatypes from typeInt8 to typeInt64 have a sign. Their values are in unsigned fields, in
// two's complement. Those up to typeUInt64 have none.
const typeInt8, typeInt64, typeUInt64 = 1, 4, 8

// The numbers of some fields in sparkplug.proto.
const (
	fieldMetrics                                        = 2 // of a Payload and of a Template
	fieldName, fieldAlias, fieldDatatype, fieldTemplate = 1, 2, 4, 18
)

// unsigned returns a negative integer as a field has it, if its datatype may have a sign.
func unsigned(f protoreflect.FieldDescriptor, v value.Value, datatype int64) value.Value {
	switch {
	case datatype > typeInt64 && datatype <= typeUInt64:
	case f.Name() == "long_value":
		return value.OfUint(uint64(v.Int()))
	case f.Name() == "int_value" && v.Int() >= math.MinInt32:
		return value.OfUint(uint64(uint32(v.Int())))
	}
	return v
}

// Birth is what an NBIRTH or a DBIRTH says about metrics: their names, aliases and datatypes. Later
// messages may leave the names and the datatypes out. A Birth is a payload of Sparkplug B itself.
type Birth []byte

// BirthOf returns the Birth in a payload. It is empty if the payload is not Sparkplug B.
func BirthOf(b *value.Budget, payload []byte) Birth { return appendMetrics(b, nil, payload, 0) }

func appendMetrics(b *value.Budget, dst, data []byte, depth int) []byte {
	eachField(b, data, func(number protowire.Number, _, metric []byte) {
		if number != fieldMetrics || metric == nil || depth > deepestMessage/2 {
			return
		}
		b.Alloc(1, 2*value.ItemBytes)
		var kept []byte
		eachField(b, metric, func(number protowire.Number, whole, inner []byte) {
			switch number {
			case fieldName, fieldAlias, fieldDatatype:
				kept = append(kept, whole...)
			case fieldTemplate:
				kept = protowire.AppendTag(kept, number, protowire.BytesType)
				kept = protowire.AppendBytes(kept, appendMetrics(b, nil, inner, depth+1))
			default:
			}
		})
		b.Alloc(len(kept), 2)
		dst = protowire.AppendBytes(protowire.AppendTag(dst, number, protowire.BytesType), kept)
	})
	return dst
}

// eachField calls do with each field of a message, and with its content if it has a length.
func eachField(b *value.Budget, data []byte, do func(n protowire.Number, whole, inner []byte)) {
	for len(data) > 0 {
		number, wire, tag := protowire.ConsumeTag(data)
		if tag < 0 || wire == protowire.StartGroupType {
			return
		}
		size := protowire.ConsumeFieldValue(number, wire, data[tag:])
		if b.Spend(1); size < 0 {
			return
		}
		var inner []byte
		if wire == protowire.BytesType {
			inner, _ = protowire.ConsumeBytes(data[tag:])
		}
		do(number, data[:tag+size], inner)
		data = data[tag+size:]
	}
}

// declared is a metric of a Birth.
type declared struct {
	name, members []byte // members are those of a template, as a Birth
	datatype      int64
	twice         bool // another metric has the same alias or name
}

// find returns what the Birth says about some metrics. It keeps nothing of the others, so that a
// large Birth costs one pass.
func (birth Birth) find(b *value.Budget, metrics value.Value) map[string]*declared {
	b.Alloc(metrics.Len(), 3*goMemberBytes)
	found := make(map[string]*declared, metrics.Len())
	for m := range metrics.Items() {
		found[keyOf(b, m)] = nil
	}
	var key []byte
	eachField(b, birth, func(_ protowire.Number, _, metric []byte) {
		var d declared
		var alias uint64
		hasAlias := false
		eachField(b, metric, func(number protowire.Number, whole, inner []byte) {
			n, _ := protowire.ConsumeVarint(whole[1:])
			switch number {
			case fieldName:
				d.name = inner
			case fieldAlias:
				alias, hasAlias = n, true
			case fieldDatatype:
				d.datatype = int64(uint32(n))
			case fieldTemplate:
				d.members = inner
			default:
			}
		})
		note := func(key []byte) {
			if before, wanted := found[string(key)]; before != nil {
				before.twice = before.twice || string(before.name) != string(d.name)
			} else if wanted {
				found[string(key)] = new(d)
			}
		}
		b.Spend(2 + len(d.name)/32)
		key = append(append(key[:0], 'n'), d.name...)
		if note(key); hasAlias {
			note(protowire.AppendVarint(append(key[:0], 'a'), alias))
		}
	})
	return found
}

// keyOf returns the name of a decoded metric, or else its alias.
func keyOf(b *value.Budget, metric value.Value) string {
	alias, ok := integerOf(b, metric.Get("alias"), 64, false)
	if name := metric.Get("name").Text(); name != "" || !ok {
		b.Alloc(len(name), 1)
		return "n" + name
	}
	return string(protowire.AppendVarint([]byte{'a'}, alias))
}

// ErrNoBirth says that a metric lacks something that only its birth has.
var ErrNoBirth = errors.New("no birth that is known declares it")

// DecodeSparkplug returns the value of a payload, with the signs that its datatypes say, and with
// the names and datatypes that a birth has. If a metric stays without its name, or the sign of its
// value stays open, the value is still valid, and the error wraps ErrNoBirth.
func DecodeSparkplug(b *value.Budget, data string, birth Birth) (value.Value, error) {
	v, err := Sparkplug().Decode(b, data, "")
	if err != nil {
		return v, err
	}
	s := signer{b: b}
	return s.metrics(v, birth), s.err
}

// signer completes what was decoded by the schema.
type signer struct {
	b   *value.Budget
	err error
}

// metrics completes a payload or a template.
func (s *signer) metrics(of value.Value, birth Birth) value.Value {
	found := birth.find(s.b, of.Get("metrics"))
	return s.each(of, "metrics", func(_ int64, m value.Value) value.Value {
		d := found[keyOf(s.b, m)]
		if d == nil || d.twice {
			d = new(declared)
		}
		datatype := m.Get("datatype").Int()
		if datatype == 0 {
			datatype = d.datatype
		}
		alias, name := m.Get("alias"), m.Get("name").Text()
		switch {
		case name == "" && len(d.name) > 0:
			s.b.Alloc(len(d.name), 1)
			m = s.with(m, "name", value.OfLookedUp(string(d.name)))
		case s.err != nil:
		case name == "" && alias.Defined():
			s.err = fmt.Errorf("the alias %v has no name: %w", s.b.Big(alias), ErrNoBirth)
		case datatype == 0 && (m.Get("int_value").Int() > math.MaxInt32 ||
			m.Get("long_value").IsBig()):
			s.err = fmt.Errorf("%.100q may be negative, and has no datatype: %w", name, ErrNoBirth)
		}
		return s.metric(s.signed(m, datatype), d.members)
	})
}

// metric completes what a metric contains.
func (s *signer) metric(m value.Value, members Birth) value.Value {
	if p := m.Get("properties"); p.Defined() {
		m = s.with(m, "properties", s.properties(0, p))
	}
	if t := m.Get("template_value"); t.Defined() {
		m = s.with(m, "template_value", s.each(s.metrics(t, members), "parameters", s.property))
	}
	if t := m.Get("dataset_value"); t.Defined() {
		cell := func(i int64, v value.Value) value.Value {
			return s.signed(v, t.Get("types").Index(i).Int())
		}
		row := func(_ int64, v value.Value) value.Value { return s.each(v, "elements", cell) }
		m = s.with(m, "dataset_value", s.each(t, "rows", row))
	}
	return m
}

func (s *signer) properties(_ int64, set value.Value) value.Value {
	return s.each(set, "values", s.property)
}

// property completes a property, or the parameter of a template.
func (s *signer) property(_ int64, p value.Value) value.Value {
	if set := p.Get("propertyset_value"); set.Defined() {
		return s.with(p, "propertyset_value", s.properties(0, set))
	}
	if sets := p.Get("propertysets_value"); sets.Defined() {
		return s.with(p, "propertysets_value", s.each(sets, "propertyset", s.properties))
	}
	return s.signed(p, p.Get("type").Int())
}

// signed gives the integer in an object its sign. Some encoders fill only the bits of the datatype,
// others the whole field.
func (s *signer) signed(v value.Value, datatype int64) value.Value {
	if datatype < typeInt8 || datatype > typeInt64 {
		return v
	}
	for key, bits := range map[string]int{"int_value": 32, "long_value": 64} {
		n, ok := integerOf(s.b, v.Get(key), 64, false)
		unused := 64 - min(8<<(datatype-typeInt8), bits)
		if i := int64(n<<unused) >> unused; ok && i < 0 {
			return s.with(v, key, value.OfInt(i))
		}
	}
	return v
}

// each changes the items of an array in an object.
func (s *signer) each(
	of value.Value, key string, change func(int64, value.Value) value.Value,
) value.Value {
	items := s.b.List(of.Get(key))
	for i := range items {
		s.b.Spend(16)
		items[i] = change(int64(i), items[i])
	}
	return s.with(of, key, value.OfArray(items))
}

func (s *signer) with(object value.Value, key string, v value.Value) value.Value {
	return s.b.Put(object, []string{key}, v)
}
