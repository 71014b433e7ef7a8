package schema

import (
	"fmt"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/uniomq/unio/internal/lib/value"
)

// example is a schema with a payload that fits, its value, and a payload that does not fit.
type example struct {
	*Schema
	data, want, wrong string
}

func examples(t testing.TB) []example {
	parse := func(kind, text string) *Schema {
		s, err := Parse(kind, text, "")
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	return []example{
		{
			parse("json", `{"properties": {"n": {"maximum": 200}}}`),
			`{"n":150}`, `{"n":150}`, `{"n":1e300}`,
		},
		{
			parse("protobuf", `syntax = "proto3"; package p; enum S { OFF = 0; ON = 1; }
				message M { int64 n = 1; S s = 2; map<string, bool> m = 3; int32 zero = 4; }`),
			"\x08\x96\x01\x10\x01\x1a\x05\x0a\x01a\x10\x01",
			`{"m":{"a":true},"n":150,"s":"ON","zero":0}`, "\x08",
		},
		{
			parse("avro", `{"type": "record", "name": "R", "fields": [{"name": "n", "type": "int"},
				{"name": "s", "type": ["null", "string"]}]}`),
			"\xac\x02\x02\x02a", `{"n":150,"s":"a"}`, "\x02\x00more",
		},
		{
			parse("avro", `{"type": "record", "name": "R", "namespace": "p", "fields": [
				{"name": "e", "type": {"type": "enum", "name": "q.E", "symbols": ["A", "B"]}},
				{"name": "f", "type": {"type": "map", "values": "q.E"}},
				{"name": "g", "type": {"type": "array", "items": ["double", "boolean", "R"]}}]}`),
			"\x02\x02\x02k\x00\x00\x04\x02\x01\x04\x00\x00\x00\x00",
			`{"e":"B","f":{"k":"A"},"g":[true,{"e":"A","f":{},"g":[]}]}`, "\x02\x00\x02\x06",
		},
		{CBOR, "\xa1\x61n\x82\x18\x96\x20", `{"n":[150,-1]}`, strings.Repeat("\x81", 999) + "\x00"},
		{
			Sparkplug(), "\x12\x07\x0a\x01t\x20\x03\x50\x15\x18\x02",
			`{"metrics":[{"datatype":3,"int_value":21,"name":"t"}],"seq":2}`,
			strings.Repeat("\x12\x00", 1<<20),
		},
	}
}

func TestPayloadsAreReadAndWritten(t *testing.T) {
	t.Parallel()
	for _, e := range examples(t) {
		v, err := e.Decode(new(value.Budget), e.data, "")
		if got, _ := v.AppendJSON(nil); err != nil || string(got) != e.want {
			t.Errorf("got %s, %v; want %s", got, err, e.want)
		}
		if got, err := e.Encode(new(value.Budget), v, ""); err != nil || string(got) != e.data {
			t.Errorf("%s is written as %q, %v", e.want, got, err)
		}
		if _, err := e.Decode(new(value.Budget), e.wrong, ""); err == nil {
			t.Errorf("%.20q fits", e.wrong)
		}
	}
}

// The guards that count must not change what fits, or why something does not.
func TestAGuardedSchemaSaysTheSame(t *testing.T) {
	t.Parallel()
	payloads := []string{
		`1`, `"abc"`, `{}`, `{"a":1}`, `{"a":"x"}`, `{"a":1,"long":2}`, `{"a":{"a":{"b":1}}}`,
		`{"type":1}`, `[]`, `[1,"x"]`, `[1,2,1.0]`, `[[1],[-1]]`, `[0,-0.0]`, `[[],[[]],"[",""]`,
		`[{"a":1,"b":2},{"b":2,"a":1}]`,
	}
	for _, text := range []string{
		`false`, `{"uniqueItems": true}`, `{"propertyNames": {"maxLength": 2}}`, `{"$ref": "#"}`,
		`{"allOf": [{"properties": {"a": true}}], "unevaluatedProperties": false}`,
		`{"anyOf": [{"prefixItems": [{"type": "integer"}]}], "unevaluatedItems": {"type": "string"}}`,
		`{"if": {"required": ["a"]}, "then": {"maxProperties": 1}, "else": {"not": {"const": 1}}}`,
		`{"contains": {"type": "string"}, "oneOf": [{"type": "array"}, {"minItems": 1}]}`,
		`{"$ref": "https://json-schema.org/draft/2020-12/schema"}`,
		`{"$dynamicAnchor": "n", "type": "object", "properties": {"a": {"$dynamicRef": "#n"}}}`,
		`{"$schema": "https://json-schema.org/draft/2019-09/schema", "$recursiveAnchor": true,
			"additionalProperties": false, "properties": {"a": {"$recursiveRef": "#"}}}`,
		`{"$schema": "http://json-schema.org/draft-07/schema", "format": "email",
			"items": [{"$ref": "#/definitions/s"}], "additionalItems": {"type": "string"},
			"dependencies": {"a": {"required": ["long"]}}, "definitions": {"s": {"minimum": 1}}}`,
	} {
		guarded, err := parseJSON(text)
		if err != nil {
			t.Fatal(err)
		}
		compiler := jsonschema.NewCompiler()
		if err := compiler.AddResource("unio:schema", guarded.document); err != nil {
			t.Fatal(err)
		}
		plain := compiler.MustCompile("unio:schema")
		for _, payload := range payloads {
			v, got := guarded.decode(new(value.Budget), payload, "")
			want := firstCause(plain.Validate(toGo(nil, v)))
			if fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("%s, %s: %v, want %v", text, payload, got, want)
			}
		}
	}
}

func TestASchemaReadsNoFile(t *testing.T) {
	t.Parallel()
	for _, c := range [][3]string{
		{"json", `{"$ref": "file:///etc/hostname"}`, "no URLLoader"},
		{"protobuf", `syntax = "proto3"; import "sparkplug.proto"; message M {}`, "not exist"},
	} {
		if _, err := Parse(c[0], c[1], ""); err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%s: %v", c[0], err)
		}
	}
}

// No payload ends the process, and no error is long.
func FuzzDecode(f *testing.F) {
	all := examples(f)
	f.Add(`{"n":1e999999999}`)
	f.Add("\x10\x01\x10\x01\x1a\x05\n\x01a\b\x01") // a map's key again, with another wire type
	for _, e := range all {
		f.Add(e.data)
	}
	f.Fuzz(func(t *testing.T, data string) {
		for _, e := range all {
			_, err := e.Decode(new(value.Budget), data, "")
			if err != nil && len(err.Error()) > 1200 {
				t.Error(err)
			}
			if a, ok := e.format.(*avroFormat); ok { // it is read as the library does
				w := avroReader{f: a, rest: []byte(data)}
				w.read(a.root, 0)
				rest, err := a.Decode([]byte(data), new(any))
				if err == nil && (w.broken || len(w.rest) != len(rest)) {
					t.Errorf("the walk leaves %d bytes, not %d", len(w.rest), len(rest))
				}
			}
		}
	})
}
