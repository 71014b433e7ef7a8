package schema

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"strings"

	"github.com/twmb/avro"

	"github.com/uniomq/unio/internal/lib/value"
)

// avroFormat is a schema of Avro. The library reads the schema. Payloads are read and written here,
// because it cannot be stopped, and its values lose the units of times and the order of maps.
type avroFormat struct {
	*avro.Schema
	root  *avro.SchemaNode
	named map[*avro.SchemaNode]*avro.SchemaNode // what the references refer to
	// the types with a logical type, for which the library converts texts and decimals
	logical map[*avro.SchemaNode]*avro.Schema
}

func parseAvro(text string) (*avroFormat, error) {
	s, err := avro.Parse(text)
	if err != nil {
		return nil, err
	}
	f := &avroFormat{
		Schema: s, root: s.Root(), named: make(map[*avro.SchemaNode]*avro.SchemaNode),
		logical: make(map[*avro.SchemaNode]*avro.Schema),
	}
	names := make(map[string]*avro.SchemaNode)
	var references []func()
	var visit func(n *avro.SchemaNode, space string)
	visit = func(n *avro.SchemaNode, space string) {
		if n.LogicalType != "" && n.Fields == nil && n.Items == nil && n.Values == nil {
			f.logical[n], _ = n.Schema() // without one, the logical type counts for nothing
		}
		switch n.Type {
		case "record", "error", "enum", "fixed":
			full := n.Name
			if !strings.Contains(full, ".") && n.Namespace != "" {
				full = n.Namespace + "." + full
			}
			names[full], space = n, full[:strings.LastIndexByte(full, '.')+1]
			for i := range n.Fields {
				visit(&n.Fields[i].Type, space)
			}
		case "array":
			visit(n.Items, space)
		case "map":
			visit(n.Values, space)
		case "union":
			for i := range n.Branches {
				visit(&n.Branches[i], space)
			}
		case "null", "boolean", "int", "long", "float", "double", "string", "bytes":
		default:
			references = append(references, func() {
				name := strings.TrimPrefix(n.Type, ".")
				if f.named[n] = cmp.Or(names[space+n.Type], names[name]); f.named[n] == nil {
					err = fmt.Errorf("expected the full name of a type, not %q", n.Type)
				}
			})
		}
	}
	visit(f.root, "")
	for _, resolve := range references {
		resolve()
	}
	return f, err
}

func (f *avroFormat) decode(b *value.Budget, data, _ string) (value.Value, error) {
	r := avroReader{f: f, b: b, rest: []byte(data)}
	v := r.read(f.root, 0)
	switch {
	case r.broken:
		return value.Value{}, fmt.Errorf("byte %d: the payload does not fit the schema",
			len(data)-len(r.rest)+1)
	case len(r.rest) > 0:
		return value.Value{}, fmt.Errorf("%d bytes follow after the end", len(r.rest))
	}
	return v, nil
}

// avroReader makes the values of a payload.
type avroReader struct {
	f      *avroFormat
	b      *value.Budget
	rest   []byte
	broken bool
}

// deepestAvro is how deeply values may be nested. A union counts as a level.
const deepestAvro = 1000

func (r *avroReader) read(n *avro.SchemaNode, depth int) value.Value {
	if r.broken = r.broken || depth > deepestAvro; r.broken {
		return value.Value{}
	}
	r.b.Spend(4)
	switch n = cmp.Or(r.f.named[n], n); n.Type {
	case "boolean":
		return value.OfBool(r.word(1) != 0)
	case "int", "long":
		i := r.long()
		r.broken = r.broken || n.Type == "int" && i != int64(int32(i))
		return value.OfInt(i)
	case "float":
		return value.OfAnyFloat(float64(math.Float32frombits(uint32(r.word(4)))))
	case "double":
		return value.OfAnyFloat(math.Float64frombits(r.word(8)))
	case "string":
		return value.OfText(string(r.take(r.long())))
	case "bytes":
		return r.bytes(n, r.take(r.long()))
	case "fixed":
		return r.bytes(n, r.take(int64(n.Size)))
	case "enum":
		if i, ok := r.index(len(n.Symbols)); ok {
			return value.OfText(n.Symbols[i])
		}
	case "union":
		if i, ok := r.index(len(n.Branches)); ok {
			return r.read(&n.Branches[i], depth+1)
		}
	case "record", "error":
		r.b.Alloc(len(n.Fields), value.MemberBytes)
		all := make([]member, len(n.Fields))
		for i := range n.Fields {
			all[i] = member{n.Fields[i].Name, r.read(&n.Fields[i].Type, depth+1)}
		}
		return objectOf(r.b, all)
	case "array", "map":
		return r.blocks(n, depth)
	}
	return value.OfNull()
}

// blocks reads the items of an array or a map.
func (r *avroReader) blocks(n *avro.SchemaNode, depth int) value.Value {
	r.b.Alloc(1, value.BodyBytes)
	var keys []string
	var items []value.Value
	for count := r.long(); count != 0 && !r.broken; count = r.long() {
		if count < 0 { // the size of the block follows
			count = -count
			r.long()
		}
		for r.broken = r.broken || count < 0; count > 0 && !r.broken; count-- {
			if r.b.Alloc(2, value.ItemBytes); n.Type == "array" { // the slices grow
				items = append(items, r.read(n.Items, depth+1))
				continue
			}
			r.b.Alloc(2, value.MemberBytes-value.ItemBytes)
			keys = append(keys, string(r.take(r.long())))
			items = append(items, r.read(n.Values, depth+1))
		}
	}
	if n.Type == "array" {
		return value.OfArray(items)
	}
	return value.OfObject(keys, items)
}

// bytes returns the value of bytes or of a fixed, by its logical type.
func (r *avroReader) bytes(n *avro.SchemaNode, data []byte) value.Value {
	switch {
	case r.broken:
		return value.Value{}
	case n.LogicalType == "decimal":
		return decimal(r.b, data, int64(n.Scale))
	case n.LogicalType == "big-decimal" && n.Type == "bytes":
		inner := avroReader{rest: data}
		digits, scale := inner.take(inner.long()), inner.long()
		r.broken = inner.broken || len(inner.rest) > 0
		return decimal(r.b, digits, scale)
	case n.LogicalType == "uuid" && n.Size == 16:
		r.b.Alloc(1, value.BodyBytes)
		r.b.Spend(16)
		return value.OfText(fmt.Sprintf("%x-%x-%x-%x-%x",
			data[:4], data[4:6], data[6:8], data[8:10], data[10:]))
	case n.LogicalType == "duration" && n.Size == 12:
		r.b.Alloc(1, value.BodyBytes)
		r.b.Spend(16)
		return value.OfText(avro.DurationFromBytes(data).String())
	default:
		return fromGo(r.b, data)
	}
}

// decimal returns an integer in two's complement, divided by 10 to the power of scale.
func decimal(b *value.Budget, data []byte, scale int64) value.Value {
	const most = value.MaxSteps
	scale = max(min(scale, most), -most)
	size := 3*len(data) + int(max(scale, -scale))
	b.SpendProduct(size+64, size+64, 128)
	b.Alloc(1, value.BodyBytes+size)
	i := new(big.Int).SetBytes(data)
	if len(data) > 0 && data[0] >= 0x80 {
		i.Sub(i, new(big.Int).Lsh(big.NewInt(1), uint(8*len(data))))
	}
	r, _ := new(big.Rat).SetString(fmt.Sprintf("%ve%d", i, -scale))
	places, _ := r.FloatPrec()
	return b.Number(r.FloatString(max(places, 1)))
}

func (r *avroReader) long() int64 {
	i, size := binary.Varint(r.rest)
	if r.broken = r.broken || size <= 0; r.broken {
		return 0
	}
	r.rest = r.rest[size:]
	return i
}

// index reads the number of one of n things.
func (r *avroReader) index(n int) (i int64, ok bool) {
	i = r.long()
	r.broken = r.broken || i < 0 || i >= int64(n)
	return i, !r.broken
}

// word reads a number of a fixed size.
func (r *avroReader) word(size int64) uint64 {
	var all [8]byte
	copy(all[:], r.take(size))
	return binary.LittleEndian.Uint64(all[:])
}

func (r *avroReader) take(size int64) (taken []byte) {
	if r.broken = r.broken || size < 0 || size > int64(len(r.rest)); !r.broken {
		taken, r.rest = r.rest[:size], r.rest[size:]
	}
	return taken
}
