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

// maxMeasurementBytes is the length of the longest text that can be a measurement.
const maxMeasurementBytes = 64

// Measurement returns the decimal number that a text spells between white space. Aggregates,
// windows, deadbands and charts all count it as that number. The result is undefined for any other
// text, and for what is more likely an id: a whole number with a leading zero or with more than 12
// digits. The console has the same rule in web/src/charts/readings.ts.
func Measurement(text string) Value {
	if len(text) > maxMeasurementBytes {
		return Value{}
	}
	text = strings.Trim(text, " \t\r\n")
	rest := withoutSign(text)
	whole := countDigits(rest)
	isID := whole > 12 || whole > 1 && rest[0] == '0'
	rest, hasPoint := strings.CutPrefix(rest[whole:], ".")
	fraction := countDigits(rest)
	if hasPoint && fraction == 0 || !hasPoint && (whole == 0 || isID) {
		return Value{}
	}
	if rest = rest[fraction:]; rest != "" {
		exponent := withoutSign(rest[1:])
		if rest[0] != 'e' && rest[0] != 'E' || len(exponent) > 2 {
			return Value{}
		}
	}
	number, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return Value{}
	}
	return OfFloat(number)
}

func withoutSign(text string) string {
	if text != "" && (text[0] == '+' || text[0] == '-') {
		return text[1:]
	}
	return text
}

// countDigits returns how many digits a text begins with.
func countDigits(text string) int {
	n := 0
	for n < len(text) && '0' <= text[n] && text[n] <= '9' {
		n++
	}
	return n
}
