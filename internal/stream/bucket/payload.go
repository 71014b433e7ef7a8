package bucket

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/uniomq/unio/internal/lib/value"
)

// WholePayload is the field that stands for the payload itself.
const WholePayload = "."

// MaxFieldBytes is the length of the longest path of a field.
const MaxFieldBytes = 256

// maxNumber is the largest magnitude that counts, so that no sum overflows.
const maxNumber = 1e290

// nonFiniteWords are what Python, C and Arduino print instead of a number.
var nonFiniteWords = []string{"nan", "inf", "infinity", "ovf"}

// A Number is the value of a field in one payload.
type Number struct {
	Field int // This is an index into the fields that were asked for.
	Value float64
}

// Numbers returns the values of those fields of a payload that are a number, also in quotes, or the
// state of a switch, which is 1 or 0. A field is WholePayload, or keys and indexes from 0 with dots
// between them. A payload that is not JSON is a text.
//
// It has the parser and the budget of flows, and byteLimit is value.Budget.ByteLimit. There is an
// error only if the payload is beyond their limits.
func Numbers(payload []byte, fields []string, byteLimit int64) (_ []Number, err error) {
	defer value.Contain(&err)
	budget := &value.Budget{ByteLimit: byteLimit}
	root, err := parse(budget, payload)
	if err != nil {
		return nil, err
	}
	var numbers []Number
	for i, field := range fields {
		found := root
		if field != WholePayload {
			found = find(budget, root, field)
		}
		if number, ok := numberOf(found); ok {
			numbers = append(numbers, Number{Field: i, Value: number})
		}
	}
	return numbers, nil
}

func parse(budget *value.Budget, payload []byte) (value.Value, error) {
	// One byte beyond the limit is enough for the parser to refuse it.
	text := string(payload[:min(len(payload), value.MaxDocument+1)])
	if len(text) <= value.MaxDocument {
		text = strings.TrimRight(strings.TrimPrefix(text, "\ufeff"), "\x00")
		// A unit in Latin-1, such as °C, must not hide the number beside it.
		text = strings.ToValidUTF8(strings.TrimSpace(text), "?")
	}
	var document value.Document
	if document.ParsePayload(budget, text) {
		return document.Root(), nil
	}
	hasFields := strings.HasPrefix(text, "{") || strings.HasPrefix(text, "[")
	if hasFields && !document.Exceeds() && document.ParsePayload(budget, nonFiniteAsNaN(text)) {
		return document.Root(), nil
	}
	if document.Exceeds() {
		return value.Value{}, document.Err()
	}
	return value.OfText(text), nil
}

// nonFiniteAsNaN replaces each of nonFiniteWords outside of quotes, with its sign, by nan. The
// parser reads that as null. It refuses the other words, and flows rely on that.
func nonFiniteAsNaN(text string) string {
	var out strings.Builder
	out.Grow(len(text))
	for text != "" {
		token := text[:tokenLength(text)]
		text = text[len(token):]
		word := strings.TrimLeft(token, "+-")
		isWord := func(other string) bool { return strings.EqualFold(word, other) }
		if len(token) <= len(word)+1 && slices.ContainsFunc(nonFiniteWords, isWord) {
			token = "nan"
		}
		out.WriteString(token)
	}
	return out.String()
}

// tokenLength returns the length of what begins a text of JSON: a string with its quotes, a bare
// word or number, or else one byte.
func tokenLength(text string) int {
	if text[0] != '"' {
		end := strings.IndexAny(text, "\",:[]{} \t\r\n")
		if end < 0 {
			return len(text)
		}
		return max(end, 1)
	}
	for i := 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return i + 1
		}
	}
	return len(text)
}

func numberOf(v value.Value) (number float64, ok bool) {
	switch {
	case v.IsNumber():
		return v.Float(), math.Abs(v.Float()) <= maxNumber
	case v.Kind() == value.Bool:
		return switchState(strconv.FormatBool(v.Bool()))
	}
	if quoted := value.Measurement(v.Text()); quoted.IsNumber() {
		return quoted.Float(), true
	}
	return switchState(v.Text())
}

func switchState(text string) (state float64, ok bool) {
	if strings.EqualFold(text, "on") || strings.EqualFold(text, "true") {
		return 1, true
	}
	return 0, strings.EqualFold(text, "off") || strings.EqualFold(text, "false")
}

// find returns the value at a path, or undefined. A key may have dots itself, so each dot is tried
// as the end of the first key.
func find(budget *value.Budget, v value.Value, path string) value.Value {
	if found := child(budget, v, path); found.Defined() {
		return found
	}
	for i := range len(path) {
		if path[i] != '.' {
			continue
		}
		inner := child(budget, v, path[:i])
		if !inner.Defined() {
			continue
		}
		if found := find(budget, inner, path[i+1:]); found.Defined() {
			return found
		}
	}
	return value.Value{}
}

// child returns a member of an object or an item of an array, or undefined.
func child(budget *value.Budget, v value.Value, key string) value.Value {
	budget.Spend(1) // Get and Index count nothing for a few members or items.
	if v.Kind() != value.Array {
		return budget.Get(v, key)
	}
	index, err := strconv.ParseUint(key, 10, 31)
	if err != nil {
		return value.Value{}
	}
	return budget.Index(v, int64(index))
}
