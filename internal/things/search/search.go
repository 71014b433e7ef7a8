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

// Query is a parsed query that searches things.
type Query struct {
	// Matches reports whether a thing matches the query.
	Matches func(Document) bool
	// UsesShadow is true if the query tests a thing's shadow, which must then be loaded.
	UsesShadow bool
	// UsesConnectivity is true if the query tests whether or since when a thing is connected.
	UsesConnectivity bool
}

type matcher = func(Document) bool

// pathOf returns the names of the members that lead to a field, and records in q which parts of a
// Document the field needs.
func (q *Query) pathOf(field string) ([]string, error) {
	path := strings.Split(field, ".")
	switch {
	case slices.Contains([]string{"thingName", "thingId", "thingTypeName", "thingGroupNames"},
		field):
	case path[0] == "attributes" && len(path) > 1:
		path = strings.SplitN(field, ".", 2)
	case field == "connectivity.connected":
		q.UsesConnectivity = true
	case field == "shadow.hasDelta", field == "shadow.version", path[0] == "shadow" &&
		len(path) > 2 && slices.Contains([]string{"desired", "reported", "delta"}, path[1]):
		q.UsesShadow = true
	default:
		return nil, fmt.Errorf("expected the field thingName, thingId, thingTypeName, "+
			"thingGroupNames, attributes.NAME, connectivity.connected, shadow.hasDelta, shadow.version, "+
			"or one below shadow.reported, desired or delta, not %.80q", field)
	}
	return path, nil
}

// anyValueAt reports whether a value at a path passes a test. For an array, one item that passes is
// enough.
func anyValueAt(v any, path []string, test func(string) bool) bool {
	switch v := v.(type) {
	case nil:
		return false
	case map[string]any:
		return len(path) > 0 && anyValueAt(v[path[0]], path[1:], test)
	case map[string]string:
		return len(path) == 1 && v[path[0]] != "" && test(v[path[0]])
	case []string:
		return slices.ContainsFunc(v, test)
	case []any:
		return slices.ContainsFunc(v, func(item any) bool { return anyValueAt(item, path, test) })
	}
	return len(path) == 0 && test(fmt.Sprint(v))
}

// compare compares value with bound. It compares numbers if bound is a number, and otherwise texts
// without regard to case. ok is false if only bound is a number.
func compare(value, bound string) (order int, ok bool) {
	b, err := json.Number(bound).Float64()
	if err != nil || !json.Valid([]byte(bound)) {
		return strings.Compare(strings.ToLower(value), strings.ToLower(bound)), true
	}
	v, err := strconv.ParseFloat(value, 64)
	// Integers above 2^53 may differ although their float64 values are equal.
	if v == b {
		x, isInt := new(big.Int).SetString(value, 10)
		if y, both := new(big.Int).SetString(bound, 10); isInt && both {
			return x.Cmp(y), true
		}
	}
	return cmp.Compare(v, b), err == nil
}

// comparisonTest returns the test for <, <=, > or >=. Every value passes if the bound is *.
func comparisonTest(operator, bound string) func(string) bool {
	return func(value string) bool {
		order, ok := compare(value, bound)
		return bound == "*" || ok && (order < 0 && operator[0] == '<' ||
			order > 0 && operator[0] == '>' || order == 0 && len(operator) == 2)
	}
}

// equalityTest returns the test for a value with wildcards. With asNumbers, equal numbers such as 1
// and 1.0 match too.
func equalityTest(t token, asNumbers bool) func(string) bool {
	return func(value string) bool {
		order, ok := compare(value, t.text)
		return iot.Matches(t.glob, strings.ToLower(value)) || asNumbers && ok && order == 0
	}
}
