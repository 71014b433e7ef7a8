package schema

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"path"
	"strings"

	"github.com/twmb/avro"

	"github.com/uniomq/unio/internal/flow/value"
)

// avroFormat is a schema of Avro. The library cannot be stopped, so its work is counted before, by
// a walk along the schema.
type avroFormat struct {
	*avro.Schema
	root  *avro.SchemaNode
	named map[*avro.SchemaNode]*avro.SchemaNode // what the references refer to
}

func parseAvro(text string) (*avroFormat, error) {
	s, err := avro.Parse(text)
	if err != nil {
		return nil, err
	}
	f := &avroFormat{s, s.Root(), make(map[*avro.SchemaNode]*avro.SchemaNode)}
	names := make(map[string]*avro.SchemaNode)
	var references []func()
	var visit func(n *avro.SchemaNode, space string)
	visit = func(n *avro.SchemaNode, space string) {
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
	bytes := []byte(data)
	w := avroWalk{f: f, b: b, rest: bytes}
	if w.skip(f.root, 0); w.broken {
		return value.Value{}, fmt.Errorf("byte %d: the payload does not fit the schema",
			len(bytes)-len(w.rest)+1)
	}
	var v any
	rest, err := f.Decode(bytes, &v)
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%d bytes follow after the end", len(rest))
	}
	if err != nil {
		return value.Value{}, err
	}
	return fromGo(b, v), nil
}

// avroWalk counts what the library makes of a payload.
type avroWalk struct {
	f      *avroFormat
	b      *value.Budget
	rest   []byte
	broken bool
}

// deepestAvro is deeper than the library goes.
const deepestAvro = 4000

func (w *avroWalk) skip(n *avro.SchemaNode, depth int) {
	if w.broken = w.broken || depth > deepestAvro; w.broken {
		return
	}
	w.b.Spend(4)
	switch n.Type {
	case "null":
	case "boolean":
		w.take(1)
	case "int", "long", "enum":
		w.long()
	case "float":
		w.take(4)
	case "double":
		w.take(8)
	case "string", "bytes":
		w.text(n, w.long())
	case "fixed":
		w.text(n, int64(n.Size))
	case "union":
		if i := w.long(); i >= 0 && i < int64(len(n.Branches)) {
			w.skip(&n.Branches[i], depth+1)
		} else {
			w.broken = true
		}
	case "record", "error":
		allocMap(w.b, len(n.Fields))
		for i := range n.Fields {
			w.skip(&n.Fields[i].Type, depth+1)
		}
	case "array", "map":
		w.blocks(n, depth)
	default:
		w.skip(w.f.named[n], depth)
	}
}

// blocks skips the items of an array or a map.
func (w *avroWalk) blocks(n *avro.SchemaNode, depth int) {
	if w.b.Alloc(1, goItemBytes); n.Type == "map" {
		allocMap(w.b, 1)
	}
	for count := w.long(); count != 0 && !w.broken; count = w.long() {
		if count < 0 { // the size of the block follows
			count = -count
			w.long()
		}
		for ; count > 0 && !w.broken; count-- {
			if n.Type == "array" {
				w.b.Alloc(1, goItemBytes)
				w.skip(n.Items, depth+1)
			} else {
				w.b.Alloc(1, goMemberBytes)
				w.take(w.long())
				w.skip(n.Values, depth+1)
			}
		}
	}
}

func (w *avroWalk) text(n *avro.SchemaNode, size int64) {
	if w.take(size); !w.broken && n.LogicalType == "decimal" { // a fraction is reduced
		digits := int(size) + n.Scale
		w.b.Alloc(1, value.BodyBytes+digits)
		w.b.SpendProduct(digits+64, digits+64, 128)
	}
}

func (w *avroWalk) long() int64 {
	i, size := binary.Varint(w.rest)
	if w.broken = w.broken || size <= 0; w.broken {
		return 0
	}
	w.rest = w.rest[size:]
	return i
}

func (w *avroWalk) take(size int64) {
	if w.broken = w.broken || size < 0 || size > int64(len(w.rest)); !w.broken {
		w.rest = w.rest[size:]
	}
}

func (f *avroFormat) encode(b *value.Budget, v value.Value, _ string) ([]byte, error) {
	converted := toGo(b, v)
	f.countEncoding(b, f.root, converted)
	return f.Encode(converted)
}

// countEncoding counts what it may take to encode a value. The library tries the branches of a
// union one after the other, and writes the defaults of fields that are missing.
func (f *avroFormat) countEncoding(b *value.Budget, n *avro.SchemaNode, v any) {
	b.Spend(8)
	n = cmp.Or(f.named[n], n)
	members, isObject := v.(map[string]any)
	switch items, _ := v.([]any); n.Type {
	case "union":
		for i := range n.Branches {
			branch := cmp.Or(f.named[&n.Branches[i]], &n.Branches[i])
			f.countEncoding(b, branch, v)
			if len(members) != 1 {
				continue
			}
			for tag, inner := range members { // a value may name its branch
				if strings.HasSuffix(tag, cmp.Or(path.Ext(branch.Name), "."+branch.Name)[1:]) &&
					(branch.Name != "" || tag == branch.Type) {
					f.countEncoding(b, branch, inner)
				}
			}
		}
	case "record", "error":
		for i := 0; isObject && i < len(n.Fields); i++ {
			member, ok := members[n.Fields[i].Name]
			if !ok && !n.Fields[i].HasDefault {
				return
			} else if !ok {
				member = n.Fields[i].Default
			}
			f.countEncoding(b, &n.Fields[i].Type, member)
		}
	case "array":
		for _, item := range items {
			f.countEncoding(b, n.Items, item)
		}
	case "map":
		for key, member := range members {
			b.Alloc(len(key), 1)
			f.countEncoding(b, n.Values, member)
		}
	default:
		text, _ := v.(string)
		bytes, _ := v.([]byte) // a default
		b.Alloc(len(text)+len(bytes)+n.Size, 1)
		if n.LogicalType == "decimal" {
			b.Spend(1000 + len(text))
		}
	}
}
