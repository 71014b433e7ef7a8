package schema

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/avro"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/lib/value"
)

func (f *avroFormat) encode(b *value.Budget, v value.Value, _ string) ([]byte, error) {
	return avroWriter{f: f, b: b}.write(nil, f.root, v)
}

// avroWriter appends values.
type avroWriter struct {
	f     *avroFormat
	b     *value.Budget
	exact bool // it takes only values that avroReader makes of the type
	depth int
}

func (w avroWriter) write(dst []byte, n *avro.SchemaNode, v value.Value) ([]byte, error) {
	w.b.Spend(8)
	w.b.Alloc(1, 16)
	n = cmp.Or(w.f.named[n], n)
	if w.depth++; w.depth > 2*deepestAvro {
		return nil, misfit{"fewer levels", v.Kind()}
	}
	switch kind := v.Kind(); {
	case n.Type == "union":
		return w.union(dst, n, v)
	case kind == value.Object && (n.Type == "record" || n.Type == "error"):
		return w.record(dst, n, v)
	case kind == value.Array && n.Type == "array", kind == value.Object && n.Type == "map":
		return w.block(dst, n, v)
	}
	if out, ok := w.logical(dst, n, v); ok {
		return out, nil
	}
	if out, ok := w.single(dst, n, v); ok {
		return out, nil
	}
	return nil, misfit{cmp.Or(n.LogicalType, n.Type), v.Kind()}
}

// logical has the library write a decimal, a UUID, a duration, or a time that is a text.
func (w avroWriter) logical(dst []byte, n *avro.SchemaNode, v value.Value) ([]byte, bool) {
	s, isDecimal := w.f.logical[n], strings.HasSuffix(n.LogicalType, "decimal")
	var converted any
	switch {
	case s == nil || v.IsBase64():
		return nil, false
	case v.IsNumber() && isDecimal && (!w.exact || v.Kind() == value.Float):
		digits, _ := w.b.AppendJSON(nil, v)
		converted = json.Number(digits)
	case n.LogicalType == "duration":
		d, ok := durationOf(w.b, v.Text())
		if converted = d; !ok {
			return nil, false
		}
	case v.Kind() == value.Text && (!w.exact || n.LogicalType == "uuid"):
		converted = v.Text()
	default:
		return nil, false
	}
	size := len(v.Text()) + len(v.Digits()) + n.Size + n.Scale
	w.b.SpendProduct(size+64, size+64, 128)
	if isDecimal {
		w.b.Spend(1000)
	}
	data, err := s.Encode(converted)
	w.b.Alloc(len(data), 1)
	return append(dst, data...), err == nil
}

// isoDuration finds years, months, days, hours, minutes and seconds.
var isoDuration = lazyregexp.New(
	`^P(?:(\d+)Y)?(?:(\d+)M)?(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?$`)

// durationOf reads a duration of ISO 8601.
func durationOf(b *value.Budget, text string) (d avro.Duration, ok bool) {
	b.Search(len(text), 64)
	parts := isoDuration.FindStringSubmatch(text)
	var n [7]float64
	for i := 1; i < len(parts); i++ {
		n[i], _ = strconv.ParseFloat(parts[i], 64) // what is missing is 0
	}
	months, millis := 12*n[1]+n[2], math.Round(1000*(3600*n[4]+60*n[5]+n[6]))
	return avro.Duration{Months: uint32(months), Days: uint32(n[3]), Milliseconds: uint32(millis)},
		parts != nil && max(months, n[3], millis) <= math.MaxUint32
}

// single appends a value that contains no others, and reports whether it is of the type.
func (w avroWriter) single(dst []byte, n *avro.SchemaNode, v value.Value) ([]byte, bool) {
	f, isFloat := v.AnyFloat()
	isText := v.Kind() == value.Text
	switch n.Type {
	case "null":
		return dst, !v.Defined() && (!w.exact || !isFloat)
	case "boolean":
		if v.Bool() {
			return append(dst, 1), true
		}
		return append(dst, 0), v.Kind() == value.Bool
	case "int", "long":
		i, ok := integerOf(w.b, v, 64, true)
		return binary.AppendVarint(dst, int64(i)), ok && (!w.exact || v.Kind() == value.Int) &&
			(n.Type == "long" || int64(i) == int64(int32(i)))
	case "float":
		return binary.LittleEndian.AppendUint32(dst, math.Float32bits(float32(f))), isFloat &&
			(!w.exact || v.Kind() != value.Int && (float64(float32(f)) == f || math.IsNaN(f)))
	case "double":
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(f)),
			isFloat && (!w.exact || v.Kind() != value.Int)
	case "string":
		return w.text(dst, v.Text()), isText && (!w.exact || !v.IsBase64())
	case "enum":
		w.b.SpendProduct(len(n.Symbols), 1, 8)
		i := int64(slices.Index(n.Symbols, v.Text()))
		if v.Kind() == value.Int && !w.exact {
			i = v.Int()
		}
		return binary.AppendVarint(dst, i), i >= 0 && i < int64(len(n.Symbols))
	case "bytes", "fixed":
		// the text of a decimal is a number, not its bytes
		if !isText || !v.IsBase64() && (w.exact || strings.HasSuffix(n.LogicalType, "decimal")) {
			return nil, false
		}
		data := bytesOf(w.b, v)
		if n.Type == "bytes" {
			return append(binary.AppendVarint(dst, int64(len(data))), data...), true
		}
		if len(data) != n.Size && !v.IsBase64() { // it may have come by way of JSON
			data, _ = fromBase64(w.b, v.Text()) // then the length is wrong
		}
		return append(dst, data...), len(data) == n.Size
	}
	return nil, false
}

func (w avroWriter) text(dst []byte, s string) []byte {
	w.b.Alloc(len(s), 1)
	return append(binary.AppendVarint(dst, int64(len(s))), s...)
}

// union takes the first branch that the value may have come from, else the one that the value names
// as in {"int": 1}, else the first one that it can be converted to.
func (w avroWriter) union(dst []byte, n *avro.SchemaNode, v value.Value) ([]byte, error) {
	try := func(w avroWriter, v value.Value, tag string) (out []byte, ok bool) {
		for i := range n.Branches {
			branch := cmp.Or(w.f.named[&n.Branches[i]], &n.Branches[i])
			if tag != "" && !isCalled(branch, tag) {
				continue
			}
			if out, err := w.write(nil, branch, v); err == nil {
				w.b.Spend(len(out) / 64)
				return append(binary.AppendVarint(dst, int64(i)), out...), true
			}
		}
		return nil, false
	}
	exact := w
	exact.exact = true
	out, ok := try(exact, v, "")
	if !ok && !w.exact && v.Len() == 1 {
		for tag, inner := range v.Members() {
			if tag != "" {
				out, ok = try(w, inner, tag)
			}
		}
	}
	if !ok && !w.exact {
		out, ok = try(w, v, "")
	}
	if !ok {
		return nil, misfit{"a type of the union", v.Kind()}
	}
	return out, nil
}

func isCalled(n *avro.SchemaNode, tag string) bool {
	if n.Name == "" {
		return tag == n.Type || tag == n.Type+"."+n.LogicalType
	}
	return tag == n.Name || tag == n.Namespace+"."+n.Name || strings.HasSuffix(n.Name, "."+tag)
}

func (w avroWriter) record(dst []byte, n *avro.SchemaNode, v value.Value) (_ []byte, err error) {
	if w.exact && v.Len() != len(n.Fields) {
		return nil, misfit{n.Name, v.Kind()}
	}
	for i := range n.Fields {
		field := &n.Fields[i]
		member := w.b.Get(v, field.Name)
		if member.Kind() == value.Undefined && w.exact {
			return nil, misfit{n.Name, v.Kind()}
		} else if member.Kind() == value.Undefined && field.HasDefault {
			member = fromGo(w.b, field.Default)
		}
		if dst, err = w.write(dst, &field.Type, member); err != nil {
			return nil, inside{field.Name, err}
		}
	}
	return dst, nil
}

// block appends the items of an array or a map.
func (w avroWriter) block(dst []byte, n *avro.SchemaNode, v value.Value) (_ []byte, err error) {
	count := v.Len()
	if count > 0 {
		dst = binary.AppendVarint(dst, int64(count))
	}
	for item := range v.Items() {
		if dst, err = w.write(dst, n.Items, item); err != nil {
			return nil, err
		}
	}
	for key, item := range v.Members() {
		if dst, err = w.write(w.text(dst, key), n.Values, item); err != nil {
			return nil, inside{key, err}
		}
	}
	return append(dst, 0), nil
}
