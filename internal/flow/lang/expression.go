package lang

import (
	"github.com/uniomq/unio/internal/flow/lang/syntax"
	"github.com/uniomq/unio/internal/lib/value"
)

func (c *compiler) index(x *syntax.Index) expression {
	of, index, p := c.expression(x.Of), c.expression(x.Index), c.place(x.Pos())
	return func(e *env) value.Value {
		array, i := e.opened(of(e)), index(e)
		if i.Kind() != value.Int {
			return e.wrong(p, "expected an integer in the brackets, not "+i.Kind().String())
		}
		n := i.Int()
		if n < 0 { // from the end
			return e.Index(array, int64(array.Len())+n)
		}
		return e.Index(array, n-1)
	}
}

// section compiles [1..3] and a[1..3].
func (c *compiler) section(x *syntax.Range) expression {
	if x.Of == nil {
		return c.integers(x)
	}
	if x.First == 0 || x.Last == 0 {
		return c.fail(x.Pos(), "expected indexes from 1: the first item has 1, the last one -1")
	}
	of, p := c.expression(x.Of), c.place(x.Pos())
	return func(e *env) value.Value {
		array := e.opened(of(e))
		if array.Kind() != value.Array {
			return e.wrong(p, "expected an array before the brackets, not "+array.Kind().String())
		}
		items := e.List(array)
		e.Alloc(1, value.BodyBytes)
		// the index from which and the one up to which items are taken, counted from 0
		first, last := x.First-1, x.Last
		if x.First < 0 {
			first = max(int64(len(items))+x.First, 0)
		}
		if x.Last < 0 {
			last = int64(len(items)) + x.Last + 1
		}
		last = min(last, int64(len(items)))
		if first >= last {
			return value.OfArray(nil)
		}
		return value.OfArray(items[first:last])
	}
}

// integers compiles [1..3]. Only a short range is made before there is a message.
func (c *compiler) integers(x *syntax.Range) expression {
	const short, longest = 100, 10_000
	if x.Last < x.First || uint64(x.Last)-uint64(x.First) >= longest {
		return c.fail(x.Pos(), "expected a range from the smaller number to the greater one, "+
			"with at most %d numbers", longest)
	}
	n := int(x.Last-x.First) + 1
	build := func() value.Value {
		items := make([]value.Value, n)
		for i := range items {
			items[i] = value.OfInt(x.First + int64(i))
		}
		return value.OfArray(items)
	}
	if n <= short && c.reserve(x.Pos(), n*value.ItemBytes) {
		array := build()
		return func(*env) value.Value { return array }
	}
	key := [2]int64{x.First, x.Last}
	return func(e *env) value.Value {
		if _, ok := e.m.ranges[key]; !ok {
			e.Alloc(n, value.ItemBytes)
			if e.m.ranges == nil {
				e.m.ranges = make(map[[2]int64]value.Value)
			}
			e.m.ranges[key] = build()
		}
		return e.m.ranges[key]
	}
}

func list(items []expression) expression {
	return func(e *env) value.Value {
		e.Alloc(1, value.BodyBytes+len(items)*value.ItemBytes)
		values := make([]value.Value, len(items))
		for i, item := range items {
			values[i] = item(e)
		}
		return value.OfArray(values)
	}
}

func record(keys []string, items []expression) expression {
	return func(e *env) value.Value {
		e.Alloc(1, value.BodyBytes+len(items)*value.ItemBytes)
		values := make([]value.Value, len(items))
		for i, item := range items {
			values[i] = item(e)
		}
		return value.OfObject(keys, values)
	}
}

func (c *compiler) unary(x *syntax.Unary) expression {
	if x.Op == "not" {
		return c.truth(x)
	}
	of, minus, p := c.expression(x.Of), operations[c.profile]["-"], c.place(x.Pos())
	return func(e *env) value.Value {
		v, wrong := minus(e, value.OfInt(0), of(e))
		if wrong != "" {
			return e.wrong(p, "expected a number after the minus")
		}
		return v
	}
}

// truth compiles a condition that is a part of an expression.
func (c *compiler) truth(x syntax.Expr) expression {
	test := c.test(x)
	return func(e *env) value.Value { return e.valueOf(test(e)) }
}

func (c *compiler) binary(x *syntax.Binary) expression {
	if x.Op == "and" || x.Op == "or" {
		return c.truth(x)
	}
	left, right := c.expression(x.Left), c.expression(x.Right)
	operate, p := operations[c.profile][x.Op], c.place(x.Pos())
	if isWrittenText(x) {
		operate = join
	} else if c.profile == syntax.Unio && x.Op == "+" && (isNumber(x.Left) || isNumber(x.Right)) {
		operate = addNumbers
	}
	return func(e *env) value.Value {
		v, wrong := operate(e, left(e), right(e))
		if wrong != "" {
			return e.wrong(p, wrong)
		}
		return v
	}
}

// isNumber reports whether x is a number of the statement.
func isNumber(x syntax.Expr) bool {
	literal, isLiteral := x.(*syntax.Literal)
	return isLiteral && literal.Value.IsNumber()
}

// isWrittenText reports whether x is a text of the statement, or is put together with one. Its
// author means a text, even if a part happens to spell a number, as "21." does in a + '.' + b.
func isWrittenText(x syntax.Expr) bool {
	switch x := x.(type) {
	case *syntax.Literal:
		return x.Value.Kind() == value.Text
	case *syntax.Binary:
		return x.Op == "||" || x.Op == "+" && (isWrittenText(x.Right) || isWrittenText(x.Left))
	default:
		return false
	}
}

func (c *compiler) in(x *syntax.In) expression {
	of, array := c.expression(x.Of), c.among(x)
	same := operations[c.profile]["="]
	return func(e *env) value.Value {
		v := of(e)
		if v.Kind() == value.Undefined {
			return e.valueOf(unknown)
		}
		for item := range array(e).Items() {
			e.Spend(2)
			if equal, wrong := same(e, v, item); wrong == "" && equal.Bool() {
				return value.OfBool(!x.Not)
			}
		}
		return value.OfBool(x.Not)
	}
}

// among compiles the values after IN. Constants need no new array for each message.
func (c *compiler) among(x *syntax.In) expression {
	if x.Array != nil {
		return c.expression(x.Array)
	}
	var constants []value.Value
	for _, item := range x.Items {
		l, ok := item.(*syntax.Literal)
		if !ok {
			return list(c.all(x.Items))
		}
		constants = append(constants, l.Value)
	}
	array := value.OfArray(constants)
	return func(*env) value.Value { return array }
}

// choice compiles CASE. With a value after CASE, the first one that is equal to it decides.
func (c *compiler) choice(x *syntax.Case) expression {
	if x.Of != nil {
		return c.valueChoice(x)
	}
	when, then := make([]condition, len(x.When)), c.all(x.Then)
	for i, w := range x.When {
		when[i] = c.test(w)
	}
	otherwise := c.otherwise(x)
	return func(e *env) value.Value {
		for i, fits := range when {
			if fits(e) == yes {
				return then[i](e)
			}
		}
		return otherwise(e)
	}
}

func (c *compiler) valueChoice(x *syntax.Case) expression {
	of, when, then, otherwise := c.expression(x.Of), c.all(x.When), c.all(x.Then), c.otherwise(x)
	return func(e *env) value.Value {
		v := of(e)
		if v.Kind() == value.Undefined && e.Profile == syntax.AWS {
			return v
		}
		for i, same := range when {
			a, b := v, same(e)
			if a.IsNumber() || b.IsNumber() { // Two texts stay texts, as beside =.
				a, b = e.asNumbers(a, b)
			}
			if e.Equal(a, b) {
				return then[i](e)
			}
		}
		return otherwise(e)
	}
}

// otherwise compiles what stands after ELSE. Without it the value is undefined.
func (c *compiler) otherwise(x *syntax.Case) expression {
	if x.Else == nil {
		return func(*env) value.Value { return value.Value{} }
	}
	return c.expression(x.Else)
}

// query compiles a SELECT in parentheses. It goes through an array, or takes an object as it is.
func (c *compiler) query(x *syntax.Query) expression {
	from := c.expression(x.From)
	i := c.slots
	c.slots++
	outer, before := c.element, c.steps
	c.element = func(e *env) value.Value { return e.slots[i].value }
	result := c.selection(x.Items, x.Value)
	var where condition
	if x.Where != nil {
		where = c.test(x.Where)
	}
	c.element = outer
	steps := 2 + c.steps - before
	one := func(e *env, item value.Value) value.Value {
		e.Spend(steps)
		e.slots[i].value = item
		if where != nil && where(e) != yes {
			return value.Value{}
		}
		return result.build(e)
	}
	return func(e *env) value.Value {
		source := from(e)
		if source.Kind() != value.Array {
			if !source.Defined() {
				return value.Value{}
			}
			return one(e, source)
		}
		e.Alloc(1, value.BodyBytes)
		var found []value.Value
		for item := range source.Items() {
			if e.failed() {
				break
			}
			if v := one(e, item); v.Kind() != value.Undefined {
				e.Alloc(2, value.ItemBytes) // the array grows
				found = append(found, v)
			}
		}
		return value.OfArray(found)
	}
}

// selection is what a SELECT makes of a message: an object with columns, or a single value.
type selection struct {
	columns []column
	single  expression
}

// column is one member of the result, or several that are merged into it.
type column struct {
	path  []string
	read  expression
	merge bool
}

// selection compiles the items of a SELECT.
func (c *compiler) selection(items []syntax.Item, single bool) selection {
	if single {
		return selection{single: c.expression(items[0].Expr)}
	}
	var s selection
	for _, item := range items {
		_, star := item.Expr.(*syntax.Star)
		_, object := item.Expr.(*syntax.Record)
		if star && len(items) == 1 && item.Alias == nil && c.element != nil {
			return selection{single: c.element} // it need not be an object
		}
		if _, spread := item.Expr.(*syntax.Spread); item.Alias == nil && spread {
			s.columns = append(s.columns, column{read: c.expression(item.Expr), merge: true})
			continue
		}
		if item.Alias == nil && (star || object) {
			s.columns = append(s.columns, column{read: c.merged(item.Expr), merge: true})
			continue
		}
		col := column{path: c.nameOf(item)}
		c.steps += 2 + len(col.path[0])/8 // it is compared with other names
		if c.profile.Dialect() == syntax.EMQX && c.element == nil && item.Alias != nil {
			v := c.keep(item.Expr) // the rest of the statement can use the name
			c.names = append(c.names, alias{col.path, v})
			col.read = v.read
		} else {
			col.read = c.expression(item.Expr)
		}
		s.columns = append(s.columns, col)
	}
	return s
}

// spread compiles a.*, which is the object a. A missing one has no members.
func (c *compiler) spread(x *syntax.Spread) expression {
	of, p := c.expression(x.Of), c.place(x.Pos())
	return func(e *env) value.Value {
		v := of(e)
		if object := e.opened(v); object.Kind() == value.Object {
			return object
		} else if v.Defined() {
			return e.fail(p, "expected an object before .*, not "+v.Kind().String())
		}
		return value.Value{}
	}
}

// merged compiles something whose members become those of the result.
func (c *compiler) merged(x syntax.Expr) expression {
	read, p := c.expression(x), c.place(x.Pos())
	return func(e *env) value.Value {
		v := read(e)
		if v.Kind() != value.Object {
			return e.fail(p, "expected a payload that is an object, because of the other results")
		}
		return v
	}
}

// nameOf returns the name of a result. Without AS it is that of the field or the function.
func (c *compiler) nameOf(item syntax.Item) []string {
	if item.Alias != nil {
		return item.Alias
	}
	if name, keys := pathOf(item.Expr); name != nil {
		path := append([]string{name.Name}, keys...)
		if c.profile == syntax.AWS || c.element != nil {
			return path[len(path)-1:]
		}
		return path
	}
	switch x := item.Expr.(type) {
	case *syntax.Call:
		return []string{x.Name}
	case *syntax.Variable:
		return []string{x.Name}
	case *syntax.Literal:
		if x.Value.Kind() == value.Text && c.profile.Dialect() == syntax.EMQX {
			return []string{x.Value.Text()}
		}
	}
	c.fail(item.Expr.Pos(), "this result needs a name: expected AS and a name after it")
	return []string{""}
}

func (s *selection) build(e *env) value.Value {
	if s.single != nil {
		return s.single(e)
	}
	e.Alloc(1, value.BodyBytes)
	b := value.Builder{Budget: e.Budget}
	b.Grow(len(s.columns))
	for _, col := range s.columns {
		if e.failed() {
			break
		}
		v := col.read(e)
		if col.merge {
			b.Merge(v)
		} else {
			b.Put(col.path, v)
		}
	}
	return b.Object()
}
