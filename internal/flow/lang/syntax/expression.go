package syntax

import (
	"math"
	"strings"

	"github.com/uniomq/unio/internal/lib/value"
)

// The powers of operators: what has a higher one takes its operands first.
const (
	powerOr = iota + 1
	powerAnd
	powerNot
	powerCompare
	powerJoin
	powerAdd
	powerMultiply
)

// operators are the operators between two expressions, with their powers and their names in the
// tree.
var operators = map[string]struct {
	power int
	op    string
}{
	"or": {powerOr, "or"}, "and": {powerAnd, "and"},
	"=": {powerCompare, "="}, "!=": {powerCompare, "!="}, "<>": {powerCompare, "!="},
	"<": {powerCompare, "<"}, "<=": {powerCompare, "<="}, ">": {powerCompare, ">"},
	">=": {powerCompare, ">="}, "=~": {powerCompare, "=~"}, "in": {powerCompare, "in"},
	"not": {powerCompare, "in"}, // NOT IN
	"||":  {powerJoin, "||"}, "+": {powerAdd, "+"}, "-": {powerAdd, "-"},
	"*": {powerMultiply, "*"}, "/": {powerMultiply, "/"}, "%": {powerMultiply, "%"},
	"mod": {powerMultiply, "%"}, "div": {powerMultiply, "div"},
}

// expression reads an expression whose operators have at least a power.
func (p *parser) expression(power int) Expr {
	if p.depth++; p.depth > maxDepth {
		p.fail(p.tok.at, "expressions are nested too deeply")
	}
	defer func() { p.depth-- }()
	left, compared := p.unary(), false
	for {
		found, ok := operators[strings.ToLower(p.tok.text)]
		if !ok || p.tok.kind != name && p.tok.kind != operator || found.power < power {
			return left
		}
		at := At(p.tok.at)
		if found.power == powerCompare {
			if compared {
				p.fail(p.tok.at, "expected AND or OR: comparisons cannot be chained")
			}
			compared = true
		}
		if found.op == "in" {
			left = p.in(left)
			continue
		}
		p.advance()
		p.count()
		left = &Binary{At: at, Op: found.op, Left: left, Right: p.expression(found.power + 1)}
	}
}

// count counts the parts of the statement.
func (p *parser) count() {
	if p.nodes++; p.nodes > maxNodes {
		p.fail(p.tok.at, "the statement has more than %d parts", maxNodes)
	}
}

func (p *parser) in(of Expr) Expr {
	x := &In{At: At(p.tok.at), Of: of}
	x.Not = p.accept("not")
	p.expect("in")
	if p.accept("(") {
		x.Items = p.until(")")
	} else {
		x.Array = p.expression(powerJoin)
	}
	return x
}

// until reads expressions with commas between them, up to a closing bracket.
func (p *parser) until(closing string) (all []Expr) {
	if p.accept(closing) {
		return nil
	}
	for {
		all = append(all, p.expression(0))
		if p.accept(closing) {
			return all
		}
		if !p.accept(",") {
			p.fail(p.tok.at, "expected a comma or %s, not %s", closing, p.tok)
			return all
		}
	}
}

func (p *parser) unary() Expr {
	at := At(p.tok.at)
	switch {
	case p.accept("not"):
		return &Unary{At: at, Op: "not", Of: p.expression(powerNot)}
	case p.accept("+"):
		return p.deeper(p.unary)
	case p.accept("-"):
		x := p.deeper(p.unary)
		if n, ok := x.(*Literal); ok && n.Value.IsNumber() {
			return &Literal{At: at, Value: negative(n.Value)}
		}
		return &Unary{At: at, Op: "-", Of: x}
	default:
		return p.postfix(p.primary())
	}
}

// deeper counts the signs before an expression as levels.
func (p *parser) deeper(read func() Expr) Expr {
	if p.depth++; p.depth > maxDepth {
		p.fail(p.tok.at, "expressions are nested too deeply")
	}
	defer func() { p.depth-- }()
	return read()
}

func negative(v value.Value) value.Value {
	if v.Kind() == value.Int {
		if v.Int() == math.MinInt64 {
			return value.OfUint(1 << 63)
		}
		return value.OfInt(-v.Int())
	}
	if v.IsBig() {
		return value.OfDigits(strings.TrimPrefix("-"+v.Digits(), "--"), true)
	}
	return value.OfFloat(-v.Float())
}

// postfix reads members and indexes after an expression.
func (p *parser) postfix(x Expr) Expr {
	for {
		at := At(p.tok.at)
		switch {
		case p.tok.is("."):
			p.count()
			if ahead := p.lexer; ahead.star() {
				p.lexer = ahead
				p.advance()
				return &Spread{At: at, Of: x}
			}
			x = &Member{At: at, Of: x, Key: p.key()}
		case p.tok.is("[") && p.profile == AWS:
			p.fail(p.tok.at, "expected get(array, index): this profile has no index in brackets")
		case p.accept("["):
			p.count()
			x = p.index(x, at)
		default:
			return x
		}
	}
}

func (p *parser) index(x Expr, at At) Expr {
	i := p.expression(0)
	if p.tok.is("..") {
		return p.rangeOf(x, i, at)
	}
	if n, ok := i.(*Literal); ok && n.Value.Kind() == value.Int && n.Value.Int() == 0 {
		p.fail(i.Pos(), "expected an index from 1: the first item has 1, the last one -1")
	}
	p.expect("]")
	return &Index{At: at, Of: x, Index: i}
}

// rangeOf reads the rest of [FIRST..LAST].
func (p *parser) rangeOf(x, first Expr, at At) Expr {
	p.expect("..")
	r := &Range{At: at, Of: x, First: p.whole(first)}
	r.Last = p.whole(p.expression(0))
	p.expect("]")
	return r
}

func (p *parser) whole(x Expr) int64 {
	n, ok := x.(*Literal)
	if !ok || n.Value.Kind() != value.Int {
		at := p.tok.at
		if x != nil {
			at = x.Pos()
		}
		p.fail(at, "expected an integer on both sides of the two dots")
		return 0
	}
	return n.Value.Int()
}

func (p *parser) primary() Expr {
	p.count()
	t := p.tok
	at := At(t.at)
	p.advance()
	switch t.kind {
	case number:
		whole := !strings.ContainsAny(t.text, ".eE")
		n := value.OfDigits(t.text, whole)
		if n.IsBig() {
			return &Literal{At: at, Value: value.OfDigits(strings.TrimLeft(t.text, "0"), true)}
		}
		if n.Kind() == value.Int {
			return &Literal{At: at, Value: value.OfInt(n.Int())} // without its digits
		}
		return &Literal{At: at, Value: value.OfFloat(n.Float())}
	case text:
		return &Literal{At: at, Value: value.OfText(t.text)}
	case quoted:
		return &Name{At: at, Name: t.text, Quoted: true}
	case variable:
		return &Variable{At: at, Name: t.text}
	case name:
		return p.word(t)
	case operator:
		return p.bracket(t)
	default:
		return p.unexpected(t)
	}
}

// unexpected reports that t does not begin an expression.
func (p *parser) unexpected(t token) Expr {
	hint := ""
	if t.isKeyword() && !t.is("from") {
		hint = ": a field with this name needs backquotes, `" + t.text + "`"
	}
	p.fail(t.at, "expected an expression, not %s%s", t, hint)
	return &Literal{At: At(t.at)}
}

// word reads what begins with a name.
func (p *parser) word(t token) Expr {
	at := At(t.at)
	switch {
	case t.is("case"):
		return p.choice(at)
	case t.isKeyword():
		return p.unexpected(t)
	case t.is("cast") && p.accept("("):
		return p.cast(at)
	case p.accept("("):
		p.hasAggregate = p.hasAggregate || IsAggregate(t.text)
		return &Call{At: at, Name: t.text, Args: p.until(")")}
	}
	switch strings.ToLower(t.text) {
	case "true", "false":
		return &Literal{At: at, Value: value.OfBool(t.is("true"))}
	case "null":
		return &Literal{At: at, Value: value.OfNull()}
	case "undefined":
		return &Literal{At: at}
	default:
		return &Name{At: at, Name: t.text}
	}
}

func (p *parser) cast(at At) Expr {
	x := p.expression(0)
	p.expect("as")
	t := p.tok
	if t.kind != name {
		p.fail(t.at, "expected a type such as int or string, not %s", t)
	}
	p.advance()
	p.expect(")")
	kind := &Literal{At: At(t.at), Value: value.OfText(strings.ToLower(t.text))}
	return &Call{At: at, Name: "cast", Args: []Expr{x, kind}}
}

// choice reads CASE ... END after its first word.
func (p *parser) choice(at At) Expr {
	x := &Case{At: at}
	if !p.tok.is("when") {
		x.Of = p.expression(0)
	}
	if !p.tok.is("when") {
		p.fail(p.tok.at, "expected WHEN, not %s", p.tok)
	}
	for p.accept("when") {
		x.When = append(x.When, p.expression(0))
		p.expect("then")
		x.Then = append(x.Then, p.expression(0))
	}
	if p.accept("else") {
		x.Else = p.expression(0)
	}
	if !p.accept("end") {
		p.fail(p.tok.at, "expected WHEN, ELSE or END, not %s", p.tok)
	}
	return x
}

// bracket reads what begins with an operator.
func (p *parser) bracket(t token) Expr {
	at := At(t.at)
	switch t.text {
	case "*":
		return &Star{At: at}
	case "(":
		if p.accept("select") {
			return p.query(at)
		}
		x := p.expression(0)
		p.expect(")")
		return x
	case "[":
		return p.array(at)
	case "{":
		return p.record(at)
	default:
		return p.unexpected(t)
	}
}

func (p *parser) array(at At) Expr {
	if p.accept("]") {
		return &List{At: at}
	}
	first := p.expression(0)
	if p.tok.is("..") {
		return p.rangeOf(nil, first, at)
	}
	x := &List{At: at, Items: []Expr{first}}
	if p.accept(",") {
		x.Items = append(x.Items, p.until("]")...)
	} else {
		p.expect("]")
	}
	return x
}

// record reads an object up to its }. A comma may stand before that.
func (p *parser) record(at At) Expr {
	x := &Record{At: at}
	for !p.accept("}") {
		if p.tok.kind != text && p.tok.kind != quoted && p.tok.kind != name {
			p.fail(p.tok.at, "expected a key or }, not %s", p.tok)
			return x
		}
		x.Keys = append(x.Keys, p.tok.text)
		p.advance()
		p.expect(":")
		x.Values = append(x.Values, p.expression(0))
		if !p.accept(",") && !p.tok.is("}") {
			p.fail(p.tok.at, "expected a comma or }, not %s", p.tok)
			return x
		}
	}
	return x
}

func (p *parser) query(at At) Expr {
	x := &Query{At: at}
	x.Value, x.Items = p.items()
	p.expect("from")
	x.From = p.expression(0)
	if p.accept("where") {
		x.Where = p.expression(0)
	}
	p.expect(")")
	return x
}
