package schema

import (
	"encoding/base64"
	"fmt"
	"maps"
	"math"
	"math/big"
	"slices"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/uniomq/unio/internal/flow/value"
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

// toGo returns a value as the libraries want it.
func toGo(b *value.Budget, v value.Value) any {
	b.Spend(4)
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
			all = append(all, toGo(b, item))
		}
		return all
	case value.Object:
		allocMap(b, v.Len())
		all := make(map[string]any, v.Len())
		for key, member := range v.Members() {
			all[key] = toGo(b, member)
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
		return value.OfText(base64.StdEncoding.EncodeToString(v))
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
	return fromNumber(v)
}

func fromNumber(v any) value.Value {
	switch v := v.(type) {
	case int32:
		return value.OfInt(int64(v))
	case uint32:
		return value.OfInt(int64(v))
	case int64:
		return value.OfInt(v)
	case uint64:
		if v > math.MaxInt64 {
			return value.OfFloat(float64(v))
		}
		return value.OfInt(int64(v))
	case float32:
		return value.OfFloat(float64(v))
	case float64:
		return value.OfFloat(v)
	case big.Int:
		f, _ := v.Float64()
		return value.OfFloat(f)
	case *big.Rat:
		f, _ := v.Float64()
		return value.OfFloat(f)
	case time.Time:
		return value.OfInt(v.UnixMilli())
	case time.Duration:
		return value.OfInt(v.Milliseconds())
	}
	return value.OfText(fmt.Sprint(v))
}
