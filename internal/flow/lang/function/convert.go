package function

import (
	"math"
	"math/big"
	"strconv"
	"strings"

	"github.com/uniomq/unio/internal/flow/lang/syntax"
	"github.com/uniomq/unio/internal/lib/value"
)

// AppendText appends a value as text, as it stands in templates and results of ||. In the profile
// emqx an undefined value is the word undefined; in aws it is nothing, and so is null. Only
// the profile emqx itself rounds numbers, and the default does not.
func (e *Env) AppendText(dst []byte, v value.Value) ([]byte, error) {
	switch v.Kind() {
	case value.Text:
		e.Alloc(len(v.Text()), 1)
		return append(dst, v.Text()...), nil
	case value.Float:
		if e.Profile == syntax.AWS {
			break
		}
		e.Read(v)
		if digits := copied(v); digits != "" {
			e.Alloc(len(digits), 1)
			return append(dst, digits...), nil
		}
		if e.Profile == syntax.EMQX {
			e.Spend(fixedSteps)
			return appendRounded(dst, v.Float(), 10), nil
		}
		if shortest := value.OfFloat(v.Float()); shortest.IsNumber() {
			v = shortest // It has lost the digits that it was read from.
		}
	case value.Undefined, value.Null:
		switch {
		case e.Profile == syntax.AWS:
			return dst, nil
		case v.Kind() == value.Undefined:
			return append(dst, "undefined"...), nil
		}
	default:
	}
	return e.AppendJSON(dst, v)
}

// copied returns the digits of a number that was read, if there is nothing to round.
func copied(v value.Value) string {
	digits := v.Digits()
	whole, fraction, found := strings.Cut(digits, ".")
	fraction = strings.TrimRight(fraction, "0")
	switch {
	case v.IsBig():
		return digits
	case !found || len(fraction) > 10 || v.Float() == 0 || strings.ContainsAny(digits, "eE"):
		return ""
	default:
		return digits[:len(whole)+1+max(len(fraction), 1)]
	}
}

// TextOf returns a value as text, see [Env.AppendText]. It is false for a value that is too long,
// and in the profile aws for one that is not there.
func (e *Env) TextOf(v value.Value) (string, bool) {
	switch {
	case v.Kind() == value.Text:
		return v.Text(), true
	case v.Kind() == value.Bool && v.Bool():
		return "true", true
	case v.Kind() == value.Bool:
		return "false", true
	case e.Profile == syntax.AWS && !v.Defined():
		return "", false
	}
	s, err := e.AppendText(nil, v)
	return string(s), err == nil && len(s) <= MaxText
}

// fixedSteps is what it costs to write a number with a given number of decimals.
const fixedSteps = 16

// appendRounded appends a number with at most this many decimals, and at least one.
func appendRounded(dst []byte, f float64, decimals int) []byte {
	start := len(dst)
	dst = strconv.AppendFloat(dst, f, 'f', decimals, 64)
	if decimals == 0 {
		return dst
	}
	for dst[len(dst)-1] == '0' && dst[len(dst)-2] != '.' {
		dst = dst[:len(dst)-1]
	}
	if string(dst[start:]) == "-0.0" {
		return append(dst[:start], "0.0"...)
	}
	return dst
}

// convertText returns an argument that should be a text. The profile aws makes one of every value,
// emqx only of booleans.
func (e *Env) convertText(v value.Value) (string, bool) {
	if e.Profile != syntax.AWS && v.Kind() != value.Text && v.Kind() != value.Bool {
		return "", false
	}
	return e.TextOf(v)
}

// NumberOf returns an operand or an argument that should be a number. It may be a text that spells
// one, in the default profile and in aws, but not in emqx.
func (e *Env) NumberOf(v value.Value) (value.Value, bool) {
	if v.Kind() == value.Text && e.Profile != syntax.EMQX {
		return e.ParseNumber(v.Text())
	}
	return v, v.IsNumber()
}

// convertInt returns an argument that should be an integer. The profile aws rounds down.
func (e *Env) convertInt(v value.Value) (value.Value, bool) {
	v, ok := e.NumberOf(v)
	if e.Profile != syntax.AWS {
		return v, ok && v.Kind() == value.Int
	}
	if v.Kind() == value.Float {
		return value.OfInt(saturate(math.Floor(v.Float()))), ok && !v.IsBig()
	}
	return v, ok
}

// saturate returns the integer that is nearest to f.
func saturate(f float64) int64 {
	switch {
	case f >= math.MaxInt64:
		return math.MaxInt64
	case f <= math.MinInt64:
		return math.MinInt64
	default:
		return int64(f)
	}
}

// whole returns f as an Int, if that is possible.
func whole(f float64) value.Value {
	if f >= math.MaxInt64 || f <= math.MinInt64 {
		return value.OfFloat(f)
	}
	return value.OfInt(int64(f))
}

// ParseNumber returns the number that a text is. Other than JSON it accepts a plus and zeros at the
// beginning. The default profile also accepts white space around it, such as a payload's line feed.
func (e *Env) ParseNumber(s string) (value.Value, bool) {
	const longest = 400
	e.Spend(2 + min(len(s), longest)/8)
	if e.Profile == syntax.Unio && len(s) <= longest {
		s = strings.Trim(s, " \t\r\n")
	}
	if s == "" || len(s) > longest || strings.Trim(s, "0123456789.eE+-") != "" {
		return value.Value{}, false // among others inf, nan and 0x10, which strconv accepts
	}
	if !strings.ContainsAny(s, ".eE") {
		if i, err := strconv.ParseInt(s, 10, 64); err == nil {
			return value.OfInt(i), true
		}
		if i, ok := new(big.Int).SetString(s, 10); ok {
			return e.OfBig(i), true
		}
	}
	f, err := strconv.ParseFloat(s, 64)
	if f == 0 && strings.ContainsAny(s, "eE") { // it may be too small
		e.Digits(math.SmallestNonzeroFloat64, len(s))
	}
	e.Digits(f, len(s))
	return value.OfFloat(f), err == nil
}
