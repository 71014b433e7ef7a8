package schema

import (
	"github.com/fxamacker/cbor/v2"

	"github.com/uniomq/unio/internal/lib/value"
)

// CBOR is the Schema that each payload in CBOR (RFC 8949) fits, up to 32 levels.
var CBOR = &Schema{cborFormat{}}

type cborFormat struct{}

func (cborFormat) decode(b *value.Budget, data, _ string) (value.Value, error) {
	countCBOR(b, data)
	var v any
	if err := cbor.Unmarshal([]byte(data), &v); err != nil {
		return value.Value{}, err
	}
	return fromGo(b, v), nil
}

// countCBOR counts what the library makes of a payload, by the heads of its items (RFC 8949, 3).
// The library makes nothing of one that is not well-formed.
func countCBOR(b *value.Budget, data string) {
	const bytes, text, object, follows, indefinite = 2, 3, 5, 24, 31
	for data != "" {
		major, argument := data[0]>>5, uint64(data[0]&31)
		data = data[1:]
		if argument == indefinite {
			argument = 0
		} else if argument >= follows {
			size := min(1<<(argument-follows), len(data))
			argument = 0
			for _, c := range []byte(data[:size]) {
				argument = argument<<8 | uint64(c)
			}
			data = data[size:]
		}
		b.Spend(4)
		b.Alloc(1, goItemBytes)
		switch n := int(min(argument, uint64(len(data)))); major {
		case bytes, text:
			data = data[n:]
		case object:
			allocMap(b, max(n, 1))
		}
	}
}

func (cborFormat) encode(b *value.Budget, v value.Value, _ string) ([]byte, error) {
	mode, err := cbor.CanonicalEncOptions().EncMode()
	if err != nil {
		return nil, err
	}
	return mode.Marshal(convert(b, v, cborLeaf))
}

func cborLeaf(b *value.Budget, v value.Value) (any, bool) {
	switch f, ok := v.AnyFloat(); {
	case v.IsBase64():
		return bytesOf(b, v), true
	case v.IsBig():
		return b.Big(v), true
	default:
		return f, ok && !v.IsNumber()
	}
}
