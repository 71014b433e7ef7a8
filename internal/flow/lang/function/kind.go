package function

import (
	"math"
	"strconv"
	"strings"

	"github.com/uniomq/unio/internal/lib/value"
)

var typeFunctions = []Function{
	{Name: "is_null", takes: "v", picks: true, call: is(value.Undefined)},
	{Name: "is_null_var", takes: "v", picks: true, call: is(value.Undefined, value.Null)},
	{
		Name:  "is_not_null",
		takes: "v", picks: true,
		call: is(
			value.Null,
			value.Bool,
			value.Int,
			value.Float,
			value.Text,
			value.Array,
			value.Object,
		),
	},
	{
		Name:  "is_not_null_var",
		takes: "v", picks: true,
		call: is(value.Bool, value.Int, value.Float, value.Text, value.Array, value.Object),
	},
	{Name: "isNull", takes: "v", picks: true, call: is(value.Null)},
	{Name: "isUndefined", takes: "v", picks: true, call: is(value.Undefined)},
	{Name: "is_str", takes: "v", picks: true, call: is(value.Text)},
	{Name: "is_bool", takes: "v", picks: true, call: is(value.Bool)},
	{Name: "is_int", takes: "v", picks: true, call: isInteger(true)},
	{Name: "is_float", takes: "v", picks: true, call: isInteger(false)},
	{Name: "is_num", takes: "v", picks: true, call: is(value.Int, value.Float)},
	{Name: "is_map", takes: "v", picks: true, call: is(value.Object)},
	{Name: "is_array", takes: "v", picks: true, call: is(value.Array)},
	{Name: "is_json", takes: "t", picks: true, call: isJSON},
	{Name: "coalesce", takes: "v*", picks: true, call: coalesce(false)},
	{Name: "coalesce_ne", takes: "v*", picks: true, call: coalesce(true)},
	{Name: "get_or_default", takes: "vv", picks: true, call: nanvl},
	{Name: "null", takes: "", call: undefined},
	{Name: "str", takes: "v", call: toText},
	{Name: "str_utf8", takes: "v", call: toText},
	{Name: "bool", takes: "v", call: toBool},
	{Name: "int", takes: "v", call: toInt},
	{Name: "float", takes: "v?i", call: toFloat},
	{Name: "float2str", takes: "ni", call: floatText},
	{Name: "map", takes: "v", picks: true, call: toObject},
	{Name: "cast", takes: "vt", call: cast},
}

func is(kinds ...value.Kind) func(*Env, []value.Value) (value.Value, string) {
	var set uint
	for _, k := range kinds {
		set |= 1 << k
	}
	return func(_ *Env, a []value.Value) (value.Value, string) {
		return value.OfBool(set&(1<<a[0].Kind()) != 0), ""
	}
}

// isInteger returns a function that looks for integers, or for the other numbers.
func isInteger(want bool) func(*Env, []value.Value) (value.Value, string) {
	return func(e *Env, a []value.Value) (value.Value, string) {
		e.Scan(a[0].Digits())
		return value.OfBool(a[0].IsNumber() && a[0].IsInteger() == want), ""
	}
}

func isJSON(e *Env, a []value.Value) (value.Value, string) {
	return value.OfBool(e.Message.Parse(a[0].Text()).Kind() != value.Undefined), ""
}

func undefined(*Env, []value.Value) (value.Value, string) { return value.Value{}, "" }

func coalesce(full bool) func(*Env, []value.Value) (value.Value, string) {
	return func(e *Env, a []value.Value) (value.Value, string) {
		if len(a) == 1 && a[0].Kind() == value.Array {
			a = e.List(a[0])
		}
		for _, v := range a {
			empty := v.Kind() == value.Text && v.Text() == ""
			if v.Kind() != value.Undefined && (!full || !empty) {
				return v, ""
			}
		}
		return value.Value{}, ""
	}
}

func toText(e *Env, a []value.Value) (value.Value, string) {
	s, ok := e.TextOf(a[0])
	if !ok {
		return wrong("this value cannot be a text")
	}
	return text(s)
}

func toBool(_ *Env, a []value.Value) (value.Value, string) {
	switch v := a[0]; {
	case v.Kind() == value.Bool:
		return v, ""
	case v.IsNumber() && (v.Float() == 0 || v.Float() == 1):
		return value.OfBool(v.Float() == 1), ""
	case v.Text() == "true", v.Text() == "false":
		return value.OfBool(v.Text() == "true"), ""
	default:
		return wrong("expected true, false, 0 or 1")
	}
}

// numeric returns the number that a value stands for.
func (e *Env) numeric(v value.Value) (value.Value, bool) {
	switch v.Kind() {
	case value.Text:
		return e.ParseNumber(v.Text())
	case value.Bool:
		if v.Bool() {
			return value.OfInt(1), true
		}
		return value.OfInt(0), true
	default:
		return v, v.IsNumber()
	}
}

func toInt(e *Env, a []value.Value) (value.Value, string) {
	v, ok := e.numeric(a[0])
	switch {
	case !ok:
		return wrong("expected a number, or a text that is one")
	case v.Kind() == value.Int:
		return value.OfInt(v.Int()), ""
	case v.IsBig():
		return v, ""
	default:
		return whole(math.Floor(v.Float())), ""
	}
}

func toFloat(e *Env, a []value.Value) (value.Value, string) {
	v, ok := e.numeric(a[0])
	if !ok {
		return wrong("expected a number, or a text that is one")
	}
	if len(a) == 1 {
		return number(v.Float())
	}
	e.Spend(fixedSteps + decimals(a[1]))
	s := strconv.FormatFloat(v.Float(), 'f', decimals(a[1]), 64)
	f, _ := strconv.ParseFloat(s, 64) // it was just written
	return number(f)
}

// decimals returns a number of decimals that makes sense.
func decimals(v value.Value) int { return int(min(max(v.Int(), 0), 253)) }

func floatText(e *Env, a []value.Value) (value.Value, string) {
	e.Spend(fixedSteps + decimals(a[1]))
	return value.OfText(string(appendRounded(nil, a[0].Float(), decimals(a[1])))), ""
}

func toObject(e *Env, a []value.Value) (value.Value, string) {
	v, ok := e.object(a[0])
	if !ok {
		return wrong("expected an object, or a text that is one in JSON")
	}
	return v, ""
}

func cast(e *Env, a []value.Value) (value.Value, string) {
	v := a[0]
	switch a[1].Text() {
	case "string", "nvarchar", "text", "ntext", "varchar":
		return toText(e, a)
	case "int", "integer":
		return toInt(e, a)
	case "decimal", "double":
		n, ok := e.numeric(v)
		if !ok {
			return wrong("expected a number, or a text that is one")
		}
		return n, ""
	case "bool", "boolean":
		if v.IsNumber() {
			return value.OfBool(v.Float() != 0), ""
		}
		return toBool(e, []value.Value{value.OfText(strings.ToLower(mustText(e, v)))})
	default:
		return wrong("expected the type string, int, decimal or boolean")
	}
}

// mustText returns a value as text, or "" for one that cannot be a text.
func mustText(e *Env, v value.Value) string {
	s, _ := e.TextOf(v)
	return s
}
