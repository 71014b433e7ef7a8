package mode

import (
	"bytes"
	"encoding/binary"
	"iter"
	"math"
	"slices"

	"github.com/uniomq/unio/internal/lib/value"
)

// Packed is a value in a binary form: a tag, and then its content. Unlike JSON it keeps strings
// that are not UTF-8, and it can be compared and aggregated without being parsed.
type Packed []byte

// The tags of Packed. They are stored, so they must keep their values.
const (
	tagUndefined = 'u'
	tagNull      = 'n'
	tagFalse     = 'f'
	tagTrue      = 't'
	tagInt       = 'i' // A varint follows.
	tagFloat     = 'd' // 8 bytes follow. NaN and the infinities stand for null.
	tagDigits    = '0' // The number follows as the payload has written it.
	tagText      = 's'
	tagBase64    = 'b'
	tagLookedUp  = 'l'
	tagArray     = '[' // The items follow, as byte strings.
	tagObject    = '{' // The name and the value of each member follow, as byte strings.
)

// Pack appends a value. It returns ErrStateSize for one of more than MaxStateBytes.
func Pack(dst []byte, v value.Value) ([]byte, error) {
	limit := len(dst) + MaxStateBytes
	packed := pack(dst, v, limit)
	if len(packed) > limit {
		return dst, ErrStateSize
	}
	return packed, nil
}

// pack stops soon after dst has become longer than limit.
func pack(dst []byte, v value.Value, limit int) []byte {
	switch v.Kind() {
	case value.Undefined:
		return append(dst, tagUndefined)
	case value.Bool:
		if v.Bool() {
			return append(dst, tagTrue)
		}
		return append(dst, tagFalse)
	case value.Text:
		return append(append(dst, tagOfText(v)), clipped(v.Text())...)
	case value.Array:
		return packItems(append(dst, tagArray), v, limit)
	case value.Object:
		return packMembers(append(dst, tagObject), v, limit)
	default:
		return packNumber(dst, v)
	}
}

// clipped returns enough of a text to exceed any limit that the whole text exceeds.
func clipped(text string) string { return text[:min(len(text), MaxStateBytes)] }

func tagOfText(v value.Value) byte {
	switch {
	case v.IsBase64():
		return tagBase64
	case v.IsLookedUp():
		return tagLookedUp
	default:
		return tagText
	}
}

// packNumber appends a number or null.
func packNumber(dst []byte, v value.Value) []byte {
	f, isFloat := v.AnyFloat()
	switch {
	case v.Digits() != "":
		return append(append(dst, tagDigits), clipped(v.Digits())...)
	case v.Kind() == value.Int:
		return binary.AppendVarint(append(dst, tagInt), v.Int())
	case isFloat:
		return appendFloat(append(dst, tagFloat), f)
	default:
		return append(dst, tagNull)
	}
}

func packItems(dst []byte, array value.Value, limit int) []byte {
	for item := range array.Items() {
		if len(dst) > limit {
			break
		}
		dst = packWithLength(dst, item, limit)
	}
	return dst
}

func packMembers(dst []byte, object value.Value, limit int) []byte {
	for name, member := range object.Members() {
		if len(dst) > limit {
			break
		}
		if member.Kind() != value.Undefined {
			dst = packWithLength(appendBytes(dst, clipped(name)), member, limit)
		}
	}
	return dst
}

func packWithLength(dst []byte, v value.Value, limit int) []byte {
	at := len(dst)
	dst = pack(append(dst, 0), v, limit)
	size := len(dst) - at - 1
	if size < 0x80 {
		dst[at] = byte(size)
		return dst
	}
	return slices.Replace(dst, at, at+1, binary.AppendUvarint(nil, uint64(size))...)
}

func appendFloat(dst []byte, f float64) []byte {
	return binary.BigEndian.AppendUint64(dst, math.Float64bits(f))
}

func (s *scanner) float() float64 {
	bits := s.take(8)
	if s.damaged {
		return 0
	}
	return math.Float64frombits(binary.BigEndian.Uint64(bits))
}

func (p Packed) tag() byte {
	if len(p) == 0 {
		return tagUndefined
	}
	return p[0]
}

// members returns the names and values in an object.
func (p Packed) members() iter.Seq2[[]byte, Packed] {
	return func(yield func([]byte, Packed) bool) {
		for s := (scanner{rest: p[1:]}); s.more(); {
			name := s.bytes()
			if !yield(name, s.bytes()) {
				return
			}
		}
	}
}

// number returns the value of a number. For anything else the result is not a number.
func (p Packed) number() value.Value {
	switch p.tag() {
	case tagInt:
		i, _ := binary.Varint(p[1:])
		return value.OfInt(i)
	case tagFloat:
		s := scanner{rest: p[1:]}
		return value.OfAnyFloat(s.float())
	case tagDigits:
		digits := string(p[1:])
		return value.OfDigits(digits, !bytes.ContainsAny(p[1:], ".eE"))
	default:
		return value.Value{}
	}
}

// isMissing reports whether a value is undefined, null or NaN.
func (p Packed) isMissing() bool {
	tag := p.tag()
	return tag == tagUndefined || tag == tagNull || tag == tagFloat && !p.number().IsNumber()
}

// Unpack returns the value that was packed.
func (p Packed) Unpack() value.Value {
	switch p.tag() {
	case tagNull:
		return value.OfNull()
	case tagFalse, tagTrue:
		return value.OfBool(p.tag() == tagTrue)
	case tagText:
		return value.OfText(string(p[1:]))
	case tagBase64:
		return value.OfBase64(string(p[1:]))
	case tagLookedUp:
		return value.OfLookedUp(string(p[1:]))
	case tagArray:
		var items []value.Value
		for s := (scanner{rest: p[1:]}); s.more(); {
			items = append(items, Packed(s.bytes()).Unpack())
		}
		return value.OfArray(items)
	case tagObject:
		var names []string
		var items []value.Value
		for name, member := range p.members() {
			names, items = append(names, string(name)), append(items, member.Unpack())
		}
		return value.OfObject(names, items)
	default:
		return p.number()
	}
}
