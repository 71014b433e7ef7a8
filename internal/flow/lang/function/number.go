package function

import (
	"math"
	"math/big"
	"strconv"
	"strings"

	"github.com/uniomq/unio/internal/lib/value"
)

var numberFunctions = []Function{
	{Name: "abs", takes: "n", call: abs},
	{Name: "sign", takes: "n", call: sign},
	{Name: "ceil", takes: "n", call: rounded(math.Ceil)},
	{Name: "floor", takes: "n", call: rounded(math.Floor)},
	{Name: "round", takes: "n", call: rounded(math.Round)},
	{Name: "trunc", takes: "ni", call: truncate},
	{Name: "sqrt", takes: "n", call: ofFloat(math.Sqrt)},
	{Name: "power", takes: "nn", call: ofFloats(math.Pow)},
	{Name: "exp", takes: "n", call: ofFloat(math.Exp)},
	{Name: "ln", takes: "n", call: ofFloat(math.Log)},
	{Name: "log", takes: "n", call: ofFloat(math.Log), Only: OnlyEMQX},
	{Name: "log", takes: "n", call: ofFloat(math.Log10), Only: OnlyAWS},
	{Name: "log10", takes: "n", call: ofFloat(math.Log10)},
	{Name: "log2", takes: "n", call: ofFloat(math.Log2)},
	{Name: "mod", takes: "nn", call: remainder},
	{Name: "remainder", takes: "nn", call: remainder},
	{Name: "fmod", takes: "nn", call: ofFloats(math.Mod)},
	{Name: "nanvl", takes: "vv", picks: true, call: nanvl},
	{Name: "sin", takes: "n", call: ofFloat(math.Sin)},
	{Name: "cos", takes: "n", call: ofFloat(math.Cos)},
	{Name: "tan", takes: "n", call: ofFloat(math.Tan)},
	{Name: "asin", takes: "n", call: ofFloat(math.Asin)},
	{Name: "acos", takes: "n", call: ofFloat(math.Acos)},
	{Name: "atan", takes: "n", call: ofFloat(math.Atan)},
	{Name: "atan2", takes: "nn", call: ofFloats(math.Atan2)},
	{Name: "sinh", takes: "n", call: ofFloat(math.Sinh)},
	{Name: "cosh", takes: "n", call: ofFloat(math.Cosh)},
	{Name: "tanh", takes: "n", call: ofFloat(math.Tanh)},
	{Name: "asinh", takes: "n", call: ofFloat(math.Asinh)},
	{Name: "acosh", takes: "n", call: ofFloat(math.Acosh)},
	{Name: "atanh", takes: "n", call: ofFloat(math.Atanh)},
}

// number returns f, unless it is no number.
func number(f float64) (value.Value, string) {
	if v := value.OfFloat(f); v.Defined() {
		return v, ""
	}
	return wrong("there is no result for this number")
}

func ofFloat(f func(float64) float64) func(*Env, []value.Value) (value.Value, string) {
	return func(_ *Env, a []value.Value) (value.Value, string) { return number(f(a[0].Float())) }
}

func ofFloats(f func(x, y float64) float64) func(*Env, []value.Value) (value.Value, string) {
	return func(_ *Env, a []value.Value) (value.Value, string) {
		return number(f(a[0].Float(), a[1].Float()))
	}
}

func rounded(f func(float64) float64) func(*Env, []value.Value) (value.Value, string) {
	return func(_ *Env, a []value.Value) (value.Value, string) {
		if a[0].IsInteger() {
			return a[0], ""
		}
		return whole(f(a[0].Float())), ""
	}
}

func abs(e *Env, a []value.Value) (value.Value, string) {
	if a[0].IsBig() {
		return e.Number(strings.TrimPrefix(a[0].Digits(), "-")), ""
	}
	if i := a[0].Int(); a[0].Kind() == value.Int && i != math.MinInt64 {
		return value.OfInt(max(i, -i)), ""
	}
	return number(math.Abs(a[0].Float()))
}

func sign(_ *Env, a []value.Value) (value.Value, string) {
	switch f := a[0].Float(); {
	case f > 0:
		return value.OfInt(1), ""
	case f < 0:
		return value.OfInt(-1), ""
	default:
		return value.OfInt(0), ""
	}
}

// truncate cuts the decimal digits, because a multiplication by a power of 10 is not exact.
func truncate(e *Env, a []value.Value) (value.Value, string) {
	if a[0].IsInteger() {
		return a[0], ""
	}
	digits, fraction, _ := strings.Cut(strconv.FormatFloat(a[0].Float(), 'f', -1, 64), ".")
	if decimals := max(a[1].Int(), 0); decimals < int64(len(fraction)) {
		fraction = fraction[:decimals]
	}
	if fraction = strings.TrimRight(fraction, "0"); fraction != "" {
		digits += "." + fraction
	}
	v, ok := e.ParseNumber(digits)
	if !ok {
		return number(math.Trunc(a[0].Float()))
	}
	return v, ""
}

// Exactly calculates with two integers of which one is big. It returns false for other values, and
// if f or its result is nil.
func (e *Env) Exactly(f func(z, x, y *big.Int) *big.Int, x, y value.Value) (value.Value, bool) {
	if f == nil || max(math.Abs(x.Float()), math.Abs(y.Float())) < 1<<63 {
		return value.Value{}, false
	}
	e.Scan(x.Digits())
	e.Scan(y.Digits())
	if !x.IsInteger() || !y.IsInteger() || x.Kind() == value.Int && y.Kind() == value.Int {
		return value.Value{}, false
	}
	if z := f(new(big.Int), e.Big(x), e.Big(y)); z != nil {
		return e.OfBig(z), true
	}
	return value.Value{}, false
}

// Dividing returns a division for [Env.Exactly] that has no result for the divisor 0.
func Dividing(f func(z, x, y *big.Int) *big.Int) func(z, x, y *big.Int) *big.Int {
	return func(z, x, y *big.Int) *big.Int {
		if y.Sign() == 0 {
			return nil
		}
		return f(z, x, y)
	}
}

func remainder(e *Env, a []value.Value) (value.Value, string) {
	if v, ok := e.Exactly(Dividing((*big.Int).Rem), a[0], a[1]); ok {
		return v, ""
	}
	return Remainder(a[0], a[1])
}

// Remainder returns the remainder of a division of numbers. It has the sign of x.
func Remainder(x, y value.Value) (v value.Value, wrong string) {
	if x.Kind() == value.Int && y.Kind() == value.Int {
		switch y.Int() {
		case 0:
			return v, "division by zero"
		case -1: // the processor cannot divide the least integer by it
			return value.OfInt(0), ""
		default:
			return value.OfInt(x.Int() % y.Int()), ""
		}
	}
	return number(math.Mod(x.Float(), y.Float()))
}

func nanvl(_ *Env, a []value.Value) (value.Value, string) {
	if a[0].Defined() {
		return a[0], ""
	}
	return a[1], ""
}
