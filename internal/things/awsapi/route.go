package awsapi

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/uniomq/unio/internal/lib/sigv4"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/login"
)

// plane is one of the three APIs. Only the service in the signature tells some routes apart.
type plane uint8

const (
	control plane = iota
	data
	jobsData
)

var services = [...][]string{
	control: {"iot", "execute-api"}, data: {"iotdata", login.WebSocketService},
	jobsData: {"iot-jobs-data"},
}

// params are the parameters of a request, from its path, query, headers and body.
type params map[string]json.RawMessage

func (p params) set(name, text string) { p[name], _ = json.Marshal(text) } // a string always works

func (p params) text(name string) (text string) {
	_ = json.Unmarshal(p[name], &text) // the handler reports another type
	return text
}

// A route is an operation.
type route struct {
	name     string
	pattern  string // METHOD /path/{parameter}; one that ends with + takes the rest
	resource string // for policies, with parameters
	plane    plane
	handler
}

type handler struct {
	kinds  map[string]reflect.Kind // of the parameters
	opaque bool                    // the body is no parameters
	handle func(*request, params) (any, error)
}

// with returns the handler for a function with the parameters I.
func with[I any](fn func(*request, *I) (any, error)) handler {
	h := handler{kinds: make(map[string]reflect.Kind)}
	for _, f := range reflect.VisibleFields(reflect.TypeFor[I]()) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); f.Type.Kind() == reflect.Pointer {
			h.kinds[name] = f.Type.Elem().Kind()
		} else if name != "" {
			h.kinds[name] = f.Type.Kind()
		}
	}
	h.handle = func(r *request, p params) (any, error) {
		in := new(I)
		text, err := json.Marshal(p)
		if err == nil {
			err = iot.Decode(text, in)
		}
		if err != nil {
			return nil, iot.InvalidRequest.Errorf("%v", err)
		}
		return fn(r, in)
	}
	return h
}

// of is with for a function that needs only the tenant.
func of[I any](fn func(iot.Call, *I) (iot.Object, error)) handler {
	return with(func(r *request, in *I) (any, error) { return fn(r.Call, in) })
}

// opaque marks a handler whose body is a payload.
func opaque(h handler) handler {
	h.opaque = true
	return h
}

// match returns the parameters in a path, or nil.
func (r *route) match(method string, levels []string) params {
	want, pattern, _ := strings.Cut(r.pattern, " ")
	parts, p := strings.Split(pattern, "/"), params{}
	if n := len(parts); strings.HasSuffix(pattern, "+}") && len(levels) > n {
		levels = append(levels[:n-1:n-1], strings.Join(levels[n-1:], "/"))
	}
	if method != want || len(levels) != len(parts) {
		return nil
	}
	for i, part := range parts {
		if name := strings.Trim(part, "{+}"); name != part && levels[i] != "" {
			p.set(name, levels[i])
		} else if part != levels[i] {
			return nil
		}
	}
	return p
}

// find returns the route of a request. Without a signature it has none of the control plane: the
// policies of devices often allow iot:*.
func (s *server) find(r *http.Request, signature *sigv4.Signature) (*route, params, error) {
	levels := iot.Map(strings.Split(sigv4.Path(r), "/"), func(level string) string {
		level, _ = url.PathUnescape(level) // net/http has checked it
		return level
	})
	err := iot.UnknownOperation.Errorf("Unio does not have the operation %s %.200s: see "+
		"docs/things-api.md for those that it has", r.Method, r.URL.EscapedPath())
	for i := range s.routes {
		route := &s.routes[i]
		switch p := route.match(r.Method, levels); {
		case p == nil:
		case signature == nil && route.plane == control:
			err = iot.Forbidden.Errorf("%s needs an access key", route.name)
		case signature != nil && !slices.Contains(services[route.plane], signature.Service()):
			err = iot.Forbidden.Errorf("%s needs a signature for the service %s", route.name,
				services[route.plane][0])
		default:
			return route, p, nil
		}
	}
	return nil, nil, err
}

// bind adds the other parameters to those of the path. It refuses any that the operation does not
// use, also in another case, which package json would accept.
func (r *route) bind(q *request, p params) error {
	more := params{}
	if body := bytes.TrimSpace(q.body); !r.opaque && len(body) > 0 {
		if err := iot.CheckDepth(body); err != nil {
			return err
		}
		if err := iot.Decode(body, &more); err != nil || more == nil {
			return iot.InvalidRequest.Errorf("expected a JSON object as the body")
		}
	}
	for name, values := range q.http.URL.Query() {
		if err := r.bindText(more, name, values[0]); err != nil {
			return err
		}
	}
	if principal := q.http.Header.Get("X-Amzn-Principal"); principal != "" {
		more.set("principal", principal)
	}
	for arn, name := range map[string]string{
		"thingArn":      "thingName",
		"thingGroupArn": "thingGroupName",
	} {
		if _, resource, ok := strings.Cut(iot.Resource(more.text(arn)), "/"); ok &&
			more[name] == nil {
			more.set(name, resource)
		}
		delete(more, arn)
	}
	for name, value := range more {
		switch {
		case r.kinds[name] == reflect.Invalid && !slices.Contains(unset, string(value)):
			return iot.InvalidRequest.Errorf("Unio does not support %.60q in %s: leave it out", name,
				r.name)
		case r.kinds[name] != reflect.Invalid && p[name] == nil:
			p[name] = value
		}
	}
	return nil
}

// unset are values that ask for nothing.
var unset = []string{"null", "false", `"false"`, "[]", "{}"}

func (r *route) bindText(to params, name, text string) error {
	switch kind := r.kinds[name]; {
	case strings.HasPrefix(name, "X-Amz-"): // of the signature
	case kind == reflect.Bool:
		b, err := strconv.ParseBool(text)
		if to[name] = strconv.AppendBool(nil, b); err != nil {
			return iot.InvalidRequest.Errorf("%s: expected true or false", name)
		}
	case kind == reflect.Int || kind == reflect.Int64:
		n, err := strconv.ParseInt(text, 10, 64)
		if to[name] = strconv.AppendInt(nil, n, 10); err != nil {
			return iot.InvalidRequest.Errorf("%s: expected a whole number", name)
		}
	default:
		to.set(name, text)
	}
	return nil
}

// resourceOf fills in the parameters. A last one that is missing is left out with its slash.
func (r *route) resourceOf(p params) string {
	levels := strings.Split(r.resource, "/")
	for i, level := range levels {
		if name := strings.Trim(level, "{}"); name != level {
			if levels[i] = p.text(name); i == 0 {
				levels[i] = iot.Resource(levels[i])
			} else if i > 1 && levels[i] == "" {
				levels = levels[:i]
			}
		}
	}
	return strings.Join(levels, "/")
}

// mentions returns the thing and the job targets that a request of the control plane names.
func (r *route) mentions(p params) (all []string) {
	if r.plane != control {
		return nil
	}
	_ = json.Unmarshal(p["targets"], &all) // the handler reports another type
	if name := p.text("thingName"); name != "" {
		all = append(all, "thing/"+name)
	}
	return iot.Map(all, iot.Resource)
}

// actions returns the names of the operation in policies.
func (r *route) actions() []string {
	if r.plane == jobsData {
		return []string{"iotjobsdata:" + r.name, "iot:" + r.name}
	}
	return []string{"iot:" + r.name}
}

func (r *route) reads() bool {
	return slices.ContainsFunc([]string{"Describe", "Get", "List", "Search"},
		func(verb string) bool { return strings.HasPrefix(r.name, verb) })
}
