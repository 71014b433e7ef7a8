package function

import (
	"math"
	"slices"

	"github.com/uniomq/unio/internal/lib/value"
)

var bitFunctions = []Function{
	{Name: "bitand", takes: "ii", call: bitwise(func(x, y int64) int64 { return x & y })},
	{Name: "bitor", takes: "ii", call: bitwise(func(x, y int64) int64 { return x | y })},
	{Name: "bitxor", takes: "ii", call: bitwise(func(x, y int64) int64 { return x ^ y })},
	{Name: "bitnot", takes: "i", call: complement},
	{Name: "bitsl", takes: "ii", call: shift(func(x int64, n uint) int64 { return x << n })},
	{Name: "bitsr", takes: "ii", call: shift(func(x int64, n uint) int64 { return x >> n })},
	{Name: "subbits", takes: "ti?ittt", effort: 8, call: subBits},
}

func bitwise(f func(x, y int64) int64) func(*Env, []value.Value) (value.Value, string) {
	return func(_ *Env, a []value.Value) (value.Value, string) {
		return value.OfInt(f(a[0].Int(), a[1].Int())), ""
	}
}

func complement(_ *Env, a []value.Value) (value.Value, string) {
	return value.OfInt(^a[0].Int()), ""
}

func shift(f func(x int64, n uint) int64) func(*Env, []value.Value) (value.Value, string) {
	return func(_ *Env, a []value.Value) (value.Value, string) {
		n := a[1].Int()
		if n < 0 || n > 63 {
			return wrong("expected 0 to 63 places")
		}
		return value.OfInt(f(a[0].Int(), uint(n))), ""
	}
}

// subBits has the start only if there are more than two arguments.
func subBits(_ *Env, a []value.Value) (value.Value, string) {
	s, start, length := a[0].Text(), int64(1), a[1].Int()
	if len(a) > 2 {
		start, length = a[1].Int(), a[2].Int()
	}
	options := []string{"integer", "unsigned", "big"}
	for i := 3; i < len(a); i++ {
		options[i-3] = a[i].Text()
	}
	there := int64(len(s))*8 - start + 1
	if start < 1 || length < 1 {
		return wrong("expected a start and a length from 1")
	}
	if there <= 0 {
		return value.Value{}, ""
	}
	bits := cutBits(s, start-1, min(length, there))
	if options[0] == "bits" {
		if length%8 != 0 {
			return wrong("expected a multiple of 8 bits")
		}
		return value.OfText(string(bits)), ""
	}
	if len(bits) > 8 {
		return wrong("expected at most 64 bits")
	}
	if options[2] == "little" {
		if length%8 != 0 {
			return wrong("expected a multiple of 8 bits for little")
		}
		slices.Reverse(bits)
	}
	n := uint64(0)
	for _, b := range bits {
		n = n<<8 | uint64(b)
	}
	return bitsAs(options[0], options[1] == "signed", n, int(min(length, there)))
}

// cutBits returns length bits of s as bytes. If length is no multiple of 8, zeros come first.
func cutBits(s string, start, length int64) []byte {
	out := make([]byte, (length+7)/8)
	at := int64(len(out))*8 - length
	for i := range length {
		from := start + i
		if s[from/8]>>(7-from%8)&1 != 0 {
			out[(at+i)/8] |= 1 << (7 - (at+i)%8)
		}
	}
	return out
}

// bitsAs returns the number that some bits are.
func bitsAs(kind string, signed bool, n uint64, length int) (value.Value, string) {
	switch {
	case kind == "integer" && signed:
		unused := 64 - length
		return value.OfInt(int64(n<<unused) >> unused), ""
	case kind == "integer":
		return value.OfUint(n), ""
	case kind == "float" && length == 64:
		return number(math.Float64frombits(n))
	case kind == "float" && length == 32:
		return number(float64(math.Float32frombits(uint32(n))))
	case kind == "float" && length == 16:
		return number(half(uint16(n)))
	default:
		return wrong("expected the type integer, bits, or float with 16, 32 or 64 bits")
	}
}

// half returns a number of 16 bits: a sign, 5 bits of the exponent, and 10 of the fraction.
func half(n uint16) float64 {
	exponent, fraction := int(n>>10&31), float64(n&1023)
	f := 0.0
	switch exponent {
	case 0:
		f = math.Ldexp(fraction, -24)
	case 31:
		return math.NaN() // or infinite, which JSON does not know either
	default:
		f = math.Ldexp(1024+fraction, exponent-25)
	}
	if n>>15 != 0 {
		return -f
	}
	return f
}
