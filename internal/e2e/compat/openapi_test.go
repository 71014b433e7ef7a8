//go:build e2e

package compat

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"path"
	"slices"
	"strings"
)

// openAPI has the parts of an OpenAPI document on which a program relies.
type openAPI struct {
	Paths      map[string]map[string]operation
	Components struct{ Schemas map[string]*schema }
}

type operation struct {
	Security   any
	Scope      any `json:"x-scope"`
	Parameters []struct {
		In, Name string
		Required bool
		Schema   *schema
	}
	RequestBody body
	Responses   map[string]body
}

type body struct {
	Required bool
	Content  map[string]struct{ Schema *schema }
}

type schema struct {
	Ref                          string `json:"$ref"`
	Type                         any    // a name, or a list of names
	Enum                         []any
	Default                      any
	Required                     []string
	Properties                   map[string]*schema
	Items, AdditionalProperties  *schema
	Minimum, MinLength, MinItems *float64
	Maximum, MaxLength, MaxItems *float64
}

// UnmarshalJSON also accepts the schemas true and false, which have no parts.
func (s *schema) UnmarshalJSON(text []byte) error {
	type plain schema
	if text[0] != '{' {
		return nil
	}
	return json.Unmarshal(text, (*plain)(s))
}

// direction says who writes a value. The broker may accept more than before, and answer with less
// variety.
type direction int

const (
	toBroker direction = iota
	fromBroker
)

func (doc openAPI) describe(f facts) {
	for route, operations := range doc.Paths {
		for method, o := range operations {
			name := strings.ToUpper(method) + " " + route
			f.is(name, fixed, fmt.Sprint("needs ", o.Security, " ", o.Scope))
			var required []string
			for _, p := range o.Parameters {
				doc.schema(f, name+" "+p.In+" "+p.Name, p.Schema, toBroker, nil)
				if p.Required {
					required = append(required, p.Name)
				}
			}
			if o.RequestBody.Required {
				required = append(required, "a body")
			}
			f.set(name+" required", mayShrink, required)
			doc.body(f, name+" request", o.RequestBody, toBroker)
			for status, response := range o.Responses {
				if status < "400" {
					f.has(name + " " + status)
					doc.body(f, name+" "+status, response, fromBroker)
				}
			}
		}
	}
}

func (doc openAPI) body(f facts, subject string, b body, d direction) {
	for mediaType, content := range b.Content {
		f.has(subject + " " + mediaType)
		doc.schema(f, subject+" "+mediaType, content.Schema, d, nil)
	}
}

// schema describes a value. above are the schemas around it, at which a recursion ends.
func (doc openAPI) schema(f facts, subject string, s *schema, d direction, above []*schema) {
	if s != nil && s.Ref != "" {
		s = doc.Components.Schemas[path.Base(s.Ref)]
	}
	if s == nil || slices.Contains(above, s) {
		return
	}
	above = append(above, s)
	f.has(subject)
	if d == toBroker {
		s.describeAccepted(f, subject)
	} else {
		if s.Type != nil {
			f.set(subject+" type", mayShrink, texts(s.Type))
		}
		for _, name := range s.Required {
			f.has(subject + "." + name + " in every answer")
		}
	}
	for name, property := range s.Properties {
		doc.schema(f, subject+"."+name, property, d, above)
	}
	doc.schema(f, subject+".[]", s.Items, d, above)
	if more := s.AdditionalProperties; more != nil && (more.Type != nil || more.Ref != "") {
		doc.schema(f, subject+".*", more, d, above)
	}
}

// describeAccepted records which values a program may send.
func (s *schema) describeAccepted(f facts, subject string) {
	f.set(subject+" type", mayGrow, texts(s.Type))
	f.set(subject+" enum", mayGrow, texts(s.Enum))
	f.set(subject+" required", mayShrink, s.Required)
	if s.Default != nil {
		f.is(subject+" default", fixed, s.Default)
	}
	lowest, highest := math.Inf(-1), math.Inf(1)
	f.is(subject+" minimum", mayFall, *cmp.Or(s.Minimum, s.MinLength, s.MinItems, &lowest))
	f.is(subject+" maximum", mayRise, *cmp.Or(s.Maximum, s.MaxLength, s.MaxItems, &highest))
}

// texts returns the elements of a JSON array, or else the value alone.
func texts(value any) (all []string) {
	list, ok := value.([]any)
	if !ok && value != nil {
		list = []any{value}
	}
	for _, element := range list {
		all = append(all, fmt.Sprint(element))
	}
	return all
}
