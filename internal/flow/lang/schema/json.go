package schema

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"

	"github.com/uniomq/unio/internal/lib/cores"
	"github.com/uniomq/unio/internal/lib/value"
)

// jsonFormat is a JSON Schema. The library has no limits, and a call gives it no context. So
// subschemas get guards that count for a checker, and each goroutine needs a checker of its own.
type jsonFormat struct {
	document any
	idle     chan *checker
}

// checker is a compiled schema for one check at a time.
type checker struct {
	root   *jsonschema.Schema
	budget *value.Budget
	depth  int // how many guards are waiting for their subschemas
}

func parseJSON(text string) (*jsonFormat, error) {
	document, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
	if err != nil {
		return nil, err
	}
	f := &jsonFormat{document, make(chan *checker, 4*cores.Count())}
	c, err := f.compile()
	f.idle <- c
	return f, err
}

func (f *jsonFormat) compile() (*checker, error) {
	const name = "unio:schema"
	compiler := jsonschema.NewCompiler()
	compiler.UseLoader(jsonschema.SchemeURLLoader{})
	if err := compiler.AddResource(name, f.document); err != nil {
		return nil, err
	}
	root, err := compiler.Compile(name)
	if err != nil {
		return nil, err
	}
	all := map[*jsonschema.Schema]int{}
	collect(reflect.ValueOf(root), all)
	for _, pointer := range dynamicAnchors(f.document, "#") {
		if s, err := compiler.Compile(name + pointer); err == nil { // else it is data
			collect(reflect.ValueOf(s), all)
		}
	}
	c := &checker{root: root}
	for s := range maps.Clone(all) {
		for _, member := range s.Properties {
			if all[member] == 1 && isPlain(member) { // the guard of s counts for it
				delete(all, member)
			}
		}
	}
	for s := range all {
		c.guard(s)
	}
	return c, nil
}

// isPlain reports whether a schema costs about the same for each value.
func isPlain(s *jsonschema.Schema) bool {
	for field, member := range reflect.ValueOf(s).Elem().Fields() {
		switch field.Name {
		case "DraftVersion", "Location", "Bool", "Types", "Title", "Description", "Minimum",
			"Maximum", "ExclusiveMinimum", "ExclusiveMaximum":
		default:
			if field.IsExported() && !member.IsZero() {
				return false
			}
		}
	}
	return true
}

// collect finds the schemas that the exported fields of a value lead to, and counts the ways to
// each of them.
func collect(v reflect.Value, all map[*jsonschema.Schema]int) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if s, ok := reflect.TypeAssert[*jsonschema.Schema](v); ok && v.Kind() == reflect.Pointer {
			if s == nil {
				return
			}
			if all[s]++; all[s] > 1 {
				return
			}
		}
		collect(v.Elem(), all)
	case reflect.Struct:
		for field, member := range v.Fields() {
			if field.IsExported() {
				collect(member, all)
			}
		}
	case reflect.Slice, reflect.Map:
		for _, item := range v.Seq2() {
			collect(item, all)
		}
	default:
	}
}

// dynamicAnchors returns the places that only $dynamicRef may lead to.
func dynamicAnchors(v any, pointer string) (all []string) {
	switch v := v.(type) {
	case map[string]any:
		if _, ok := v["$dynamicAnchor"].(string); ok {
			all = append(all, pointer)
		}
		for key, member := range v {
			key = strings.ReplaceAll(strings.ReplaceAll(key, "~", "~0"), "/", "~1")
			all = append(all, dynamicAnchors(member, pointer+"/"+url.PathEscape(key))...)
		}
	case []any:
		for i, item := range v {
			all = append(all, dynamicAnchors(item, pointer+"/"+strconv.Itoa(i))...)
		}
	}
	return all
}

// guard stands in the place of a subschema. It counts, and then asks the subschema.
type guard struct {
	c     *checker
	inner *jsonschema.Schema
	// steps for each value, and for a number; the sizes of the patterns for a text, and for keys
	steps, numberSteps, pattern, keyPatterns int
	unique                                   bool
}

// rational is the steps for a number that the library compares. It does so with fractions.
const rational = 40

// guard moves the keywords of a schema behind a guard. What references look for stays.
func (c *checker) guard(s *jsonschema.Schema) {
	inner := *s
	for field, member := range reflect.ValueOf(s).Elem().Fields() {
		if field.IsExported() {
			member.SetZero()
		}
	}
	s.DraftVersion, s.Location = inner.DraftVersion, inner.Location
	s.RecursiveAnchor, s.DynamicAnchor = inner.RecursiveAnchor, inner.DynamicAnchor
	g := &guard{
		c: c, inner: &inner, unique: inner.UniqueItems,
		steps: 10 + len(inner.Required) + len(inner.Dependencies) + len(inner.DependentRequired) +
			len(inner.DependentSchemas),
	}
	s.Extensions, inner.UniqueItems = []jsonschema.SchemaExt{g}, false
	if inner.Const != nil {
		g.steps += comparison(*inner.Const)
	}
	if inner.Enum != nil {
		g.steps += comparison(inner.Enum.Values)
	}
	if cmp.Or(inner.Minimum, inner.Maximum, inner.ExclusiveMinimum, inner.ExclusiveMaximum,
		inner.MultipleOf) != nil || inner.Types != nil &&
		slices.Contains(inner.Types.ToStrings(), "integer") {
		g.numberSteps = rational
	}
	if inner.Pattern != nil {
		g.pattern = value.PatternWidth(inner.Pattern.String())
	}
	for p := range inner.PatternProperties {
		g.keyPatterns += value.PatternWidth(p.String())
	}
}

// comparison returns the steps to compare a value with a constant of a schema.
func comparison(constant any) (steps int) {
	switch v := constant.(type) {
	case json.Number:
		return rational
	case []any:
		for _, item := range v {
			steps += comparison(item)
		}
	case map[string]any:
		for _, member := range v {
			steps += comparison(member)
		}
	}
	return steps + 1
}

// Validate implements jsonschema.SchemaExt.
func (g *guard) Validate(ctx *jsonschema.ValidatorContext, v any) {
	const errorBytes = 256
	b := g.c.budget
	held := g.count(b, v)
	b.Hold(held)
	_, before := b.Spent()
	g.c.depth++
	err := ctx.Validate(g.inner, v, nil)
	g.c.depth--
	_, after := b.Spent()
	b.Free(held + after - before) // of the errors below, only the first one is kept
	if items, ok := v.([]any); ok && g.unique && err == nil {
		if first, second, found := duplicates(b, items); found {
			ctx.AddError(&kind.UniqueItems{Duplicates: [2]int{first, second}})
		}
	}
	if err != nil {
		b.Alloc(1, errorBytes+16*len(ctx.ValueLocation()))
		ctx.AddErr(firstCause(err))
	}
}

// count counts what the keywords of the subschema cost, without the subschemas in it. It returns
// the memory that they need.
func (g *guard) count(b *value.Budget, v any) (bytes int64) {
	const perItem = 32 // in the sets of what was evaluated
	b.Spend(g.steps)
	if g.inner.DynamicRef != nil || g.inner.RecursiveRef != nil { // it looks at all schemas above
		b.Spend(g.c.depth)
	}
	switch v := v.(type) {
	case json.Number:
		b.SpendProduct(g.steps+g.numberSteps, 2, 1)
	case int64:
		b.Spend(g.numberSteps)
	case float64:
		b.Spend(g.numberSteps)
		if v = max(v, -v); v > 1e40 || v != 0 && v < 1e-40 { // the fractions are long
			b.SpendProduct(g.steps+g.numberSteps, 8, 1)
		}
	case string:
		b.Scan(v)
		if g.pattern > 0 {
			b.Search(len(v), g.pattern)
		}
		if f := g.inner.Format; f != nil {
			if b.Spend(rational + len(v)); f.Name == "regex" {
				b.ParsePattern(v)
				return 128 * int64(value.PatternSize(v))
			}
		}
	case []any:
		b.Spend(2 * len(v))
		return perItem * int64(len(v))
	case map[string]any:
		b.Spend(4*len(v) + rational*min(len(v), len(g.inner.Properties)))
		for key := range v {
			if b.Scan(key); g.keyPatterns > 0 {
				b.Search(len(key), g.keyPatterns)
			}
		}
		return perItem * int64(len(v))
	}
	return 0
}

// duplicates returns the places of two equal items. The library's own search takes the square of
// their number if they differ only in signs.
func duplicates(b *value.Budget, items []any) (first, second int, found bool) {
	b.Alloc(len(items), value.MemberBytes)
	places := make(map[string]int, len(items))
	var text []byte
	for i, item := range items {
		text = canonical(b, text[:0], item)
		if before, ok := places[string(text)]; ok {
			return before, i, true
		}
		b.Alloc(len(text), 1)
		places[string(text)] = i
	}
	return 0, 0, false
}

// canonical appends a text that only equal values have.
func canonical(b *value.Budget, dst []byte, v any) []byte {
	b.Spend(8)
	switch v := v.(type) {
	case string:
		b.Scan(v)
		dst = append(append(strconv.AppendInt(dst, int64(len(v)), 10), '"'), v...)
	case float64:
		if v == float64(int64(v)) && v < 1<<63 {
			return canonical(b, dst, int64(v))
		}
		dst = strconv.AppendFloat(dst, v, 'e', -1, 64)
	case []any:
		dst = append(dst, '[')
		for _, item := range v {
			dst = canonical(b, dst, item)
		}
	case map[string]any:
		dst = append(dst, '{')
		for _, key := range slices.Sorted(maps.Keys(v)) {
			dst = canonical(b, canonical(b, dst, key), v[key])
		}
	default:
		dst = fmt.Append(dst, v)
	}
	return append(dst, ',')
}

// firstCause returns the first reason in an error of the library.
func firstCause(err error) error {
	e, ok := errors.AsType[*jsonschema.ValidationError](err)
	if !ok {
		return err
	}
	for len(e.Causes) > 0 { // the library has them in the order of its maps
		e = slices.MinFunc(e.Causes, func(a, b *jsonschema.ValidationError) int {
			return slices.Compare(a.InstanceLocation, b.InstanceLocation)
		})
	}
	return e
}

func (f *jsonFormat) decode(b *value.Budget, data, _ string) (value.Value, error) {
	v, err := b.Parse(data)
	if err != nil {
		return v, fmt.Errorf("the payload is not JSON: %w", err)
	}
	return v, f.check(b, v)
}

func (f *jsonFormat) encode(b *value.Budget, v value.Value, _ string) ([]byte, error) {
	if err := f.check(b, v); err != nil {
		return nil, err
	}
	return b.AppendJSON(nil, v)
}

// check returns the first reason why a value does not fit.
func (f *jsonFormat) check(b *value.Budget, v value.Value) (err error) {
	converted := toGo(b, v)
	var c *checker
	select {
	case c = <-f.idle:
	default:
		b.Spend(value.BriefSteps)
		if c, err = f.compile(); err != nil {
			return err
		}
	}
	defer func() {
		c.budget = nil
		select {
		case f.idle <- c:
		default:
		}
	}()
	c.budget, c.depth = b, 0
	return firstCause(c.root.Validate(converted))
}
