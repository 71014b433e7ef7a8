package schema

import (
	"encoding/hex"
	"errors"
	"math"
	"math/big"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"
	"github.com/twmb/avro"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/uniomq/unio/internal/lib/value"
)

func mustParse(t *testing.T, kind, text string) *Schema {
	t.Helper()
	s, err := Parse(kind, text, "")
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func asJSON(v value.Value) string {
	text, _ := v.AppendJSON(nil)
	return string(text)
}

// staysTheSame checks that payloads of another encoder are written as they were read.
func staysTheSame(t *testing.T, s *Schema, payload func(random) ([]byte, error)) {
	t.Helper()
	for seed := range uint64(200) {
		data, err := payload(random{rand.New(rand.NewPCG(seed, 0))})
		if err != nil {
			t.Fatal(err)
		}
		v, err := s.Decode(new(value.Budget), string(data), "")
		again, also := s.Encode(new(value.Budget), v, "")
		if err = errors.Join(err, also); err != nil || string(again) != string(data) {
			t.Fatalf("seed %d: %v\n%s\n%x is written as\n%x", seed, err, asJSON(v), data, again)
		}
	}
}

type random struct{ *rand.Rand }

// integer returns one of any size.
func (r random) integer() int64 { return int64(r.Uint64()) >> r.IntN(65) }

func (r random) float() float64 {
	return []float64{0, math.Inf(-1), math.Copysign(0, -1), r.NormFloat64(), 1e30}[r.IntN(5)]
}

func (r random) text() string { return []string{"", "abcd", "é\x00", "1"}[r.IntN(4)] }

func (r random) bytes(n int) []byte {
	data := make([]byte, n)
	for i := range data {
		data[i] = byte(r.Uint32())
	}
	return data
}

func (r random) avro(f *avroFormat, n *avro.SchemaNode) any {
	if named := f.named[n]; named != nil {
		n = named
	}
	switch n.Type {
	case "boolean":
		return r.IntN(2) == 0
	case "int":
		return int32(r.integer())
	case "long":
		return r.integer()
	case "float":
		return float32(r.float())
	case "double":
		return r.float()
	case "string":
		return r.text()
	case "bytes", "fixed":
		if strings.HasSuffix(n.LogicalType, "decimal") {
			return new(big.Rat).SetFrac64(r.integer(), 100)
		}
		return r.bytes(max(n.Size, r.IntN(4)))
	case "enum":
		return n.Symbols[r.IntN(len(n.Symbols))]
	case "array":
		return []any{r.avro(f, n.Items), r.avro(f, n.Items)}[:r.IntN(3)]
	case "map":
		return map[string]any{"z": r.avro(f, n.Values), "a": r.avro(f, n.Values)}
	case "union":
		branch := &n.Branches[r.IntN(len(n.Branches))]
		if branch.Type == "null" {
			return nil
		}
		return map[string]any{branch.Type: r.avro(f, branch)}
	}
	all := make(map[string]any)
	for i := range n.Fields {
		all[n.Fields[i].Name] = r.avro(f, &n.Fields[i].Type)
	}
	return all
}

func TestAvroIsWrittenAsItWasRead(t *testing.T) {
	t.Parallel()
	logical := func(of, name string) string {
		return `{"type": "` + of + `", "logicalType": "` + name + `"}`
	}
	var fields []string
	for i, kind := range []string{
		`"boolean"`, `"int"`, `"long"`, `"float"`, `"double"`, `"string"`, `"bytes"`,
		`{"type": "fixed", "name": "F", "size": 6}`,
		`{"type": "enum", "name": "E", "symbols": ["A", "B"]}`,
		logical("int", "date"), logical("int", "time-millis"), logical("long", "time-micros"),
		logical("long", "timestamp-millis"), logical("long", "timestamp-micros"),
		logical("long", "timestamp-nanos"), logical("long", "local-timestamp-micros"),
		logical("bytes", "big-decimal"),
		`{"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2}`,
		`{"type": "fixed", "name": "D", "size": 13, "logicalType": "decimal", "precision": 30, "scale": 4}`,
		`{"type": "fixed", "name": "U", "size": 16, "logicalType": "uuid"}`,
		`{"type": "fixed", "name": "P", "size": 12, "logicalType": "duration"}`,
		`{"type": "array", "items": ["null", "double", "long", "bytes", "string", "boolean"]}`,
		`{"type": "map", "values": ["string", "F"]}`, `["null", "R"]`,
	} {
		fields = append(fields, `{"name": "`+string(rune('z'-i))+`", "type": `+kind+`}`)
	}
	s := mustParse(t, "avro",
		`{"type": "record", "name": "R", "fields": [`+strings.Join(fields, ",")+`]}`)
	f := s.format.(*avroFormat)
	staysTheSame(t, s, func(r random) ([]byte, error) { return f.Encode(r.avro(f, f.root)) })
}

func (r random) message(m protoreflect.Message, depth int) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		switch f := fields.Get(i); {
		case depth > 3 || r.IntN(3) == 0:
		case f.IsList():
			list := m.Mutable(f).List()
			for range r.IntN(3) {
				list.Append(r.field(f, list.NewElement(), depth))
			}
		case f.IsMap():
			all := m.Mutable(f).Map()
			for range r.IntN(4) {
				key := r.field(f.MapKey(), protoreflect.Value{}, depth).MapKey()
				all.Set(key, r.field(f.MapValue(), all.NewValue(), depth))
			}
		default:
			m.Set(f, r.field(f, m.NewField(f), depth))
		}
	}
}

func (r random) field(
	f protoreflect.FieldDescriptor, empty protoreflect.Value, depth int,
) protoreflect.Value {
	if f.Message() != nil {
		r.message(empty.Message(), depth+1)
		return empty
	}
	var v any
	switch kind := f.Kind().String(); {
	case kind == "uint32" || kind == "fixed32":
		v = uint32(r.integer())
	case kind == "uint64" || kind == "fixed64":
		v = uint64(r.integer())
	case strings.HasSuffix(kind, "32"):
		v = int32(r.integer())
	case strings.HasSuffix(kind, "64"):
		v = r.integer()
	default:
		v = map[string]any{
			"bool": r.IntN(2) == 0, "float": float32(r.float()), "double": r.float(),
			"string": r.text(), "bytes": r.bytes(r.IntN(4)),
			"enum": protoreflect.EnumNumber(r.IntN(3)),
		}[kind]
	}
	return protoreflect.ValueOf(v)
}

const everything = `syntax = "proto3";
	import "google/protobuf/timestamp.proto"; import "google/protobuf/duration.proto";
	import "google/protobuf/wrappers.proto"; import "google/protobuf/struct.proto";
	import "google/protobuf/any.proto"; import "google/protobuf/field_mask.proto";
	message M {
		int32 a = 1; int64 b = 2; uint32 c = 3; uint64 d = 4; sint32 e = 5; sint64 f = 6;
		fixed32 g = 7; fixed64 h = 8; sfixed32 i = 9; sfixed64 j = 10; float k = 11; double l = 12;
		bool m = 13; string n = 14; bytes o = 15; E p = 16; optional int32 q_r = 17;
		repeated sint32 s = 18; repeated string t = 19; map<int64, bytes> u = 20;
		map<bool, E> v = 21; google.protobuf.Timestamp at = 22; google.protobuf.Duration long = 23;
		google.protobuf.UInt64Value wrapped = 24; google.protobuf.Struct free = 25;
		google.protobuf.Any any = 26; google.protobuf.FieldMask mask = 27;
		oneof one { M inner = 30; double x = 31; }
	}
	enum E { OFF = 0; ON = 1; }`

func TestProtobufIsWrittenAsItWasRead(t *testing.T) {
	t.Parallel()
	for _, s := range []*Schema{mustParse(t, "protobuf", everything), Sparkplug()} {
		staysTheSame(t, s, func(r random) ([]byte, error) {
			m, _ := s.format.(*protobufFormat).empty("")
			r.message(m, 0)
			return proto.MarshalOptions{Deterministic: true}.Marshal(m)
		})
	}
}

func TestCBORIsWrittenAsItWasRead(t *testing.T) {
	t.Parallel()
	mode, _ := cbor.CanonicalEncOptions().EncMode()
	staysTheSame(t, CBOR, func(r random) ([]byte, error) {
		return mode.Marshal(map[string]any{"b": r.bytes(3), "a": []any{
			r.Uint64(), r.integer(), r.float(), r.text(), new(big.Int).SetBytes(r.bytes(12)), nil,
		}})
	})
}

func TestProtobufIsWrittenFromItsJSON(t *testing.T) {
	t.Parallel()
	s := mustParse(t, "protobuf", everything)
	for _, text := range []string{
		`{"a": "5", "b": 1e3, "d": "18446744073709551615", "qR": 0, "p": 1, "o": "-_8", "n": null}`,
		`{"at": "2024-02-23T15:56:30.5Z", "long": "1.5s", "wrapped": 7, "mask": "a,b"}`,
		`{"free": {"fields": {"a": 1}}, "k": "Infinity", "u": {"10": "", "2": "AA=="}}`,
		`{"a": 2147483648}`, `{"a": 1.5}`, `{"c": -1}`, `{"zz": 1}`, `{"x": 1, "inner": {}}`,
		`{"p": "MAYBE"}`, `{"n": 1}`, `{"s": [null]}`, `{"k": 1e39}`, `{"m": "true"}`, `[]`,
	} {
		m, _ := s.format.(*protobufFormat).empty("")
		wrong := protojson.Unmarshal([]byte(text), m)
		want, _ := proto.MarshalOptions{Deterministic: true}.Marshal(m)
		v, _ := value.Parse(text)
		got, err := s.Encode(new(value.Budget), v, "")
		if (err == nil) != (wrong == nil) || err == nil && string(got) != string(want) {
			t.Errorf("%s: %x, %v; want %x, %v", text, got, err, want, wrong)
		}
	}
}

func TestAvroIsWrittenFromOtherForms(t *testing.T) {
	t.Parallel()
	for _, c := range [][3]string{
		{`{"type": "int", "logicalType": "date"}`, `"1970-01-03"`, `2`},
		{`{"type": "long", "logicalType": "timestamp-micros"}`, `"1970-01-01T00:00:01Z"`, `1000000`},
		{`{"type": "bytes", "logicalType": "decimal", "precision": 5, "scale": 2}`, `"-1.50"`, `-1.5`},
		{`"bytes"`, `"abcd"`, `"YWJjZA=="`},
		{`{"type": "fixed", "name": "F", "size": 4}`, `"YWJjZA=="`, `"YWJjZA=="`},
		{`["null", "int", "double"]`, `{"double": 5}`, `5.0`},
		{`["null", "float"]`, `2`, `2.0`},
		{`{"type": "record", "name": "R", "fields": [{"name": "a", "type": "bytes", "default": "a"}]}`, `{}`, `{"a":"YQ=="}`},
		{`"int"`, `2147483648`, ``},
		{`{"type": "record", "name": "R", "fields": [{"name": "a", "type": "int"}]}`, `{}`, ``},
	} {
		s := mustParse(t, "avro", c[0])
		v, _ := value.Parse(c[1])
		data, err := s.Encode(new(value.Budget), v, "")
		if v, _ = s.Decode(new(value.Budget), string(data), ""); (err != nil) != (c[2] == "") ||
			err == nil && asJSON(v) != c[2] {
			t.Errorf("%s, %s: %s, %v", c[0], c[1], asJSON(v), err)
		}
	}
}

func sparkplugOf(t *testing.T, metrics string) []byte {
	t.Helper()
	v, err := value.Parse(`{"metrics": [` + metrics + `]}`)
	data, also := Sparkplug().Encode(new(value.Budget), v, "")
	if err = errors.Join(err, also); err != nil {
		t.Fatal(err)
	}
	return data
}

func TestSparkplugIsDecodedByItsDatatypesAndItsBirth(t *testing.T) {
	t.Parallel()
	birth := BirthOf(nil, sparkplugOf(t, `{"name": "a", "alias": 0, "datatype": 3, "int_value": 1},
		{"name": "u", "alias": 2, "datatype": 8},
		{"name": "x", "alias": 3}, {"name": "y", "alias": 3},
		{"name": "t", "alias": 4, "template_value": {"metrics": [{"name": "m", "datatype": 4}]}}`))
	for _, c := range []struct {
		metrics, want string
		open          bool
	}{
		{`{"name": "n", "datatype": 1, "int_value": 251}`, `"int_value":-5`, false},
		{`{"name": "n", "datatype": 2, "int_value": 4294967291}`, `"int_value":-5`, false},
		{`{"name": "n", "datatype": 7, "int_value": 4294967291}`, `"int_value":4294967291`, false},
		{`{"alias": 0, "int_value": -5}`, `"int_value":-5,"name":"a"`, false},
		{`{"name": "a", "int_value": -5}`, `"int_value":-5`, false},
		{`{"alias": 2, "long_value": 18446744073709551611}`, `:18446744073709551611,"name":"u"`, false},
		{`{"alias": 4, "template_value": {"metrics": [{"name": "m", "long_value": -5}]}}`, `:-5`, false},
		{`{"alias": 4, "template_value": {"parameters": [{"type": 3, "int_value": -5}]}}`, `:-5`, false},
		{`{"name": "n", "properties": {"values": [{"type": 4, "long_value": -5}]}}`, `:-5`, false},
		{`{"name": "n", "dataset_value": {"types": [3], "rows": [{"elements": [{"int_value": -5}]}]}}`, `:-5`, false},
		{`{"alias": 9}`, `[{"alias":9}]`, true},
		{`{"alias": 3}`, `[{"alias":3}]`, true},
		{`{"name": "n", "int_value": -5}`, `4294967291`, true},
	} {
		data := sparkplugOf(t, c.metrics)
		v, err := DecodeSparkplug(new(value.Budget), string(data), birth)
		if !strings.Contains(asJSON(v), c.want) || errors.Is(err, ErrNoBirth) != c.open {
			t.Errorf("%s: %s, %v", c.metrics, asJSON(v), err)
		}
		again, err := Sparkplug().Encode(new(value.Budget), v, "")
		if string(again) != string(data) && !strings.Contains(c.metrics, "251") {
			t.Errorf("%s is written as %s, %v", c.metrics, hex.EncodeToString(again), err)
		}
	}
	v, _ := value.Parse(`{"metrics": [{"datatype": 7, "int_value": -5}]}`)
	if _, err := Sparkplug().Encode(new(value.Budget), v, ""); err == nil {
		t.Error("a UInt32 may be negative")
	}
}
