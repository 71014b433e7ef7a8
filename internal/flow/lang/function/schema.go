package function

import (
	"errors"

	"github.com/uniomq/unio/internal/flow/lang/schema"
	"github.com/uniomq/unio/internal/lib/value"
)

var schemaFunctions = []Function{
	{Name: "schema_decode", takes: "tt?t", call: named(decodeBy)},
	{Name: "schema_encode", takes: "tv?t", call: named(encodeBy)},
	{Name: "schema_check", takes: "tt?t", call: named(checkBy)},
	{Name: "spb_decode", takes: "t", call: sparkplug(true), Births: true},
	{Name: "spb_encode", takes: "o", call: fixed(schema.Sparkplug, encodeBy)},
	{Name: "sparkplug_decode", takes: "t", call: sparkplug(false), Births: true},
	{Name: "sparkplug_encode", takes: "o", call: fixed(schema.Sparkplug, encodeBy)},
	{Name: "cbor_decode", takes: "t", call: fixed(cbor, decodeBy)},
	{Name: "cbor_encode", takes: "v", call: fixed(cbor, encodeBy)},
}

func cbor() *schema.Schema { return schema.CBOR }

// coder does something with a value by a schema.
type coder func(e *Env, s *schema.Schema, v value.Value, message string) (value.Value, string)

// named returns a function whose first argument is the name of the schema.
func named(do coder) func(*Env, []value.Value) (value.Value, string) {
	return func(e *Env, a []value.Value) (value.Value, string) {
		s, message := e.Message.Schema(a[0].Text()), ""
		if s == nil {
			return wrong("there is no schema with this name")
		}
		if len(a) > 2 {
			message = a[2].Text()
		}
		return do(e, s, a[1], message)
	}
}

func fixed(s func() *schema.Schema, do coder) func(*Env, []value.Value) (value.Value, string) {
	return func(e *Env, a []value.Value) (value.Value, string) { return do(e, s(), a[0], "") }
}

// sparkplug returns a function that decodes Sparkplug B. strict says that it has no result if a
// metric needs a birth that a running flow does not know.
func sparkplug(strict bool) func(*Env, []value.Value) (value.Value, string) {
	return func(e *Env, a []value.Value) (value.Value, string) {
		var birth schema.Birth
		kept := false
		if e.Message.IsPayload(a[0].Text()) {
			birth, kept = e.Message.FindBirth()
		}
		v, err := schema.DecodeSparkplug(e.Budget, a[0].Text(), birth)
		switch {
		case err == nil:
		case !errors.Is(err, schema.ErrNoBirth):
			return wrong(err.Error())
		case strict && kept:
			return wrong(err.Error() + "; ask the edge node for a rebirth")
		}
		return v, ""
	}
}

func decodeBy(e *Env, s *schema.Schema, data value.Value, message string) (value.Value, string) {
	v, err := s.Decode(e.Budget, data.Text(), message)
	if err != nil {
		return wrong(err.Error())
	}
	return v, ""
}

func checkBy(e *Env, s *schema.Schema, data value.Value, message string) (value.Value, string) {
	_, err := s.Decode(e.Budget, data.Text(), message)
	return value.OfBool(err == nil), ""
}

func encodeBy(e *Env, s *schema.Schema, v value.Value, message string) (value.Value, string) {
	data, err := s.Encode(e.Budget, v, message)
	if err != nil {
		return wrong(err.Error())
	}
	return text(string(data))
}
