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

// plane is one of the three APIs. Some routes differ only in the service that the signature names.
type plane uint8

const (
	controlPlane plane = iota
	dataPlane
	jobsDataPlane
)

// signingServices has the services that a signature may name, for each plane.
var signingServices = [...][]string{
	controlPlane: {"iot", "execute-api"}, dataPlane: {"iotdata", login.WebSocketService},
	jobsDataPlane: {"iot-jobs-data"},
}

// params are the parameters of a request, from its path, query, headers and body.
type params map[string]json.RawMessage

// set stores a parameter that is a string.
func (p params) set(name, text string) {
	// Encoding a string cannot fail.
	p[name], _ = json.Marshal(text)
}

// text returns a parameter that is a string, or "".
func (p params) text(name string) (text string) {
	// The handler reports a value of another type.
	_ = json.Unmarshal(p[name], &text)
	return text
}

// A route is one operation of the HTTP APIs that Unio shares with AWS IoT.
type route struct {
	// name is AWS's name of the operation, which policies and the audit log use.
	name string
	// pattern has the form "METHOD /path/{parameter}". A last parameter that ends with + takes the
	// rest of the path.
	pattern string
	// resource is the pattern for the name of what the operation acts on, such as a thing, with
	// parameters in braces. The caller's policies must allow the operation on it.
	resource string
	// plane says which of AWS IoT's HTTP APIs has the operation, such as the control plane, which
	// manages things, or the data plane, which has their shadows.
	plane plane
	handler
}

// handler decodes the parameters of one operation of the HTTP API, and runs the operation.
type handler struct {
	// paramKinds has the Go kind of each parameter that the operation accepts, by name.
	paramKinds map[string]reflect.Kind
	// hasRawBody is true if the body is a payload, and not a JSON object with parameters.
	hasRawBody bool
	// bodyParam is the name of the parameter whose value is the whole body. It is empty if each
	// member of the body is a parameter.
	bodyParam string
	// handle runs the operation. A result of the type []byte is sent as it is, and any other as
	// JSON.
	handle func(*request, params) (any, error)
}

// requestHandler returns the handler for a function that takes the request, and its parameters as a
// struct I.
func requestHandler[I any](fn func(*request, *I) (any, error)) handler {
	h := handler{paramKinds: make(map[string]reflect.Kind)}
	for _, f := range reflect.VisibleFields(reflect.TypeFor[I]()) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if f.Type.Kind() == reflect.Pointer {
			h.paramKinds[name] = f.Type.Elem().Kind()
		} else if name != "" {
			h.paramKinds[name] = f.Type.Kind()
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

// callHandler is like requestHandler, for a function that needs only the request's context and
// tenant.
func callHandler[I any](fn func(iot.Call, *I) (iot.Object, error)) handler {
	return requestHandler(func(r *request, in *I) (any, error) { return fn(r.Call, in) })
}

// withRawBody marks a handler whose body is a payload.
func withRawBody(h handler) handler {
	h.hasRawBody = true
	return h
}

// withBodyAs marks a handler whose body is the value of one parameter.
func withBodyAs(param string, h handler) handler {
	h.bodyParam = param
	return h
}

// match returns the parameters in a request's path, or nil if the request is not for this route.
func (r *route) match(method string, levels []string) params {
	wantedMethod, pattern, _ := strings.Cut(r.pattern, " ")
	// Most routes differ in the method or in the first level, which is never a parameter.
	if method != wantedMethod || len(levels) < 2 || !strings.HasPrefix(pattern[1:], levels[1]) {
		return nil
	}
	parts := strings.Split(pattern, "/")
	p := params{}
	if n := len(parts); strings.HasSuffix(pattern, "+}") && len(levels) > n {
		levels = append(levels[:n-1:n-1], strings.Join(levels[n-1:], "/"))
	}
	if len(levels) != len(parts) {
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

// findRoute returns the route of a request. A request without a signature gets no route of the
// control plane, because the policies of devices often allow iot:*.
func (s *server) findRoute(r *http.Request, signature *sigv4.Signature) (*route, params, error) {
	levels := iot.Map(strings.Split(sigv4.Path(r), "/"), func(level string) string {
		// Package net/http has checked the escapes already.
		level, _ = url.PathUnescape(level)
		return level
	})
	err := iot.UnknownOperation.Errorf("Unio does not have the operation %s %.200s: see "+
		"docs/things-api.md for those that it has", r.Method, r.URL.EscapedPath())
	for i := range s.routes {
		route := &s.routes[i]
		switch p := route.match(r.Method, levels); {
		case p == nil:
		case signature == nil && route.plane == controlPlane:
			err = iot.Forbidden.Errorf("%s needs an access key", route.name)
		case signature != nil &&
			!slices.Contains(signingServices[route.plane], signature.Service()):
			err = iot.Forbidden.Errorf("%s needs a signature for the service %s", route.name,
				signingServices[route.plane][0])
		default:
			return route, p, nil
		}
	}
	return nil, nil, err
}

// bind adds the parameters from the body, the query and the headers to those of the path. It
// refuses a parameter that the operation does not use. That includes one that differs only in case,
// which package json would accept.
func (r *route) bind(req *request, p params) error {
	extra := params{}
	if body := bytes.TrimSpace(req.body); !r.hasRawBody && len(body) > 0 {
		if err := iot.CheckDepth(body); err != nil {
			return err
		}
		if err := iot.Decode(body, &extra); err != nil || extra == nil {
			return iot.InvalidRequest.Errorf("expected a JSON object as the body")
		}
		if r.bodyParam != "" {
			extra = params{r.bodyParam: body}
		}
	}
	for name, values := range req.http.URL.Query() {
		if err := r.bindText(extra, name, values[0]); err != nil {
			return err
		}
	}
	if principal := req.http.Header.Get("X-Amzn-Principal"); principal != "" {
		extra.set("principal", principal)
	}
	if tagging := req.http.Header.Get("X-Amz-Tagging"); tagging != "" {
		extra.set("tags", tagging)
	}
	for arn, name := range map[string]string{
		"thingArn":      "thingName",
		"thingGroupArn": "thingGroupName",
	} {
		_, resource, ok := strings.Cut(iot.Resource(extra.text(arn)), "/")
		if ok && extra[name] == nil {
			extra.set(name, resource)
		}
		delete(extra, arn)
	}
	for name, value := range extra {
		switch {
		case r.paramKinds[name] == reflect.Invalid && !slices.Contains(emptyValues, string(value)):
			return iot.InvalidRequest.Errorf("Unio does not support %.60q in %s: leave it out", name,
				r.name)
		case r.paramKinds[name] != reflect.Invalid && p[name] == nil:
			p[name] = value
		}
	}
	return nil
}

// emptyValues are the JSON values that ask for nothing. They are accepted for parameters that Unio
// does not support.
var emptyValues = []string{"null", "false", `"false"`, "[]", "{}"}

// bindText stores a parameter from the query, converted to the type that the operation expects.
func (r *route) bindText(to params, name, text string) error {
	switch kind := r.paramKinds[name]; {
	case strings.HasPrefix(name, "X-Amz-"):
		// This parameter belongs to the signature.
	case kind == reflect.Bool:
		b, err := strconv.ParseBool(text)
		to[name] = strconv.AppendBool(nil, b)
		if err != nil {
			return iot.InvalidRequest.Errorf("%s: expected true or false", name)
		}
	case kind == reflect.Int || kind == reflect.Int64:
		n, err := strconv.ParseInt(text, 10, 64)
		to[name] = strconv.AppendInt(nil, n, 10)
		if err != nil {
			return iot.InvalidRequest.Errorf("%s: expected a whole number", name)
		}
	default:
		to.set(name, text)
	}
	return nil
}

// resourceOf returns the route's resource with the parameters filled in. A missing last parameter
// is left out with its slash.
func (r *route) resourceOf(p params) string {
	levels := strings.Split(r.resource, "/")
	for i, level := range levels {
		if name := strings.Trim(level, "{}"); name != level {
			levels[i] = p.text(name)
			if i == 0 {
				levels[i] = iot.Resource(levels[i])
			} else if i > 1 && levels[i] == "" {
				levels = levels[:i]
			}
		}
	}
	return strings.Join(levels, "/")
}

// mentionedResources returns the thing and the job targets that a request of the control plane
// names.
func (r *route) mentionedResources(p params) (all []string) {
	if r.plane != controlPlane {
		return nil
	}
	// The handler reports a value of another type.
	_ = json.Unmarshal(p["targets"], &all)
	if name := p.text("thingName"); name != "" {
		all = append(all, "thing/"+name)
	}
	return iot.Map(all, iot.Resource)
}

// actions returns the names of the operation in policies.
func (r *route) actions() []string {
	if r.plane == jobsDataPlane {
		return []string{"iotjobsdata:" + r.name, "iot:" + r.name}
	}
	return []string{"iot:" + r.name}
}

// isAudited reports whether each call of the operation goes to the audit log.
func (r *route) isAudited() bool {
	return r.plane == controlPlane && !r.isReadOnly() || r.name == sendDirectMessage
}

// isReadOnly reports whether the operation changes nothing, judging by its name.
func (r *route) isReadOnly() bool {
	return slices.ContainsFunc([]string{"Describe", "Get", "List", "Search"},
		func(verb string) bool { return strings.HasPrefix(r.name, verb) })
}
