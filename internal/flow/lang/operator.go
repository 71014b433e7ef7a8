package lang

import (
	"math"
	"math/big"

	"github.com/uniomq/unio/internal/flow/lang/function"
	"github.com/uniomq/unio/internal/flow/lang/syntax"
	"github.com/uniomq/unio/internal/lib/value"
	"github.com/uniomq/unio/topic"
)

// operation is an operator between two values. If there is no result, wrong says why.
type operation func(e *env, a, b value.Value) (result value.Value, wrong string)

// operations are the operators of a profile.
var operations = map[Profile]map[string]operation{
	syntax.Unio: operationsOfEMQX,
	syntax.EMQX: operationsOfEMQX,
	syntax.AWS: {
		"=":   equalAWS,
		"!=":  unequalAWS,
		"<":   orderedAWS("<"),
		"<=":  orderedAWS("<="),
		">":   orderedAWS(">"),
		">=":  orderedAWS(">="),
		"=~":  matchTopic,
		"||":  join,
		"+":   add,
		"-":   arithmetic(subtract, (*big.Int).Sub),
		"*":   arithmetic(multiply, (*big.Int).Mul),
		"/":   arithmetic(divideAWS, function.Dividing((*big.Int).Quo)),
		"div": arithmetic(divideInts, function.Dividing((*big.Int).Quo)),
		"%":   remainder,
	},
}

var operationsOfEMQX = map[string]operation{
	"=":   equal,
	"!=":  unequal,
	"<":   ordered("<"),
	"<=":  ordered("<="),
	">":   ordered(">"),
	">=":  ordered(">="),
	"=~":  matchTopic,
	"||":  join,
	"+":   add,
	"-":   arithmetic(subtract, (*big.Int).Sub),
	"*":   arithmetic(multiply, (*big.Int).Mul),
	"/":   arithmetic(divide, nil),
	"div": arithmetic(divideInts, function.Dividing((*big.Int).Quo)),
	"%":   remainder,
}

// alike makes two values comparable as EMQX does: a text is a number beside a number, and booleans
// and null are texts beside a text.
func (e *env) alike(a, b value.Value) (x, y value.Value, wrong string) {
	switch {
	case a.Kind() == value.Text && b.Kind() != value.Text:
		b, a, wrong = e.alike(b, a)
		return a, b, wrong
	case b.Kind() != value.Text || a.Kind() == value.Text:
		return a, b, ""
	case a.IsNumber():
		n, ok := e.ParseNumber(b.Text())
		if !ok {
			return a, b, "a number cannot be compared with a text that is none"
		}
		return a, n, ""
	case a.Kind() == value.Bool || a.Kind() == value.Null:
		s, _ := e.TextOf(a)
		return value.OfText(s), b, ""
	default:
		return a, b, ""
	}
}

func equal(e *env, a, b value.Value) (value.Value, string) {
	if a.Kind() == value.Undefined || b.Kind() == value.Undefined {
		return value.OfBool(a.Kind() == b.Kind()), ""
	}
	a, b, wrong := e.alike(a, b)
	return value.OfBool(e.Equal(a, b)), wrong
}

// unequal is false if one value is undefined, as every comparison with it.
func unequal(e *env, a, b value.Value) (value.Value, string) {
	if a.Kind() == value.Undefined || b.Kind() == value.Undefined {
		return value.OfBool(false), ""
	}
	a, b, wrong := e.alike(a, b)
	return value.OfBool(!e.Equal(a, b)), wrong
}

// order is a set of results of a comparison: 1 for less, 2 for equal, and 4 for greater.
type order uint8

// orders are the results for which the operators are true.
var orders = map[string]order{"<": 1, "=": 2, "<=": 3, ">": 4, "!=": 5, ">=": 6}

func (o order) have(result int) bool { return o>>(result+1)&1 != 0 }

func ordered(op string) operation {
	orders := orders[op]
	return func(e *env, a, b value.Value) (value.Value, string) {
		if a.Kind() == value.Undefined || b.Kind() == value.Undefined {
			return value.OfBool(false), ""
		}
		a, b, wrong := e.alike(e.asNumbers(a, b))
		switch {
		case wrong != "":
			return value.Value{}, wrong
		case a.IsNumber() && b.IsNumber():
			return value.OfBool(orders.have(e.Compare(a, b))), ""
		case a.Kind() == value.Text && b.Kind() == value.Text:
			e.Spend(min(len(a.Text()), len(b.Text())) / 128)
			return value.OfBool(orders.have(compare(a.Text(), b.Text()))), ""
		case a.Kind() == value.Null || b.Kind() == value.Null:
			return value.OfBool(false), ""
		default:
			return value.Value{}, "only numbers and texts have an order"
		}
	}
}

func compare[T float64 | string](a, b T) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	default:
		return 0
	}
}

func equalAWS(e *env, a, b value.Value) (value.Value, string) {
	if a.Kind() == value.Undefined || b.Kind() == value.Undefined {
		return value.Value{}, ""
	}
	return value.OfBool(e.Equal(a, b)), ""
}

func unequalAWS(e *env, a, b value.Value) (value.Value, string) {
	if a.Kind() == value.Undefined || b.Kind() == value.Undefined {
		return value.Value{}, ""
	}
	return value.OfBool(!e.Equal(a, b)), ""
}

func orderedAWS(op string) operation {
	orders := orders[op]
	return func(e *env, a, b value.Value) (value.Value, string) {
		a, known := e.NumberOf(a)
		b, also := e.NumberOf(b)
		if !known || !also {
			return value.Value{}, ""
		}
		return value.OfBool(orders.have(e.Compare(a, b))), ""
	}
}

func matchTopic(e *env, a, b value.Value) (value.Value, string) {
	if a.Kind() != value.Text || b.Kind() != value.Text {
		return value.OfBool(false), ""
	}
	e.Spend((len(a.Text()) + len(b.Text())) / 4)
	return value.OfBool(topic.Match(b.Text(), a.Text())), ""
}

// join makes one text of two values.
func join(e *env, a, b value.Value) (value.Value, string) {
	x, ok := e.TextOf(a)
	y, also := e.TextOf(b)
	switch {
	case e.Lacks(a) || e.Lacks(b):
		return value.Value{}, ""
	case !ok || !also:
		return value.Value{}, "a value cannot be a text"
	case len(x)+len(y) > function.MaxText:
		return value.Value{}, "the text is longer than 1 MiB"
	default:
		e.Alloc(len(x)+len(y), 1)
		return value.OfText(x + y), ""
	}
}

// asNumbers returns the numbers that two operands are or spell, if both do and the profile is the
// default. Otherwise it returns the operands.
func (e *env) asNumbers(a, b value.Value) (x, y value.Value) {
	if e.Profile != syntax.Unio || a.Kind() != value.Text && b.Kind() != value.Text {
		return a, b
	}
	if x, isNumber := e.NumberOf(a); isNumber {
		if y, isNumber := e.NumberOf(b); isNumber {
			return x, y
		}
	}
	return a, b
}

// add adds numbers. If one value is a text that does not count as one, it makes one text of both.
func add(e *env, a, b value.Value) (value.Value, string) {
	a, b = e.asNumbers(a, b)
	switch {
	case a.Kind() == value.Int && b.Kind() == value.Int:
		x, y := a.Int(), b.Int()
		if sum := x + y; (sum > x) == (y > 0) {
			return value.OfInt(sum), ""
		}
		return finite(a.Float() + b.Float())
	case a.IsNumber() && b.IsNumber():
		if sum, ok := e.Exactly((*big.Int).Add, a, b); ok {
			return sum, ""
		}
		return finite(a.Float() + b.Float())
	case a.Kind() == value.Text || b.Kind() == value.Text:
		return join(e, a, b)
	default:
		return value.Value{}, "expected numbers, or a text, beside +"
	}
}

// addNumbers is + beside a number of the statement, whose author means a sum. Joined with an empty
// payload, that number would look like a reading.
func addNumbers(e *env, a, b value.Value) (value.Value, string) {
	a, b = e.asNumbers(a, b)
	if !a.IsNumber() || !b.IsNumber() {
		return value.Value{}, "expected numbers on both sides of +, or || to join texts"
	}
	return add(e, a, b)
}

// finite returns a number, unless it is too large.
func finite(f float64) (value.Value, string) {
	if math.IsInf(f, 0) || math.IsNaN(f) {
		return value.Value{}, "the number is too large"
	}
	return value.OfFloat(f), ""
}

// arithmetic returns an operation that is possible with numbers only. exact is for big
// integers, and may be nil.
func arithmetic(
	f func(a, b value.Value) (value.Value, string), exact func(z, x, y *big.Int) *big.Int,
) operation {
	return func(e *env, a, b value.Value) (value.Value, string) {
		a, _ = e.NumberOf(a)
		b, _ = e.NumberOf(b)
		if !a.IsNumber() || !b.IsNumber() {
			return value.Value{}, "expected numbers on both sides of the operator"
		}
		if v, ok := e.Exactly(exact, a, b); ok {
			return v, ""
		}
		return f(a, b)
	}
}

// remainder counts the digits of numbers that are far apart, which the division goes through.
func remainder(e *env, a, b value.Value) (value.Value, string) {
	return arithmetic(func(a, b value.Value) (value.Value, string) {
		e.Read(a)
		e.Read(b)
		return function.Remainder(a, b)
	}, function.Dividing((*big.Int).Rem))(e, a, b)
}

func ints(a, b value.Value) bool { return a.Kind() == value.Int && b.Kind() == value.Int }

func subtract(a, b value.Value) (value.Value, string) {
	x, y := a.Int(), b.Int()
	if d := x - y; ints(a, b) && (d < x) == (y > 0) {
		return value.OfInt(d), ""
	}
	return finite(a.Float() - b.Float())
}

func multiply(a, b value.Value) (value.Value, string) {
	if x, y := a.Int(), b.Int(); ints(a, b) {
		if x == 0 || y == 0 {
			return value.OfInt(0), ""
		}
		least := x == math.MinInt64 && y == -1 || y == math.MinInt64 && x == -1
		if product := x * y; !least && product/y == x {
			return value.OfInt(product), ""
		}
	}
	return finite(a.Float() * b.Float())
}

func divide(a, b value.Value) (value.Value, string) {
	if b.Float() == 0 {
		return value.Value{}, "division by zero"
	}
	return finite(a.Float() / b.Float())
}

// divideAWS divides integers without a remainder.
func divideAWS(a, b value.Value) (value.Value, string) {
	if ints(a, b) {
		return divideInts(a, b)
	}
	return divide(a, b)
}

func divideInts(a, b value.Value) (value.Value, string) {
	switch {
	case !ints(a, b):
		return value.Value{}, "expected integers on both sides of div"
	case b.Int() == 0:
		return value.Value{}, "division by zero"
	case b.Int() == -1:
		return subtract(value.OfInt(0), a) // the least integer has no opposite
	default:
		return value.OfInt(a.Int() / b.Int()), ""
	}
}
