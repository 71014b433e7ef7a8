package lang

import (
	"slices"
	"strings"
	"unique"

	"github.com/uniomq/unio/internal/flow/lang/function"
	"github.com/uniomq/unio/internal/flow/lang/syntax"
	"github.com/uniomq/unio/internal/lib/value"
)

// compiler turns the tree of a statement into functions, and decides what its names mean.
type compiler struct {
	resultNames []string // These are the names that were looked up in element.

	needs
	text      string
	profile   Profile
	names     []alias
	variables map[string]variable
	// element is the item of an array or the object that a nested SELECT is about; nil outside of
	// one. All names are members of it.
	element expression
	// clause is the clause that must give the same result each time; "" elsewhere.
	clause  string
	random  bool     // the value that is being compiled is different each time
	item    *alias   // of FOREACH; nil outside of DO and INCASE
	schemas []string // the names that calls have
	bytes   int      // that the compiled text keeps, besides what grows with its length
	quota   *Quota   // may be nil
	err     *syntax.Error

	topics     []string // of FROM; nil outside of a statement
	warnings   []error
	sparkplug  bool // a call decodes Sparkplug B
	shadows    bool // a call reads a shadow
	attributes bool // a name is client_attrs of a message

	isQuery bool // The statement is for stored messages.
	// groups is set while the columns of a query with aggregates are compiled.
	groups *aggregation
}

// alias is a name that the statement itself has given to a value: by AS, or an item of FOREACH.
type alias struct {
	path []string
	variable
}

// variable is a value that is worked out when it is needed for the first time.
type variable struct {
	read   expression
	random bool
}

// Parse reads a statement.
func Parse(text string, profile Profile) (*Statement, error) {
	return (*Quota)(nil).Parse(text, profile)
}

// Parse reads a statement.
func (q *Quota) Parse(text string, profile Profile) (_ *Statement, err error) {
	defer value.Contain(&err)
	tree, err := syntax.Parse(text, profile)
	if err != nil {
		return nil, err
	}
	c := compiler{text: text, profile: profile, variables: map[string]variable{}, quota: q}
	return c.finish(tree)
}

// finish compiles a statement, and returns the first mistake.
func (c *compiler) finish(tree *syntax.Statement) (*Statement, error) {
	s := c.statement(tree)
	if tree.GroupBy != nil {
		c.fail(tree.GroupBy[0].Expr.Pos(), "GROUP BY %s", onlyInQueries)
	}
	if c.err != nil {
		return nil, c.err
	}
	s.schemas, s.warnings, s.sparkplug = c.schemas, c.warnings, c.sparkplug
	s.attributes, s.shadows = c.attributes, c.shadows
	return s, nil
}

// fail reports a mistake. The expression that it returns is never used.
func (c *compiler) fail(at int, format string, args ...any) expression {
	if c.err == nil {
		c.err = syntax.ErrorAt(c.text, at, format, args...)
	}
	return func(*env) value.Value { return value.Value{} }
}

// warn reports a part that never has a value. Earlier releases have accepted it, so it is no
// mistake.
func (c *compiler) warn(at int, format string, args ...any) {
	const most = 10
	if len(c.warnings) < most {
		c.warnings = append(c.warnings, syntax.ErrorAt(c.text, at, format, args...))
	}
}

// maxCompiled is how much memory the constants of a text may take, in bytes.
const maxCompiled = 8 << 20

// reserve counts memory that the compiled text keeps. It reports whether there is room for it.
func (c *compiler) reserve(at, bytes int) bool {
	if !c.quota.take(bytes) {
		c.fail(at, "the flow needs more than the %d KiB that a tenant's flow may have: expected "+
			"fewer or smaller regular expressions, ranges and names with dots", c.quota.Limit>>10)
		return false
	}
	if c.bytes += min(bytes, maxCompiled+1); c.bytes <= maxCompiled {
		return true
	}
	c.bytes = maxCompiled + 1
	c.fail(at, "the statement needs more than 8 MiB: expected fewer or smaller regular "+
		"expressions, ranges and names with dots")
	return false
}

func (c *compiler) statement(tree *syntax.Statement) *Statement {
	s := &Statement{profile: c.profile, text: c.text, variables: c.variables}
	c.from(tree.From)
	if s.topics, s.ingests = c.topics, tree.From == nil; s.ingests {
		s.topics = []string{"#", IngestTopics + "#"} // until it has a name
	}
	for _, a := range tree.Set {
		c.variables[a.Name] = c.keep(a.Expr)
	}
	if tree.Foreach != nil {
		c.foreach(s, tree)
		return s
	}
	s.result = c.selection(tree.Items, tree.Value)
	s.where = c.where("WHERE", tree.Where)
	if _, star := tree.Items[0].Expr.(*syntax.Star); star && len(tree.Items) == 1 {
		s.whole = c.profile == syntax.AWS && tree.Items[0].Alias == nil
	}
	s.needs = c.needs
	return s
}

// foreach compiles a FOREACH. Its last item is the array. The items before it are names for the
// rest of the statement.
func (c *compiler) foreach(s *Statement, tree *syntax.Statement) {
	last := len(tree.Foreach) - 1
	for _, item := range tree.Foreach[:last] {
		c.names = append(c.names, alias{c.nameOf(item), c.keep(item.Expr)})
	}
	name := tree.Foreach[last].Alias
	array := c.keep(tree.Foreach[last].Expr)
	if name != nil { // in WHERE it is the whole array
		c.names = append(c.names, alias{name, array})
	}
	s.array, s.where = array.read, c.where("WHERE", tree.Where)
	if name != nil {
		c.names = c.names[:len(c.names)-1]
	} else {
		name = []string{"item"}
	}
	s.item = c.slots
	c.slots++
	read := func(e *env) value.Value { return e.slots[s.item].value }
	c.item = &alias{name, variable{read: read}}
	c.names = append(c.names, *c.item)
	before := c.steps
	s.incase = c.where("INCASE", tree.Incase)
	s.incaseSteps = c.steps - before
	switch {
	case tree.Items != nil:
		s.result = c.selection(tree.Items, false)
	case c.profile == syntax.AWS:
		s.result = selection{single: read}
	default:
		s.result = selection{single: c.star()}
	}
	s.resultSteps = c.steps - before - s.incaseSteps
	s.needs = c.needs
}

// where compiles a condition. It must give the same result each time that it is asked.
func (c *compiler) where(clause string, tree syntax.Expr) condition {
	if tree == nil {
		return nil
	}
	c.clause = clause
	defer func() { c.clause = "" }()
	return c.test(tree)
}

// keep returns a variable with the value of an expression.
func (c *compiler) keep(tree syntax.Expr) variable {
	c.random = false
	x := c.expression(tree)
	i := c.slots
	c.slots++
	return variable{random: c.random, read: func(e *env) value.Value {
		if !e.slots[i].known {
			v := x(e)
			e.slots[i] = slot{value: v, known: true}
		}
		return e.slots[i].value
	}}
}

// use returns the value of a variable, if the clause may use it.
func (c *compiler) use(at int, v variable) expression {
	if v.random {
		c.refuseRandom(at, "this value")
	}
	return v.read
}

// refuseRandom notes something that is different each time, and refuses it in a condition.
func (c *compiler) refuseRandom(at int, what string) {
	c.random = true
	if c.clause != "" {
		c.fail(at, "%s is different each time, so %s cannot use it", what, c.clause)
	}
}

func (c *compiler) place(at int) place { return place{c.text, at} }

// expression compiles an expression.
func (c *compiler) expression(x syntax.Expr) expression {
	c.steps++
	switch x := x.(type) {
	case *syntax.Literal:
		v := x.Value
		return func(*env) value.Value { return v }
	case *syntax.Name:
		return c.path(x, nil)
	case *syntax.Variable:
		if c.groups != nil {
			return c.fail(x.Pos(), "@%s %s", x.Name, ungrouped)
		}
		v, ok := c.variables[x.Name]
		if !ok {
			return c.fail(
				x.Pos(),
				"@%s has no value: expected SET @%s = ... before",
				x.Name,
				x.Name,
			)
		}
		return c.use(x.Pos(), v)
	case *syntax.Star:
		if c.groups != nil && c.element == nil {
			return c.fail(x.Pos(), "* %s", ungrouped)
		}
		return c.star()
	case *operand:
		return readOperand(x.index)
	case *operands:
		return c.operands(x.of)
	case *syntax.Spread:
		return c.spread(x)
	case *syntax.Member:
		if name, keys := pathOf(x); name != nil {
			return c.path(name, keys)
		}
		return members(c.expression(x.Of), []string{x.Key})
	case *syntax.Index:
		return c.index(x)
	case *syntax.Range:
		return c.section(x)
	case *syntax.List:
		return list(c.all(x.Items))
	case *syntax.Record:
		return record(x.Keys, c.all(x.Values))
	case *syntax.Call:
		return c.call(x)
	case *syntax.Unary:
		return c.unary(x)
	case *syntax.Binary:
		return c.binary(x)
	case *syntax.In:
		return c.in(x)
	case *syntax.Case:
		return c.choice(x)
	case *syntax.Query:
		return c.query(x)
	default:
		return c.fail(x.Pos(), "expected an expression")
	}
}

func (c *compiler) all(list []syntax.Expr) []expression {
	compiled := make([]expression, len(list))
	for i, x := range list {
		compiled[i] = c.expression(x)
	}
	return compiled
}

// pathOf returns the name and the keys of a.b.c, and nil for members of anything else.
func pathOf(x syntax.Expr) (name *syntax.Name, keys []string) {
	for {
		switch part := x.(type) {
		case *syntax.Name:
			slices.Reverse(keys)
			return part, keys
		case *syntax.Member:
			keys = append(keys, part.Key)
			x = part.Of
		default:
			return nil, nil
		}
	}
}

// path decides what a name means.
func (c *compiler) path(name *syntax.Name, keys []string) expression {
	path := append([]string{name.Name}, keys...)
	if c.element != nil {
		c.resultNames = append(c.resultNames, name.Name)
		return members(c.element, path)
	}
	if x := c.named(name.Pos(), path, len(c.names)); x != nil {
		return x
	}
	if c.groups != nil {
		return c.groupedPath(name.Pos(), path)
	}
	if c.profile == syntax.AWS {
		return members(c.field(name.Pos(), path[0]), keys)
	}
	if name.Name == "payload" && len(keys) > 0 {
		return members(c.field(name.Pos(), keys[0]), keys[1:])
	}
	get := findAttribute(name.Name)
	switch {
	case c.isRecordField(name.Name):
		return members(func(e *env) value.Value { return e.m.Fields }, path)
	case name.Name == "reason":
		c.checkField(name)
		return members(func(e *env) value.Value { return e.m.reason(e.Profile) }, keys)
	case get != nil:
		c.checkField(name)
		return members(func(e *env) value.Value { return get(e.m) }, keys)
	case c.isProblemField(name.Name):
		return members(func(e *env) value.Value { return e.m.Fields }, path)
	case name.Quoted:
		return c.fail(
			name.Pos(),
			"there is no attribute %s: a text stands in single quotes",
			name.Name,
		)
	default:
		return c.fail(name.Pos(), "there is no attribute %s: a field of the payload is payload.%s",
			name.Name, name.Name)
	}
}

// named returns the value of a name that the statement has given itself, or nil. It looks at the
// first n names, the last one first.
func (c *compiler) named(at int, path []string, n int) expression {
	for i := n - 1; i >= 0; i-- {
		a := c.names[i]
		if len(path) >= len(a.path) && slices.Equal(a.path, path[:len(a.path)]) {
			return members(c.use(at, a.variable), path[len(a.path):])
		}
		if len(path) < len(a.path) && slices.Equal(path, a.path[:len(path)]) {
			// after SELECT x AS a.b the name a is an object with b
			if !c.reserve(at, 2*value.BodyBytes) {
				return nil
			}
			outer, inner := c.named(at, path, i), c.use(at, a.variable)
			if outer == nil {
				outer = members(
					func(e *env) value.Value { return e.m.Attribute(path[0]) },
					path[1:],
				)
			}
			rest := a.path[len(path):]
			return func(e *env) value.Value { return e.Put(outer(e), rest, inner(e)) }
		}
	}
	return nil
}

// field returns a member of the payload. Flows on one topic mostly ask for the same few, so the
// message keeps the first ones that were found.
func (c *compiler) field(at int, key string) expression {
	payload, name := c.payload(at), unique.Make(key)
	return func(e *env) value.Value {
		for i := range e.m.found {
			if f := &e.m.found[i]; f.name == name {
				return f.value
			}
		}
		root := payload(e)
		v := e.member(root, key)
		if root.Kind() == value.Object && len(e.m.found) < maxFound {
			e.m.found = append(e.m.found, field{name, v})
		}
		return v
	}
}

// payload returns the payload as JSON.
func (c *compiler) payload(at int) expression {
	p := c.place(at)
	return func(e *env) value.Value {
		v := e.m.root()
		if v.Kind() == value.Undefined && !e.failed() {
			return e.fail(p, e.m.NoFields())
		}
		return v
	}
}

// star returns everything: the item of a nested SELECT, all attributes with the item of FOREACH, or
// in the profile aws the payload.
func (c *compiler) star() expression {
	switch {
	case c.element != nil:
		return c.element
	case c.profile == syntax.AWS:
		return func(e *env) value.Value {
			if v := e.m.root(); v.Kind() != value.Undefined {
				return v
			}
			return e.m.Attribute("payload")
		}
	case c.item != nil:
		item := c.item
		return func(e *env) value.Value {
			return e.Put(e.m.all(e.Profile), item.path, item.read(e))
		}
	default:
		return func(e *env) value.Value { return e.m.all(e.Profile) }
	}
}

func members(x expression, keys []string) expression {
	switch len(keys) {
	case 0:
		return x
	case 1:
		key := keys[0]
		return func(e *env) value.Value { return e.member(x(e), key) }
	default:
		return func(e *env) value.Value {
			e.Spend(len(keys))
			v := x(e)
			for _, key := range keys {
				v = e.member(v, key)
			}
			return v
		}
	}
}

// call compiles the call of a function.
func (c *compiler) call(x *syntax.Call) expression {
	if special := c.queryCall(x); special != nil {
		return special
	}
	f := function.Find(x.Name, c.profile)
	switch {
	case f == nil:
		return c.fail(x.Pos(), "there is no function %s%s", x.Name, c.similar(x.Name))
	case !f.Accepts(len(x.Args)):
		return c.fail(x.Pos(), "expected %s(%s), not %d arguments", f.Name, f.Params, len(x.Args))
	case f.Random:
		c.refuseRandom(x.Pos(), "the result of "+f.Name)
	}
	c.sparkplug, c.shadows = c.sparkplug || f.Births, c.shadows || f.Shadows
	args := make([]expression, len(x.Args))
	var prepared any
	for i, arg := range x.Args {
		_, star := arg.(*syntax.Star)
		if star && f.TakesText(i) && c.element == nil && c.groups == nil { // the bare payload
			args[i] = func(e *env) value.Value { return e.m.Attribute("payload") }
			continue
		}
		args[i] = c.expression(arg)
		if l, ok := arg.(*syntax.Literal); ok {
			if i == 0 && strings.HasPrefix(f.Name, "schema_") {
				c.schemas = append(c.schemas, l.Value.Text())
			}
			if wrong := f.Doubt(i, l.Value); wrong != "" {
				c.warn(l.Pos(), "%s never has a result: %s", f.Name, wrong)
			}
			if !c.reserveArgument(l.Pos(), f.PreparedSize(i, l.Value), l.Value) {
				continue
			}
			p, wrong := f.Prepare(i, l.Value)
			if wrong != "" {
				return c.fail(l.Pos(), "%s", wrong)
			}
			if p != nil {
				prepared = p
			}
		}
	}
	c.steps += 4
	p, wants := c.place(x.Pos()), f.Wants(len(args))
	return func(e *env) value.Value { return e.call(f, p, args, wants, prepared) }
}

// call calls a function. The arguments are on a stack, so that they need no memory of their own.
func (e *env) call(
	f *function.Function, p place, args []expression, wants string, prepared any,
) value.Value {
	if e.failed() {
		return value.Value{}
	}
	first := len(e.stack)
	for i, arg := range args {
		v, wrong := e.Convert(wants[i], arg(e))
		if wrong != "" {
			e.stack = e.stack[:first]
			if e.Profile.Dialect() == syntax.EMQX {
				e.fail(p, f.Name+": "+wrong+", not "+v.Kind().String())
			}
			return value.Value{}
		}
		e.stack = append(e.stack, v)
	}
	if e.failed() {
		e.stack = e.stack[:first]
		return value.Value{}
	}
	e.Prepared = prepared
	v, wrong := f.Call(&e.Env, e.stack[first:])
	e.stack = e.stack[:first]
	if wrong != "" {
		if e.Profile.Dialect() == syntax.EMQX {
			e.fail(p, f.Name+": "+wrong)
		}
		return value.Value{}
	}
	return v
}

// similar returns a hint at a function with almost the same name.
func (c *compiler) similar(name string) string {
	plain := func(s string) string { return strings.ToLower(strings.ReplaceAll(s, "_", "")) }
	names := function.Names(c.profile)
	slices.Sort(names)
	for _, other := range names {
		a, b := plain(name), plain(other)
		if a == b || len(b) > 3 && strings.HasPrefix(a, b) ||
			len(a) > 3 && strings.HasPrefix(b, a) {
			return "; did you mean " + other + "?"
		}
	}
	return ""
}
