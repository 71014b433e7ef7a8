package value

import (
	"encoding/binary"
	"math/bits"
	"strconv"
	"strings"
	"unicode/utf8"
	"unsafe"
)

// The functions that read get the source s and the position i of what they read. They return the
// position after it, or failed. The position is no field of the Document, because the processor
// would then wait for its memory after each byte.
const failed = -1

func (d *Document) fail(at int, problem string) int {
	d.at, d.problem = at, problem
	return failed
}

// peek returns the byte at i, or 0 at the end. A 0 in the text is refused wherever it stands.
func peek(s string, i int) byte {
	if uint(i) < uint(len(s)) {
		return s[i]
	}
	return 0
}

// next skips white space. It returns the byte after it as peek does, and its position.
func (d *Document) next(s string, i int) (c byte, at int) {
	for ; uint(i) < uint(len(s)); i++ {
		if c = s[i]; c > ' ' {
			return c, i
		}
		if c != ' ' && c != '\n' && c != '\r' && c != '\t' {
			return c, i
		}
		d.spaced = true
	}
	return 0, i
}

func (d *Document) readValue(s string, i, depth int) int {
	switch c, i := d.next(s, i); c {
	case '{':
		return d.readObject(s, i, depth+1)
	case '[':
		return d.readArray(s, i, depth+1)
	case '"':
		return d.readText(s, i)
	case 't':
		return d.readWord(s, i, "true", Bool, 1)
	case 'f':
		return d.readWord(s, i, "false", Bool, 0)
	case 'n':
		return d.readWord(s, i, "null", Null, 0)
	default:
		return d.readNumber(s, i)
	}
}

func (d *Document) readArray(s string, i, depth int) int {
	if depth > MaxDepth {
		return d.fail(i, tooDeep)
	}
	self := len(d.nodes)
	d.add(Array, i, i)
	c, i := d.next(s, i+1)
	if c == ']' {
		return d.close(self, i, 0)
	}
	for count := uint32(1); ; count, i = count+1, i+1 {
		d.makeRoom()
		if i = d.readValue(s, i, depth); i == failed {
			return failed
		}
		if c, i = d.next(s, i); c == ']' {
			return d.close(self, i, count)
		} else if c != ',' {
			return d.fail(i, "expected a comma or ]")
		}
	}
}

// readObject is like readArray. One loop for both needs about 8 % more instructions for a text.
func (d *Document) readObject(s string, i, depth int) int {
	if depth > MaxDepth {
		return d.fail(i, tooDeep)
	}
	self := len(d.nodes)
	d.add(Object, i, i)
	c, i := d.next(s, i+1)
	if c == '}' {
		return d.close(self, i, 0)
	}
	for count := uint32(1); ; count, i = count+1, i+1 {
		d.makeRoom()
		if c, i = d.next(s, i); c != '"' {
			return d.fail(i, "expected a key in double quotes")
		}
		if i = d.readText(s, i); i == failed {
			return failed
		}
		if c, i = d.next(s, i); c != ':' {
			return d.fail(i, "expected a colon")
		}
		switch c = peek(s, i+1); { // most values need no call of readValue
		case c == '"':
			i = d.readText(s, i+1)
		case c-'0' <= 9:
			i = d.readNumber(s, i+1)
		default:
			i = d.readValue(s, i+1, depth)
		}
		if i == failed {
			return failed
		}
		if c, i = d.next(s, i); c == '}' {
			return d.close(self, i, count)
		} else if c != ',' {
			return d.fail(i, "expected a comma or }")
		}
	}
}

// close completes the node of an array or an object whose last byte is at i.
func (d *Document) close(self, i int, count uint32) int {
	n := &d.nodes[self]
	n.end, n.next, n.count = uint32(i+1), uint32(len(d.nodes)), count
	return i + 1
}

func (d *Document) readText(s string, i int) int {
	start := i + 1
	for i = start; i+8 <= len(s); i += 8 {
		if found := special(binary.LittleEndian.Uint64([]byte(s[i : i+8]))); found != 0 {
			i += bits.TrailingZeros64(found) / 8
			break
		}
	}
	if peek(s, i) != '"' {
		return d.readRestOfText(s, start, i)
	}
	d.add(Text, start, i)
	return i + 1
}

// special looks at eight bytes at once. The lowest bit of the result is in the first one that is a
// quotation mark, a backslash, a control character, or not ASCII.
func special(w uint64) uint64 {
	const ones, highs = 0x0101010101010101, 0x8080808080808080
	// such a byte is negative, or a subtraction makes it so
	return (w | (w - ones*' ') | ((w ^ ones*'"') - ones) | ((w ^ ones*'\\') - ones)) & highs
}

// readRestOfText reads a text that has a special byte at i, or is near the end of s.
func (d *Document) readRestOfText(s string, start, i int) int {
	for escaped := false; i < len(s); i++ {
		switch c := s[i]; {
		case c == '"':
			d.add(Text, start, i).escaped = escaped
			return i + 1
		case c < ' ':
			return d.fail(i, "a control character must be escaped")
		case c == '\\':
			n := escapeLength(s[i:])
			if n == 0 {
				return d.fail(i, "JSON does not know this escape")
			}
			i, escaped = i+n-1, true
		case c >= utf8.RuneSelf:
			_, n := utf8.DecodeRuneInString(s[i:])
			if n == 1 {
				return d.fail(i, "it is not UTF-8")
			}
			i += n - 1
		}
	}
	return d.fail(i, "expected the end of a text")
}

// escapeLength returns the length of the escape at the beginning of s, or 0 if it is none.
func escapeLength(s string) int {
	if len(s) < 2 {
		return 0
	}
	if s[1] != 'u' {
		if strings.IndexByte(`"\/bfnrt`, s[1]) < 0 {
			return 0
		}
		return 2
	}
	if len(s) < 6 {
		return 0
	}
	if _, err := strconv.ParseUint(s[2:6], 16, 16); err != nil {
		return 0
	}
	return 6
}

func (d *Document) readWord(s string, i int, word string, kind Kind, count uint32) int {
	if !strings.HasPrefix(s[i:], word) {
		return d.readNaN(s, i, i)
	}
	d.add(kind, i, i+len(word)).count = count
	return i + len(word)
}

// readNaN reads what is no value of JSON. i is after its sign. C prints nan and -nan, Python NaN.
func (d *Document) readNaN(s string, start, i int) int {
	end := min(i+len("nan"), len(s))
	if !d.lenient || !strings.EqualFold(s[i:end], "nan") {
		return d.fail(i, "expected a value")
	}
	d.add(Null, start, end)
	d.spaced = true
	return end
}

func (d *Document) readNumber(s string, start int) int {
	first, kind := start, Int
	if peek(s, start) == '-' {
		first++
	}
	i := digits(s, first)
	switch {
	case i == first:
		return d.readNaN(s, start, i)
	case i > first+1 && s[first] == '0':
		return d.fail(start, "a number must not begin with 0")
	}
	if peek(s, i) == '.' {
		first, kind = i+1, Float
		if i = digits(s, first); i == first {
			return d.fail(i, "expected a digit")
		}
	}
	if c := peek(s, i); c == 'e' || c == 'E' {
		first, kind = i+1, Float
		if c := peek(s, first); c == '+' || c == '-' {
			first++
		}
		if i = digits(s, first); i == first {
			return d.fail(i, "expected a digit")
		}
	}
	d.add(kind, start, i)
	return i
}

// digits returns the position after the digits at i.
func digits(s string, i int) int {
	for uint(i) < uint(len(s)) && s[i]-'0' <= 9 {
		i++
	}
	return i
}

// add adds a node, for which the caller has made room. So the functions that read texts and numbers
// call no other one, and keep their variables in registers.
func (d *Document) add(kind Kind, start, end int) *node {
	at := len(d.nodes)
	d.nodes = d.nodes[:at+1]
	n := &d.nodes[at]
	n.kind, n.escaped, n.count = kind, false, 0
	n.start, n.end, n.next = uint32(start), uint32(end), uint32(at+1)
	return n
}

// makeRoom makes room for two more nodes: a key and its value.
func (d *Document) makeRoom() {
	if cap(d.nodes)-len(d.nodes) < 2 {
		d.grow()
	}
}

// grow doubles the room for nodes. A text has at most one node for two bytes, and one for each
// level that it leaves open.
func (d *Document) grow() {
	guess, most := min(len(d.source)/6, 256), len(d.source)/2+MaxDepth+4
	more := min(max(len(d.nodes), guess)+8, most-len(d.nodes))
	d.reading.budget.Hold(int64(more) * int64(unsafe.Sizeof(node{})))
	d.nodes = append(make([]node, 0, len(d.nodes)+more), d.nodes...)
}
