package value

import "math"

// Binary formats have values that JSON lacks. They become the nearest value of JSON, which
// remembers what it stands for. So it is encoded as it was, unless a function has changed it.

// The marks of a Text, in its bits.
const (
	markBase64 = iota + 1
	markLookedUp
)

// OfBase64 returns a text that stands for the bytes that it is in Base64.
func OfBase64(s string) Value { return withText(Text, markBase64, s) }

// IsBase64 reports whether the value is from [OfBase64].
func (v Value) IsBase64() bool { return v.kind == Text && v.bits == markBase64 }

// OfLookedUp returns a text that was not in the payload, but that a decoder has added.
func OfLookedUp(s string) Value { return withText(Text, markLookedUp, s) }

// IsLookedUp reports whether the value is from [OfLookedUp].
func (v Value) IsLookedUp() bool { return v.kind == Text && v.bits == markLookedUp }

// OfAnyFloat returns a number, or for NaN and the infinities a null that stands for them.
func OfAnyFloat(f float64) Value {
	if v := OfFloat(f); v.kind == Float {
		return v
	}
	return Value{kind: Null, bits: math.Float64bits(f)}
}

// AnyFloat returns the value of a number, or what a null from [OfAnyFloat] stands for.
func (v Value) AnyFloat() (f float64, ok bool) {
	if v.kind == Null && v.bits != 0 {
		return math.Float64frombits(v.bits), true
	}
	return v.Float(), v.IsNumber()
}
