package lang

import (
	"strings"

	"github.com/uniomq/unio/internal/flow/lang/syntax"
	"github.com/uniomq/unio/internal/lib/value"
)

// truth is the value of a condition.
type truth uint8

const (
	no truth = iota
	yes
	unknown // what should be a condition is neither true nor false
)

func truthIf(b bool) truth {
	if b {
		return yes
	}
	return no
}

// condition is an expression of which only the truth matters.
type condition func(e *env) truth

// truthOf returns what a value means as a condition.
func (e *env) truthOf(v value.Value) truth {
	switch v.Kind() {
	case value.Bool:
		return truthIf(v.Bool())
	case value.Text:
		if e.Profile == syntax.AWS && strings.EqualFold(v.Text(), "true") {
			return yes
		}
		if e.Profile == syntax.AWS && strings.EqualFold(v.Text(), "false") {
			return no
		}
		return unknown
	default:
		return unknown
	}
}

// valueOf returns the value that a condition has in an expression. In the profile emqx it is never
// undefined.
func (e *env) valueOf(t truth) value.Value {
	if t == unknown && e.Profile == syntax.AWS {
		return value.Value{}
	}
	return value.OfBool(t == yes)
}

// test compiles a condition.
func (c *compiler) test(x syntax.Expr) condition {
	c.steps++
	switch x := x.(type) {
	case *syntax.Unary:
		if x.Op == "not" {
			return opposite(c.test(x.Of))
		}
	case *syntax.Binary:
		switch x.Op {
		case "and":
			return both(c.test(x.Left), c.test(x.Right), no)
		case "or":
			return both(c.test(x.Left), c.test(x.Right), yes)
		}
		if literal, ok := x.Right.(*syntax.Literal); ok && orders[x.Op] != 0 {
			return c.compared(x, literal.Value)
		}
	}
	read := c.expression(x)
	return func(e *env) truth { return e.truthOf(read(e)) }
}

func opposite(of condition) condition {
	return func(e *env) truth {
		switch of(e) {
		case yes:
			return no
		case no:
			return yes
		default:
			return unknown
		}
	}
}

// both compiles AND and OR. One side with the value decisive decides alone: false for AND, true for
// OR. Otherwise an unknown side makes the result unknown.
func both(left, right condition, decisive truth) condition {
	return func(e *env) truth {
		a := left(e)
		if a == decisive {
			return a
		}
		b := right(e)
		if b == decisive || a != unknown {
			return b
		}
		return a
	}
}

// compared compiles the comparison with a constant. Most conditions have one, and most messages
// have a value of the same type to compare. So that is done here, and anything else by the
// operation.
func (c *compiler) compared(x *syntax.Binary, constant value.Value) condition {
	left, p := c.expression(x.Left), c.place(x.Pos())
	operate, orders := operations[c.profile][x.Op], orders[x.Op]
	c.steps += len(constant.Text()) / 256
	equality, number, float := x.Op == "=" || x.Op == "!=", constant.IsNumber(), constant.Float()
	return func(e *env) truth {
		v := left(e)
		switch {
		case number && v.Kind() == value.Float && v.Float() != float:
			return truthIf(orders.have(compare(v.Float(), float)))
		case number && v.IsNumber():
			return truthIf(orders.have(e.Compare(v, constant)))
		case equality && v.Kind() == value.Text && constant.Kind() == value.Text:
			return truthIf((v.Text() == constant.Text()) == (x.Op == "="))
		}
		v, wrong := operate(e, v, constant)
		if wrong != "" {
			v = e.wrong(p, wrong)
		}
		return e.truthOf(v)
	}
}
