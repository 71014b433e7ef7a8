package value

import (
	"cmp"
	"math"
	"math/big"
	"strconv"
	"strings"
)

// OfUint returns an integer.
func OfUint(u uint64) Value {
	if u <= math.MaxInt64 {
		return OfInt(int64(u))
	}
	return withText(Float, math.Float64bits(float64(u)), strconv.FormatUint(u, 10))
}

// OfBig returns an integer of any size, counted.
func (b *Budget) OfBig(i *big.Int) Value {
	if i.IsInt64() {
		return OfInt(i.Int64())
	}
	b.SpendProduct(i.BitLen()+512, i.BitLen()+512, 16384)
	b.Alloc(i.BitLen()/3, 1)
	return b.Number(i.String())
}

// Number is [OfDigits], counted.
func (b *Budget) Number(digits string) Value {
	return b.ofDigits(digits, !strings.ContainsAny(digits, ".eE"))
}

// Digits returns the digits that a number was read from, and "" for any other value.
func (v Value) Digits() string {
	if !v.IsNumber() {
		return ""
	}
	return v.text()
}

// IsBig reports whether the value is an integer that does not fit an int64. Its kind is Float, and
// only [Value.Digits] is exact.
func (v Value) IsBig() bool {
	return v.kind == Float && v.length > 0 && math.Abs(v.Float()) >= 1<<63 &&
		!strings.ContainsAny(v.text(), ".eE")
}

// IsInteger reports whether the value is an Int, or is big.
func (v Value) IsInteger() bool { return v.kind == Int || v.IsBig() }

// Big returns the value of an integer, counted.
func (b *Budget) Big(v Value) *big.Int {
	if v.kind == Int {
		return big.NewInt(v.Int())
	}
	b.SpendProduct(v.length+128, v.length+128, 1024)
	b.Alloc(1, BodyBytes+v.length)
	i, _ := new(big.Int).SetString(v.text(), 10)
	return i
}

// Compare returns -1, 0 or 1 for two numbers. It is exact for integers of any size.
func (b *Budget) Compare(x, y Value) int {
	if x.kind == Int && y.kind == Int {
		return cmp.Compare(x.Int(), y.Int())
	}
	f := x.Float()
	if f != y.Float() || math.Abs(f) < 1<<63 {
		return cmp.Compare(f, y.Float())
	}
	if b.Spend((x.length + y.length) / textPerStep); !x.IsInteger() || !y.IsInteger() {
		return 0
	}
	return b.Big(x).Cmp(b.Big(y))
}
