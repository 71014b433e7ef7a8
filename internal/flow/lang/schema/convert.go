package schema

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/uniomq/unio/internal/lib/value"
)

// The memory of what the libraries work with: an item of a []any with its value, and a member of a
// large map[string]any.
const goItemBytes, goMemberBytes = 32, 80

// allocMap counts a map[string]any. It has room for 8 members or for none.
func allocMap(b *value.Budget, members int) {
	if b.Alloc(1, 48); members > 0 {
		b.Alloc(max(members, 4), goMemberBytes)
	}
}

// toGo returns a value as the library of JSON Schema wants it.
func toGo(b *value.Budget, v value.Value) any { return convert(b, v, jsonLeaf) }

// longestExact is how many digits of an integer a JSON Schema looks at.
const longestExact = 40

func jsonLeaf(_ *value.Budget, v value.Value) (any, bool) {
	if len(v.Digits()) <= longestExact && v.IsBig() {
		return json.Number(v.Digits()), true
	}
	return nil, false
}

// convert returns a value as a library wants it. special may convert a part in its own way.
func convert(
	b *value.Budget, v value.Value, special func(*value.Budget, value.Value) (any, bool),
) any {
	b.Spend(4)
	if converted, ok := special(b, v); ok {
		return converted
	}
	switch v.Kind() {
	case value.Bool:
		return v.Bool()
	case value.Int:
		return v.Int()
	case value.Float: // JSON may have numbers that are too large
		return max(-math.MaxFloat64, min(v.Float(), math.MaxFloat64))
	case value.Text:
		return v.Text()
	case value.Array:
		b.Alloc(1+v.Len(), goItemBytes)
		all := make([]any, 0, v.Len())
		for item := range v.Items() {
			all = append(all, convert(b, item, special))
		}
		return all
	case value.Object:
		allocMap(b, v.Len())
		all := make(map[string]any, v.Len())
		for key, member := range v.Members() {
			all[key] = convert(b, member, special)
		}
		return all
	default:
		return nil
	}
}

// fromGo returns the value of what a library has decoded. Bytes become Base64, and times become
// milliseconds.
func fromGo(b *value.Budget, v any) value.Value {
	b.Spend(2)
	switch v := v.(type) {
	case bool:
		return value.OfBool(v)
	case string:
		return value.OfText(v)
	case []byte:
		b.Alloc(len(v), 2)
		return value.OfBase64(base64.StdEncoding.EncodeToString(v))
	case []any:
		b.Alloc(1, value.BodyBytes+len(v)*value.ItemBytes)
		all := make([]value.Value, len(v))
		for i := range v {
			all[i] = fromGo(b, v[i])
		}
		return value.OfArray(all)
	case map[any]any:
		all := make(map[string]any, len(v))
		for key, member := range v {
			b.Spend(8)
			all[fmt.Sprint(key)] = member
		}
		return fromGo(b, all)
	case map[string]any:
		b.Alloc(1, value.BodyBytes+len(v)*value.MemberBytes)
		b.Spend(8 * len(v))
		keys, all := slices.Sorted(maps.Keys(v)), make([]value.Value, len(v))
		for i, key := range keys {
			all[i] = fromGo(b, v[key])
		}
		return value.OfObject(keys, all)
	case cbor.Tag:
		return fromGo(b, v.Content)
	case nil:
		return value.OfNull()
	}
	return fromNumber(b, v)
}

func fromNumber(b *value.Budget, v any) value.Value {
	switch v := v.(type) {
	case int32:
		return value.OfInt(int64(v))
	case uint32:
		return value.OfInt(int64(v))
	case int64:
		return value.OfInt(v)
	case uint64:
		return value.OfUint(v)
	case float32:
		return value.OfAnyFloat(float64(v))
	case float64:
		return value.OfAnyFloat(v)
	case big.Int:
		return b.OfBig(&v)
	case time.Time:
		return value.OfInt(v.UnixMilli())
	}
	return value.OfText(fmt.Sprint(v))
}

// fromBase64 returns the bytes that a text is in any variant of Base64.
func fromBase64(b *value.Budget, s string) ([]byte, error) {
	b.Alloc(len(s), 1)
	b.Scan(s)
	kind := base64.RawStdEncoding
	if strings.ContainsAny(s, "-_") {
		kind = base64.RawURLEncoding
	}
	return kind.DecodeString(strings.TrimRight(s, "="))
}

// bytesOf returns the bytes of a text, or those that it stands for.
func bytesOf(b *value.Budget, v value.Value) []byte {
	if v.IsBase64() {
		data, _ := fromBase64(b, v.Text()) // fromGo has written it
		return data
	}
	b.Alloc(len(v.Text()), 1)
	return []byte(v.Text())
}

// integerOf returns a number without a fraction, if it has at most so many bits.
func integerOf(b *value.Budget, v value.Value, bits int, signed bool) (n uint64, ok bool) {
	switch f := v.Float(); {
	case !v.IsNumber() || f != math.Trunc(f) || math.Abs(f) > 1<<64:
		return 0, false
	case !v.IsInteger():
		i, _ := big.NewFloat(f).Int(nil)
		v = b.OfBig(i)
	}
	if v.IsBig() {
		i := b.Big(v)
		return i.Uint64(), i.IsUint64() && bits == 64 && !signed
	}
	if i := v.Int(); signed {
		return uint64(i), i>>(bits-1) == 0 || i>>(bits-1) == -1
	}
	return uint64(v.Int()), v.Int() >= 0 && v.Int()>>bits == 0
}

// misfit says that a value is not of a type.
type misfit struct {
	want string
	got  value.Kind
}

func (m misfit) Error() string { return "expected " + m.want + ", not " + m.got.String() }

// inside is an error in a member. It costs nothing until it is read.
type inside struct {
	name string
	error
}

func (e inside) Error() string { return e.name + ": " + e.error.Error() }
