package value

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
)

const (
	// MaxDocument is the length of the longest JSON text that is read, in bytes. Its index needs up
	// to 10 times as much memory.
	MaxDocument = 1 << 20
	// MaxDepth is how deeply arrays and objects may be nested in a text.
	MaxDepth = 128
)

// node is one value of a Document. The nodes of what an array contains follow its own. For an
// object these are a key, its value, the next key and so on.
type node struct {
	kind       Kind
	escaped    bool   // a Text with a backslash
	start, end uint32 // where it is in the source; a Text without its quotation marks
	next       uint32 // the number of the node after this one and all that it contains
	count      uint32 // of items or members; 1 for true
}

// Document is JSON text that was checked and indexed. The zero Document is ready to use. Each Parse
// uses the memory of the one before.
//
// It is stricter than most parsers that are as fast: what it accepts is JSON, and numbers keep
// their digits, so that what a flow only copies stays exactly as it was.
type Document struct {
	body
	problem string // what is wrong; "" if nothing is
	at      int    // where it is wrong
	reading lazy
	lenient bool // nan is a value
}

// lazy is what a Document needs to make its values.
type lazy struct {
	budget *Budget
	texts  map[uint32]string // long ones with escapes that were read, by their nodes
}

// Parse reads a text, and reports whether it is JSON. The values of the text before are not valid
// any more. The text must not change while its values are used.
func (d *Document) Parse(text string) bool { return d.ParseWithin(nil, text) }

// ParseWithin is Parse, counted. So is what it takes to read the values later.
func (d *Document) ParseWithin(b *Budget, text string) bool {
	d.lenient = false
	return d.parse(b, text)
}

// ParsePayload is ParseWithin for what devices send. It passes over a byte order mark and the NULs
// that end a string of C, and reads nan as null.
func (d *Document) ParsePayload(b *Budget, text string) bool {
	if n := len(text); n > 0 && n <= MaxDocument && (text[0] == 0xEF || text[n-1] == 0) {
		b.Scan(text)
		text = strings.TrimRight(strings.TrimPrefix(text, "\ufeff"), "\x00")
	}
	d.lenient = true
	return d.parse(b, text)
}

// ParsePayload is [Document.ParsePayload] with a new Document.
func (b *Budget) ParsePayload(text string) (Value, error) {
	b.Alloc(1, 2*BodyBytes)
	var d Document
	d.ParsePayload(b, text)
	return d.Root(), d.Err()
}

func (d *Document) parse(b *Budget, text string) bool {
	if d.lazy == nil || d.reading.budget != b || d.reading.texts != nil {
		d.lazy, d.reading = &d.reading, lazy{budget: b}
	}
	d.source, d.nodes, d.spaced, d.at, d.problem = text, d.nodes[:0], false, 0, ""
	if len(text) > MaxDocument {
		d.problem = tooLong
		return false
	}
	b.Scan(text)
	d.makeRoom()
	if i := d.readValue(text, 0, 0); i != failed {
		if _, i = d.next(text, i); i < len(text) {
			d.fail(i, "expected the end")
		}
	}
	return d.problem == ""
}

const (
	tooLong = "it is longer than 1 MiB"
	tooDeep = "it is nested too deeply"
)

// Exceeds reports whether the last text is beyond MaxDocument or MaxDepth.
func (d *Document) Exceeds() bool { return d.problem == tooLong || d.problem == tooDeep }

// Err says why the last text is not JSON. It is nil if the text is JSON.
func (d *Document) Err() error {
	switch {
	case d.problem == "":
		return nil
	case d.at == 0 && len(d.source) == 0:
		return errors.New("it is empty")
	default:
		return fmt.Errorf("byte %d: %s", d.at+1, d.problem)
	}
}

// Root returns the value of the text, or undefined if it is not JSON.
func (d *Document) Root() Value {
	if d.problem != "" || len(d.nodes) == 0 {
		return Value{}
	}
	return d.value(0)
}

// Parse returns the value of a JSON text.
func Parse(text string) (Value, error) { return (*Budget)(nil).Parse(text) }

// value returns the value of a node.
func (b *body) value(at uint32) Value {
	n := &b.nodes[at]
	switch n.kind {
	case Int, Float:
		return b.lazy.budget.ofDigits(b.source[n.start:n.end], n.kind == Int)
	case Text:
		return OfText(b.textOf(at))
	case Array, Object:
		return withBody(n.kind, at, b)
	default:
		return Value{kind: n.kind, bits: uint64(n.count)}
	}
}

// OfDigits returns the number that text is, which must be one of JSON. whole says that it has
// neither a fraction nor an exponent. The value keeps the digits.
func OfDigits(text string, whole bool) Value { return (*Budget)(nil).ofDigits(text, whole) }

func (b *Budget) ofDigits(text string, whole bool) Value {
	if whole {
		if i, err := strconv.ParseInt(text, 10, 64); err == nil {
			return withText(Int, uint64(i), text)
		}
	}
	f, ok := shortDecimal(text)
	if !ok {
		f, _ = strconv.ParseFloat(text, 64) // an error means that it is too large, and f infinite
		// 0 may be a number that is too small
		b.Digits(cmp.Or(f, math.SmallestNonzeroFloat64), len(text))
	}
	return withText(Float, math.Float64bits(f), text)
}

// shortDecimal reads a number of JSON as sensors write them: with few digits, and without an
// exponent. A float64 holds its digits and their power of ten exactly, so their quotient is what
// strconv.ParseFloat returns.
func shortDecimal(text string) (f float64, ok bool) {
	if len(text) > 15 {
		return 0, false
	}
	digits, scale, step, sign := int64(0), int64(1), int64(1), 1.0
	for _, c := range []byte(text) {
		switch {
		case c-'0' <= 9:
			digits, scale = 10*digits+int64(c-'0'), scale*step
		case c == '.':
			step = 10
		case c == '-':
			sign = -1
		default:
			return 0, false
		}
	}
	return sign * float64(digits) / float64(scale), true
}

// textOf returns the text of a node.
func (b *body) textOf(at uint32) string {
	n := &b.nodes[at]
	if !n.escaped {
		return b.source[n.start:n.end]
	}
	return b.lazy.unescape(at, b.source[n.start-1:n.end+1])
}

// unescape returns the text of a node with escapes. It keeps long ones, because a statement may
// read them for each item of an array.
func (l *lazy) unescape(at uint32, quoted string) string {
	const long, perCall = 64, 16
	if s, ok := l.texts[at]; ok {
		return s
	}
	l.budget.Spend(perCall + len(quoted)/2)
	l.budget.Alloc(len(quoted), 1)
	var s string
	_ = json.Unmarshal([]byte(quoted), &s) // an error is impossible: the escapes were checked
	if len(quoted) >= long {
		if l.texts == nil {
			l.texts = make(map[uint32]string)
		}
		l.texts[at] = s
	}
	return s
}
