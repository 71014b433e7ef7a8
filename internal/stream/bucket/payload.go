package bucket

import (
	"bytes"
	"encoding/json"
	"math"
	"strconv"
	"strings"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// WholePayload is the field that stands for the payload itself.
const WholePayload = "."

// MaxFieldBytes is the length of the longest path of a field.
const MaxFieldBytes = 256

const (
	// maxPayload is the length of the longest payload that is read. It is the same in flows.
	maxPayload = 1 << 20
	// maxNumber is the largest magnitude that counts, so that no sum overflows.
	maxNumber = 1e290
)

// nanValue finds what C and Python print for a failed measurement, in the place of a value.
var nanValue = lazyregexp.New(`(?i)([:,\[]\s*)-?nan\b`)

// A Payload is the decoded payload of a message.
type Payload struct{ root any }

// Decode reads a payload as flows do: it ignores a byte order mark and trailing NUL bytes, and
// takes nan for null. A payload that is not JSON is a text.
func Decode(payload []byte) Payload {
	if len(payload) > maxPayload {
		return Payload{}
	}
	payload = bytes.TrimRight(bytes.TrimPrefix(payload, []byte("\ufeff")), "\x00")
	payload = bytes.TrimSpace(payload)
	var p Payload
	if json.Unmarshal(payload, &p.root) == nil || p.root != nil {
		return p // A number that is too large is an error, but the other fields are there.
	}
	if bytes.HasPrefix(payload, []byte("{")) || bytes.HasPrefix(payload, []byte("[")) {
		repaired := nanValue.ReplaceAllString(string(payload), "${1}null")
		_ = json.Unmarshal([]byte(repaired), &p.root) // After an error the payload has no fields.
		return p
	}
	if len(payload) <= len("false") {
		p.root = string(payload)
	}
	return p
}

// Number returns the value of a field, which is WholePayload, or keys and indexes from 0 with dots
// between them. The states of a switch are 1 and 0. ok is false for all other values.
func (p Payload) Number(field string) (number float64, ok bool) {
	found := p.root
	if field != WholePayload {
		found = find(p.root, field)
	}
	switch v := found.(type) {
	case float64:
		return v, math.Abs(v) <= maxNumber
	case bool:
		return switchState(strconv.FormatBool(v))
	case string:
		return switchState(v)
	}
	return 0, false
}

func switchState(text string) (state float64, ok bool) {
	if strings.EqualFold(text, "on") || strings.EqualFold(text, "true") {
		return 1, true
	}
	return 0, strings.EqualFold(text, "off") || strings.EqualFold(text, "false")
}

// find returns the value at a path, or nil. A key may have dots itself, so each dot is tried as the
// end of the first key.
func find(v any, path string) any {
	if found := child(v, path); found != nil {
		return found
	}
	for i := range len(path) {
		if path[i] != '.' {
			continue
		}
		inner := child(v, path[:i])
		if inner == nil {
			continue
		}
		if found := find(inner, path[i+1:]); found != nil {
			return found
		}
	}
	return nil
}

// child returns a member of an object or an item of an array, or nil.
func child(v any, key string) any {
	switch v := v.(type) {
	case map[string]any:
		return v[key]
	case []any:
		if i, err := strconv.ParseUint(key, 10, 31); err == nil && int(i) < len(v) {
			return v[i]
		}
	}
	return nil
}
