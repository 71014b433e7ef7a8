package lang

import (
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/flow/lang/function"
	"github.com/uniomq/unio/internal/flow/lang/syntax"
	"github.com/uniomq/unio/internal/lib/value"
)

// A query with aggregates is compiled in two parts. Its Statement turns a message into operands:
// the keys of GROUP BY, and then the argument of each aggregate. Its aggregation turns the keys and
// the aggregates of a group into a row. Groups (groups.go) stands between the two.

const (
	// maxColumns is how many results, and how many keys, a query with aggregates may have.
	maxColumns = 64
	// operandsName is the name of the operands in a result. No statement is likely to use it.
	operandsName = "\x00operands"

	onlyInQueries = "works only in a query of a stream: a flow aggregates with the key window"
	ungrouped     = "differs from message to message: expected it in GROUP BY, or in count, min, " +
		"max, avg or sum"
)

// aggregation is the part of a query that works on groups.
type aggregation struct {
	keys      []syntax.Item
	functions []string // These are the names of the aggregates, in lower case.
	arguments []syntax.Expr

	names   []string // These are the names of the columns.
	columns []expression
	single  bool      // It is a SELECT VALUE.
	context Statement // It has what the evaluation of the columns needs.
}

// operand is an expression for the value of a group's key or aggregate.
type operand struct {
	syntax.At
	index int
}

// operands is an expression for all operands of a message.
type operands struct {
	syntax.At
	of *aggregation
}

// ParseQuery is Parse for a query of stored messages, which may have aggregates and GROUP BY. If it
// has, use the statement only through [Statement.NewGroups].
func (q *Quota) ParseQuery(text string, profile Profile) (_ *Statement, err error) {
	defer value.Contain(&err)
	tree, err := syntax.Parse(text, profile)
	if err != nil {
		return nil, err
	}
	c := compiler{
		text: text, profile: profile, variables: map[string]variable{}, quota: q, isQuery: true,
	}
	if !tree.Aggregates {
		return c.finish(tree)
	}
	a := &aggregation{single: tree.Value}
	outer := compiler{text: text, profile: profile, quota: q, isQuery: true, groups: a}
	named := outer.rows(tree)
	if outer.err != nil {
		return nil, outer.err
	}
	a.context = Statement{profile: profile, text: text, needs: outer.needs}
	// The keys keep their names, so that WHERE and the aggregates can use them.
	tree.Items = append(named, syntax.Item{Expr: &operands{of: a}, Alias: []string{operandsName}})
	tree.Value, tree.GroupBy, c.bytes = false, nil, outer.bytes
	s, err := c.finish(tree)
	if err == nil {
		s.aggregation = a
	}
	return s, err
}

// rows compiles the columns of a query. It returns the results that give a name to a key.
func (c *compiler) rows(tree *syntax.Statement) (named []syntax.Item) {
	a := c.groups
	if len(tree.Items) == 0 || len(tree.Items) > maxColumns || len(tree.GroupBy) > maxColumns {
		c.fail(0, "expected 1 to %d results after SELECT or DO, and at most as many keys after "+
			"GROUP BY", maxColumns)
		return nil
	}
	for _, key := range tree.GroupBy {
		a.keys = append(a.keys, c.resolveKey(key, tree.Items))
	}
	c.addUnselectedKeys(tree.Items)
	for _, item := range tree.Items {
		x := item.Expr
		if i := slices.IndexFunc(a.keys, c.sameAs(item)); i >= 0 {
			x = &operand{syntax.At(x.Pos()), i}
			if item.Alias != nil {
				named, a.keys[i].Alias = append(named, item), item.Alias
			}
		}
		column := c.keep(x)
		column.read = notingLack(column.read)
		if item.Alias != nil && c.profile.Dialect() == syntax.EMQX {
			c.names = append(c.names, alias{item.Alias, column})
		}
		name := "value"
		if !a.single {
			name = c.columnName(item)
		}
		if slices.Contains(a.names, name) {
			c.fail(x.Pos(), "two results are called %s: expected AS and another name", name)
		}
		a.names, a.columns = append(a.names, name), append(a.columns, column.read)
	}
	return named
}

// resolveKey returns the result that a key names by its number or its alias, or else the key.
func (c *compiler) resolveKey(key syntax.Item, results []syntax.Item) syntax.Item {
	if l, ok := key.Expr.(*syntax.Literal); ok {
		n := l.Value.Int()
		if n < 1 || n > int64(len(results)) {
			c.fail(l.Pos(), "expected an expression, or the name or the number of a result")
			return key
		}
		return results[n-1]
	}
	for _, item := range results {
		if hasPath(key.Expr, item.Alias) {
			return item
		}
	}
	return key
}

// hasPath reports whether an expression is a name with some keys after it.
func hasPath(x syntax.Expr, path []string) bool {
	name, keys := pathOf(x)
	return name != nil && len(path) > 0 && name.Name == path[0] && slices.Equal(keys, path[1:])
}

func (c *compiler) sameAs(a syntax.Item) func(syntax.Item) bool {
	return func(b syntax.Item) bool { return syntax.SameText(a.Text, b.Text, c.profile) }
}

// addUnselectedKeys makes columns of the keys that are not selected, if they have a name of their
// own. Otherwise nobody could tell the rows apart.
func (c *compiler) addUnselectedKeys(results []syntax.Item) {
	a := c.groups
	for i, key := range a.keys {
		path, _ := pathOf(key.Expr)
		_, isCall := key.Expr.(*syntax.Call)
		isShown := slices.ContainsFunc(results, c.sameAs(key)) ||
			slices.ContainsFunc(a.keys[:i], c.sameAs(key))
		if a.single || path == nil && !isCall || isShown {
			continue
		}
		name := c.columnName(key)
		if slices.Contains(a.names, name) {
			c.fail(key.Expr.Pos(), "two keys of GROUP BY are called %s: expected this one among "+
				"the results, with AS and another name", name)
		}
		a.names = append(a.names, name)
		a.columns = append(a.columns, c.expression(&operand{index: i}))
	}
}

func (c *compiler) columnName(item syntax.Item) string {
	name := strings.Join(c.nameOf(item), ".")
	if _, isCall := item.Expr.(*syntax.Call); isCall && item.Alias == nil {
		return strings.ToLower(name)
	}
	return name
}

// readOperand compiles an operand. Groups.Rows has put all of them into Message.Fields.
func readOperand(index int) expression {
	return notingLack(func(e *env) value.Value { return e.m.Fields.Index(int64(index)) })
}

// notingLack returns an expression that also sets env.lacksInput if x has no value. A failure of x
// itself does not count.
func notingLack(x expression) expression {
	return func(e *env) value.Value {
		v := x(e)
		if !v.Defined() && !e.failed() {
			e.lacksInput = true
		}
		return v
	}
}

// groupedPath compiles a name outside of the aggregates, which must be a key.
func (c *compiler) groupedPath(at int, path []string) expression {
	for i, key := range c.groups.keys {
		if hasPath(key.Expr, path) {
			return readOperand(i)
		}
	}
	return c.fail(at, "%s %s", strings.Join(path, "."), ungrouped)
}

// queryCall compiles the calls that have a meaning of their own in queries. For all others it
// returns nil.
func (c *compiler) queryCall(x *syntax.Call) expression {
	isAggregate, isBucket := syntax.IsAggregate(x.Name), isTimeBucket(x)
	switch {
	case (isAggregate || isBucket) && !c.isQuery:
		return c.fail(x.Pos(), "%s %s", x.Name, onlyInQueries)
	case isAggregate:
		return c.aggregate(x)
	case c.groups != nil && (isBucket || function.NeedsMessage(x.Name)):
		return c.fail(x.Pos(), "the result of %s %s", x.Name, ungrouped)
	case isBucket:
		return c.timeBucket(x)
	}
	return nil
}

func (c *compiler) aggregate(x *syntax.Call) expression {
	a, name := c.groups, strings.ToLower(x.Name)
	if a == nil || c.element != nil {
		return c.fail(x.Pos(), "expected %s only among the results, and not in WHERE, in GROUP BY "+
			"or in another aggregate", name)
	}
	if len(x.Args) != 1 || len(a.functions) == maxColumns {
		return c.fail(x.Pos(), "expected one argument as in %s(payload.temp), and at most %d "+
			"aggregates", name, maxColumns)
	}
	argument := x.Args[0]
	if _, isStar := argument.(*syntax.Star); isStar && name == "count" {
		argument = &syntax.Literal{At: x.At, Value: value.OfInt(1)}
	} else if isStar && c.profile == syntax.AWS {
		argument = &syntax.Call{At: x.At, Name: "payload"}
	} else if isStar {
		return c.fail(x.Pos(), "expected %s(payload), or a field as in %[1]s(payload.temp)", name)
	}
	a.functions, a.arguments = append(a.functions, name), append(a.arguments, argument)
	return readOperand(len(a.keys) + len(a.functions) - 1)
}

// operands compiles the keys and the arguments. An argument that fails has no value, so that the
// message still counts in the other aggregates. One more item has the first such failure.
func (c *compiler) operands(a *aggregation) expression {
	var keys []expression
	for _, key := range a.keys {
		// The alias may hide a name in the key.
		if key.Alias != nil && c.profile.Dialect() == syntax.EMQX {
			keys = append(keys, c.named(key.Expr.Pos(), key.Alias, len(c.names)))
		} else {
			keys = append(keys, c.expression(key.Expr))
		}
	}
	arguments := c.all(a.arguments)
	return func(e *env) value.Value {
		all := make([]value.Value, 0, len(keys)+len(arguments)+1)
		for _, key := range keys {
			all = append(all, key(e))
		}
		if e.failed() {
			return value.Value{}
		}
		var failure value.Value
		for _, argument := range arguments {
			v := argument(e)
			if e.failed() && !failure.Defined() {
				failure = value.OfText(e.err().Error())
			}
			if e.failed() {
				v, e.problem = value.Value{}, ""
			}
			all = append(all, v)
		}
		return value.OfArray(append(all, failure))
	}
}
