package dynsec

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"unicode/utf8"
)

// A value is a JSON value with the number of the line where it begins. Mosquitto ignores case in
// the names of members, and uses the first of several members with the same name. The methods here
// do the same.
type value struct {
	line    int
	text    string // value of a string
	number  float64
	kind    kind
	on      bool
	members []member
	items   []*value
}

type member struct {
	name  string
	value *value
}

type kind uint8

const (
	null kind = iota
	boolean
	number
	text
	array
	object
)

// maxDepth is the deepest nesting of values. Requests and files need 6 levels.
const maxDepth = 100

// syntaxError means that a text is not valid JSON.
type syntaxError struct {
	line int
	err  error
}

func (e *syntaxError) Error() string {
	return fmt.Sprintf("line %d: expected JSON: %v", e.line, e.err)
}

// parse parses one value. If all is false, it ignores what follows the value, as Mosquitto does. If
// all is true, this is an error.
func parse(data []byte, all bool) (*value, error) {
	p := &parser{data: data, dec: json.NewDecoder(bytes.NewReader(data)), lines: 1}
	if !utf8.Valid(data) { // RFC 8259, 8.1
		return nil, &syntaxError{1, errors.New("it is not UTF-8")}
	}
	p.dec.UseNumber()
	v, err := p.value(0)
	if err == nil && all && len(bytes.TrimLeft(p.rest(), whitespace)) > 0 {
		err = errors.New("something stands after the end")
	}
	if err != nil {
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return nil, &syntaxError{p.lineOfMistake(), err}
	}
	return v, nil
}

type parser struct {
	data  []byte
	dec   *json.Decoder
	at    int // the position up to which line has counted
	lines int
}

// line returns the number of the decoder's current line.
func (p *parser) line() int {
	to := min(int(p.dec.InputOffset()), len(p.data))
	p.lines += bytes.Count(p.data[p.at:to], []byte("\n"))
	p.at = to
	return p.lines
}

const whitespace = " \t\r\n"

// rest returns the text behind the last token.
func (p *parser) rest() []byte { return p.data[min(int(p.dec.InputOffset()), len(p.data)):] }

// lineOfMistake returns the line at which parsing has failed. The decoder stays behind its last
// good token, which may be on an earlier line.
func (p *parser) lineOfMistake() int {
	rest := p.rest()
	gap := len(rest) - len(bytes.TrimLeft(rest, whitespace+",:"))
	if gap == len(rest) { // The text is cut short.
		return p.line()
	}
	return p.line() + bytes.Count(rest[:gap], []byte("\n"))
}

func (p *parser) value(depth int) (*value, error) {
	if depth > maxDepth {
		return nil, fmt.Errorf("values are nested more than %d deep", maxDepth)
	}
	token, err := p.dec.Token()
	if err != nil {
		return nil, err
	}
	v := &value{line: p.line()}
	switch t := token.(type) {
	case bool:
		v.kind, v.on = boolean, t
	case json.Number:
		v.kind = number
		v.number, err = t.Float64()
		if math.IsInf(v.number, 0) { // a number that is too large is still a number
			err = nil
		}
	case string:
		v.kind, v.text = text, t
	case json.Delim:
		v.kind = array
		if t == '{' {
			v.kind = object
		}
		err = p.inside(v, depth)
	}
	return v, err
}

// inside reads the members or items of v, up to the closing bracket.
func (p *parser) inside(v *value, depth int) error {
	for p.dec.More() {
		name := ""
		if v.kind == object {
			token, err := p.dec.Token()
			if err != nil {
				return err
			}
			name, _ = token.(string)
		}
		inner, err := p.value(depth + 1)
		if err != nil {
			return err
		}
		if v.kind == object {
			v.members = append(v.members, member{name, inner})
		} else {
			v.items = append(v.items, inner)
		}
	}
	_, err := p.dec.Token()
	return err
}

// get returns the member with this name, or nil.
func (v *value) get(name string) *value {
	for i := range v.members {
		if strings.EqualFold(v.members[i].name, name) {
			return v.members[i].value
		}
	}
	return nil
}

// list returns the items of a member that is an array. ok is false if the member is missing or has
// another type.
func (v *value) list(name string) (items []*value, ok bool) {
	m := v.get(name)
	if m == nil || m.kind != array {
		return nil, false
	}
	return m.items, true
}

// str returns the value of a member that is a string. ok is false if the member is missing or has
// another type.
func (v *value) str(name string) (s string, ok bool) {
	m := v.get(name)
	if m == nil || m.kind != text {
		return "", false
	}
	return m.text, true
}

// optional returns the value of a string member that may be missing. ok is false if the member has
// another type.
func (v *value) optional(name string) (s *string, ok bool) {
	m := v.get(name)
	switch {
	case m == nil:
		return nil, true
	case m.kind != text:
		return nil, false
	}
	return &m.text, true
}

// flag returns the value of a boolean member, or def if it is missing. ok is false if the member
// has another type.
func (v *value) flag(name string, def bool) (on, ok bool) {
	m := v.get(name)
	switch {
	case m == nil:
		return def, true
	case m.kind != boolean:
		return def, false
	}
	return m.on, true
}

// integer returns the value of a number member, or def if it is missing or has another type. It
// removes fractions, and limits the value to the range of a C int.
func (v *value) integer(name string, def int) int {
	m := v.get(name)
	if m == nil || m.kind != number {
		return def
	}
	return int(max(math.MinInt32, min(math.MaxInt32, m.number)))
}

// maxPriority is the largest priority. Larger values are reduced to it.
const maxPriority = 100000

// priority returns the member priority, limited to the allowed range, or def.
func (v *value) priority(def int) int {
	return max(-maxPriority, min(maxPriority, v.integer("priority", def)))
}

// maxName is the longest name in MQTT, in bytes.
const maxName = 65535

// validName reports whether a text can be a name or a topic. It must be UTF-8 without the
// characters that MQTT advises against [MQTT-1.5.4-1, 1.5.4].
func validName(s string) bool {
	if len(s) > maxName || !utf8.ValidString(s) {
		return false
	}
	for _, r := range s {
		switch {
		case r <= 0x1F, r >= 0x7F && r <= 0x9F, r >= 0xFDD0 && r <= 0xFDEF, r&0xFFFE == 0xFFFE:
			return false
		}
	}
	return true
}
