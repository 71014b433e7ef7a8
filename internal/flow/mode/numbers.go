package mode

import (
	"bytes"
	"fmt"

	"github.com/uniomq/unio/internal/lib/clip"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/lib/value"
)

// maxNumberText is the longest text that is taken for a number.
const maxNumberText = 64

var numberText = lazyregexp.New(`^-?(0|[1-9]\d*)(\.\d+)?([eE][-+]?\d+)?$`)

// IsNumberText reports whether a text is a number of JSON, apart from white space around it.
func IsNumberText(text []byte) bool {
	if len(text) > maxNumberText {
		return false
	}
	text = bytes.TrimSpace(text)
	mayBeNumber := len(text) > 0 && (text[0] == '-' || '0' <= text[0] && text[0] <= '9')
	return mayBeNumber && numberText.Match(text)
}

// equalsText reports whether a value is a string with this text, which is not empty.
func (p Packed) equalsText(text []byte) bool {
	return len(text) > 0 && p.tag() == tagText && bytes.Equal(p[1:], text)
}

// measurement returns the number that a value is, or that it spells as a string. With isBare the
// string is a whole payload, which is JSON without quotes and so never an id.
func (p Packed) measurement(isBare bool) value.Value {
	switch {
	case p.tag() != tagText:
		return p.number()
	case len(p[1:]) > maxNumberText:
		return value.Value{}
	case isBare && IsNumberText(p[1:]):
		digits := bytes.TrimSpace(p[1:])
		return value.OfDigits(string(digits), !bytes.ContainsAny(digits, ".eE"))
	default:
		return value.Measurement(string(p[1:]))
	}
}

// Hint says why a deadband or a window has had no effect on a field, and what to do. It is empty
// until that has happened. The name of the field follows the first colon.
func (t *Table) Hint() string { return t.hint }

// noteHint looks for a string in which a user would expect the mode to see numbers.
func (t *Table) noteHint(in Input) {
	if t.hint != "" || t.settings.Deadband == 0 && t.settings.Window == 0 {
		return
	}
	name, text := findJSONText(loneField, in.Value)
	if text == nil {
		return
	}
	what := "the deadband has no effect on a string"
	if t.settings.Window > 0 {
		what = "a window has no statistics for a string"
	}
	field := clip.End(string(name), clip.Name)
	t.hint = fmt.Sprintf("%s: %q is JSON as a whole; select its fields, as in payload.temp AS temp",
		what, field)
}

// findJSONText returns the first string in a value that is a JSON object.
func findJSONText(name []byte, p Packed) (foundIn, text []byte) {
	switch p.tag() {
	case tagText:
		if bytes.HasPrefix(p[1:], []byte(`{"`)) {
			return name, p[1:]
		}
	case tagObject:
		for inner, member := range p.members() {
			foundIn, text = findJSONText(inner, member)
			if text != nil {
				return foundIn, text
			}
		}
	}
	return nil, nil
}
