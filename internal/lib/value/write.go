package value

import (
	"errors"
	"strconv"
	"unicode/utf8"
)

// MaxOutput is the length of the longest JSON text that is written. A statement can name the same
// large value many times, so values that are small in memory can be very long as text.
const MaxOutput = 4 << 20

// ErrOutput says that a value is longer than MaxOutput as text.
var ErrOutput = errors.New("the result is longer than 4 MiB")

// AppendJSON appends the value as JSON without white space. Undefined members are left out, and
// other undefined values are null. Bytes that are not UTF-8 become U+FFFD.
func (v Value) AppendJSON(dst []byte) ([]byte, error) {
	w := writer{dst: dst, room: len(dst) + MaxOutput}
	w.value(v)
	if len(w.dst) > w.room {
		return dst, ErrOutput
	}
	return w.dst, nil
}

// writer appends JSON. It stops when there is more than room.
type writer struct {
	dst  []byte
	room int
}

func (w *writer) value(v Value) {
	if len(w.dst) > w.room {
		return
	}
	switch v.kind {
	case Bool:
		w.dst = strconv.AppendBool(w.dst, v.bits != 0)
	case Int, Float:
		w.dst = v.appendNumber(w.dst)
	case Text:
		w.dst = appendQuoted(w.dst, v.text())
	case Array, Object:
		if v.body().nodes != nil {
			w.node(v.body(), uint32(v.bits))
		} else {
			w.built(v)
		}
	default:
		w.dst = append(w.dst, "null"...)
	}
}

// built appends an array or an object that was put together.
func (w *writer) built(v Value) {
	open, end := byte('['), byte(']')
	if v.kind == Object {
		open, end = '{', '}'
	}
	w.dst = append(w.dst, open)
	first := true
	for i, item := range v.body().items {
		if v.kind == Object && item.kind == Undefined {
			continue
		}
		if !first {
			w.dst = append(w.dst, ',')
		}
		first = false
		if v.kind == Object {
			w.dst = append(appendQuoted(w.dst, v.body().keys[i]), ':')
		}
		w.value(item)
	}
	w.dst = append(w.dst, end)
}

// node appends a part of a Document. It copies the text, without white space.
func (w *writer) node(b *body, at uint32) {
	n := &b.nodes[at]
	if n.kind == Null {
		w.dst = append(w.dst, "null"...)
		return
	}
	if !b.spaced || n.kind != Array && n.kind != Object {
		start, end := n.start, n.end
		if n.kind == Text {
			start, end = start-1, end+1
		}
		w.dst = append(w.dst, b.source[start:end]...)
		return
	}
	w.dst = append(w.dst, b.source[n.start])
	child := at + 1
	for i := range n.count {
		if i > 0 {
			w.dst = append(w.dst, ',')
		}
		if n.kind == Object {
			w.node(b, child)
			w.dst = append(w.dst, ':')
			child++
		}
		w.node(b, child)
		child = b.nodes[child].next
	}
	w.dst = append(w.dst, b.source[n.end-1])
}

func (v Value) appendNumber(dst []byte) []byte {
	switch {
	case v.text() != "":
		return append(dst, v.text()...)
	case v.kind == Int:
		return strconv.AppendInt(dst, int64(v.bits), 10)
	default:
		return AppendFloat(dst, v.Float())
	}
}

// AppendFloat appends a number with as few digits as tell it from all others, and with a fraction
// or an exponent, so that it stays a Float.
func AppendFloat(dst []byte, f float64) []byte {
	size := f
	if size < 0 {
		size = -size
	}
	if size != 0 && (size < 1e-6 || size >= 1e21) {
		return strconv.AppendFloat(dst, f, 'e', -1, 64)
	}
	dst = strconv.AppendFloat(dst, f, 'f', -1, 64)
	if size >= 1<<63 || f == float64(int64(f)) {
		dst = append(dst, ".0"...)
	}
	return dst
}

// appendQuoted appends a text of JSON.
func appendQuoted(dst []byte, s string) []byte {
	dst = append(dst, '"')
	start := 0
	for i := 0; i < len(s); {
		c := s[i]
		if c >= ' ' && c != '"' && c != '\\' && c < utf8.RuneSelf {
			i++
			continue
		}
		size := 1
		if c >= utf8.RuneSelf {
			if _, size = utf8.DecodeRuneInString(s[i:]); size > 1 {
				i += size
				continue
			}
		}
		dst = appendEscape(append(dst, s[start:i]...), c)
		i += size
		start = i
	}
	return append(append(dst, s[start:]...), '"')
}

// appendEscape appends a byte that cannot stand in a text of JSON as it is.
func appendEscape(dst []byte, c byte) []byte {
	const hex = "0123456789abcdef"
	switch c {
	case '"', '\\':
		return append(dst, '\\', c)
	case '\n':
		return append(dst, `\n`...)
	case '\r':
		return append(dst, `\r`...)
	case '\t':
		return append(dst, `\t`...)
	}
	if c >= utf8.RuneSelf {
		return append(dst, string(utf8.RuneError)...)
	}
	return append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
}
