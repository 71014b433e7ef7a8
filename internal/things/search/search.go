// Package search reads the queries of AWS IoT's fleet indexing, and matches documents. It does no
// I/O.
package search

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
)

// Document is a thing as decoded JSON.
type Document = map[string]any

// Query is a parsed query.
type Query struct {
	Matches func(Document) bool
	// Shadow and Connectivity say that it looks at these members of a Document.
	Shadow, Connectivity bool
}

type matcher = func(Document) bool

// pathOf returns the members that lead to a field.
func (q *Query) pathOf(field string) ([]string, error) {
	path := strings.Split(field, ".")
	switch {
	case slices.Contains([]string{"thingName", "thingId", "thingTypeName", "thingGroupNames"},
		field):
	case path[0] == "attributes" && len(path) > 1:
		path = strings.SplitN(field, ".", 2)
	case field == "connectivity.connected":
		q.Connectivity = true
	case field == "shadow.hasDelta", field == "shadow.version", path[0] == "shadow" &&
		len(path) > 2 && slices.Contains([]string{"desired", "reported", "delta"}, path[1]):
		q.Shadow = true
	default:
		return nil, fmt.Errorf("expected the field thingName, thingId, thingTypeName, "+
			"thingGroupNames, attributes.NAME, connectivity.connected, shadow.hasDelta, shadow.version, "+
			"or one below shadow.reported, desired or delta, not %.80q", field)
	}
	return path, nil
}

// anyAt reports whether a value at a path passes a test. An array stands for its items.
func anyAt(v any, path []string, test func(string) bool) bool {
	switch v := v.(type) {
	case nil:
		return false
	case map[string]any:
		return len(path) > 0 && anyAt(v[path[0]], path[1:], test)
	case map[string]string:
		return len(path) == 1 && v[path[0]] != "" && test(v[path[0]])
	case []string:
		return slices.ContainsFunc(v, test)
	case []any:
		return slices.ContainsFunc(v, func(item any) bool { return anyAt(item, path, test) })
	}
	return len(path) == 0 && test(fmt.Sprint(v))
}

// compare compares numbers if bound is one, and otherwise texts without their case.
func compare(value, bound string) (order int, ok bool) {
	b, err := json.Number(bound).Float64()
	if err != nil || !json.Valid([]byte(bound)) {
		return strings.Compare(strings.ToLower(value), strings.ToLower(bound)), true
	}
	v, err := strconv.ParseFloat(value, 64)
	if v == b { // integers above 2^53 may still differ
		x, isInt := new(big.Int).SetString(value, 10)
		if y, both := new(big.Int).SetString(bound, 10); isInt && both {
			return x.Cmp(y), true
		}
	}
	return cmp.Compare(v, b), err == nil
}

// inOrder returns the test for <, <=, > or >=. The bound * is none.
func inOrder(operator, bound string) func(string) bool {
	return func(value string) bool {
		order, ok := compare(value, bound)
		return bound == "*" || ok && (order < 0 && operator[0] == '<' ||
			order > 0 && operator[0] == '>' || order == 0 && len(operator) == 2)
	}
}

// like returns the test for a value. 1 and 1.0 are equal in a shadow.
func like(t token, numbers bool) func(string) bool {
	return func(value string) bool {
		order, ok := compare(value, t.text)
		return iot.Matches(t.glob, strings.ToLower(value)) || numbers && ok && order == 0
	}
}
