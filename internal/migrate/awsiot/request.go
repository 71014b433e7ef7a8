package awsiot

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"strings"

	"github.com/uniomq/unio/internal/lib/plainjson"
)

// object is a JSON object of a request or a response. Its methods return the zero value for a
// member that is missing or has another type.
type object map[string]any

func (o object) text(name string) string {
	text, _ := o[name].(string)
	return text
}

func (o object) flag(name string) bool {
	flag, _ := o[name].(bool)
	return flag
}

func (o object) number(name string) float64 {
	number, _ := o[name].(float64)
	return number
}

func (o object) child(name string) object {
	child, _ := o[name].(map[string]any)
	return child
}

// pick returns some members, without those that have no content.
func (o object) pick(names ...string) object {
	out := object{}
	for _, name := range names {
		if value := withoutEmpty(o[name]); value != nil {
			out[name] = value
		}
	}
	return out
}

// hasSame reports whether some members have the same content in two objects.
func (o object) hasSame(other object, names ...string) bool {
	return reflect.DeepEqual(o.pick(names...), other.pick(names...))
}

// withoutEmpty returns a JSON value without the members that have no content, or nil if nothing is
// left. One side may leave out what the other one sends as null, "", [] or {}.
func withoutEmpty(value any) any {
	switch v := value.(type) {
	case map[string]any:
		out := make(map[string]any)
		for name, member := range v {
			if member := withoutEmpty(member); member != nil {
				out[name] = member
			}
		}
		if len(out) == 0 {
			return nil
		}
		return out
	case []any:
		if len(v) == 0 {
			return nil
		}
	case string:
		if v == "" {
			return nil
		}
	}
	return value
}

// operation is an operation of AWS IoT's HTTP APIs.
type operation struct {
	// name is AWS's name for it.
	name string
	// pattern has the form "METHOD /path", with {} for each parameter in the path.
	pattern string
	// isData is true for an operation of the data plane.
	isData bool
}

// request is a call of an operation. Its methods return changed copies.
type request struct {
	operation
	method, path  string
	query, header map[string][]string
	body          []byte
}

// request returns a request with the parameters of the path.
func (op operation) request(parameters ...string) request {
	r := request{operation: op}
	r.method, r.path, _ = strings.Cut(op.pattern, " ")
	for _, p := range parameters {
		escaped := strings.ReplaceAll(url.QueryEscape(p), "+", "%20")
		r.path = strings.Replace(r.path, "{}", escaped, 1)
	}
	return r
}

// with sets a parameter of the query, unless its value is empty.
func (r request) with(name, value string) request {
	r.query = withValue(r.query, name, value)
	return r
}

// withHeader sets a header, unless its value is empty.
func (r request) withHeader(name, value string) request {
	r.header = withValue(r.header, http.CanonicalHeaderKey(name), value)
	return r
}

func withValue(values map[string][]string, name, value string) map[string][]string {
	if value == "" {
		return values
	}
	out := map[string][]string{}
	maps.Copy(out, values)
	out[name] = []string{value}
	return out
}

// withJSON sets the body.
func (r request) withJSON(body object) request {
	// Encoding cannot fail, because all values were decoded from JSON.
	r.body, _ = plainjson.Marshal(body)
	return r.withHeader("Content-Type", "application/json")
}

// listing is an operation whose response is one page of a list.
type listing struct {
	operation
	// items is the member of the response that has the items, and key the member of an item that
	// has its name. An item that is only a name becomes an object with that member.
	items, key string
	paging
}

// paging has the names and the size with which a listing is paged.
type paging struct {
	// token is the parameter that selects a page, and next the member that has its next value.
	token, next string
	// sizeName is the parameter for the size of a page, and size its highest value.
	sizeName, size string
}

// The ways in which AWS pages its lists.
var (
	byToken  = paging{"nextToken", "nextToken", "maxResults", "250"}
	byMarker = paging{"marker", "nextMarker", "pageSize", "250"}
)

// each calls fn for all items of a list. A page may be short or empty, and still have a successor.
func (c *client) each(
	ctx context.Context, l listing, r request, fn func(name string, item object) error,
) error {
	r = r.with(l.sizeName, l.size)
	for token := ""; ; {
		page, err := c.get(ctx, r.with(l.token, token))
		if err != nil {
			return err
		}
		items, _ := page[l.items].([]any)
		for _, value := range items {
			item, isObject := value.(map[string]any)
			if !isObject {
				item = object{l.key: value}
			}
			if err := fn(object(item).text(l.key), item); err != nil {
				return err
			}
		}
		next := page.text(l.next)
		if next == "" {
			return nil
		}
		if next == token {
			return fmt.Errorf("%s answers %s with the same page again", c.Name, l.name)
		}
		token = next
	}
}

// all returns the items of a short list by their names. The list of an object that does not exist
// is empty.
func (c *client) all(ctx context.Context, l listing, r request) (map[string]object, error) {
	all := make(map[string]object)
	err := c.each(ctx, l, r, func(name string, item object) error {
		all[name] = item
		return nil
	})
	if isMissing(err) {
		return all, nil
	}
	return all, err
}

// resourceOf returns an ARN without its region and account, such as cert/ID. Any other text is
// returned as it is.
func resourceOf(arn string) string {
	const resourceField = 5
	fields := strings.SplitN(arn, ":", resourceField+1)
	if fields[0] != "arn" || len(fields) <= resourceField || fields[2] != "iot" {
		return arn
	}
	return fields[resourceField]
}
