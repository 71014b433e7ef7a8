package shadow

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/things/iot"
)

const (
	maxState   = 8 << 10 // without white space
	maxRequest = 64 << 10
	maxLevels  = 8
	maxToken   = 64
)

var (
	stateName    = []byte(`"state"`)
	desiredName  = []byte(`"desired"`)
	reportedName = []byte(`"reported"`)
	storedBegin  = fmt.Appendf(nil, `{"version":%d,"revision":`, format.Things)
)

// document is a shadow. It is stored with its state, and the times of its leaves in their order.
type document struct {
	state   value
	version int64
	deleted int64 // seconds since 1970; 0: it exists
}

// decode returns a document that was deleted long ago if data is nil.
func decode(data []byte) (d document, _ error) {
	if data == nil {
		return document{state: emptyObject, deleted: 1}, nil
	}
	if !bytes.HasPrefix(data, storedBegin) || !json.Valid(data) {
		return d, iot.Internal.Errorf("the stored shadow: %v",
			cmp.Or(format.Things.Check(data), fmt.Errorf("it is damaged: %.40q", data)))
	}
	all, _ := parse(data)
	d.state = *cmp.Or(all.get(stateName), &emptyObject)
	d.version = number(all.get([]byte(`"revision"`)))
	d.deleted = number(all.get([]byte(`"deleted"`)))
	times := cmp.Or(all.get([]byte(`"times"`)), &emptyObject).items
	d.state.leaves(func(leaf *value) {
		if len(times) > 0 {
			leaf.time, times = number(&times[0]), times[1:]
		}
	})
	return d, nil
}

func number(v *value) int64 {
	if v == nil {
		return 0
	}
	n, _ := strconv.ParseInt(string(v.text), 10, 64)
	return n
}

// encode also returns the size of the state. The members are in the order of their names after the
// first two.
func (d *document) encode(room int) (data []byte, size int) {
	b := strconv.AppendInt(append(make([]byte, 0, room), storedBegin...), d.version, 10)
	if d.deleted != 0 {
		return append(strconv.AppendInt(append(b, `,"deleted":`...), d.deleted, 10), '}'), 0
	}
	b = append(b, `,"state":`...)
	size = -len(b)
	b = d.state.append(b)
	size += len(b)
	b = append(b, `,"times":[`...)
	d.state.leaves(func(leaf *value) { b = append(strconv.AppendInt(b, leaf.time, 10), ',') })
	return append(bytes.TrimSuffix(b, []byte(",")), "]}"...), size
}

// delta returns what is desired, and not reported.
func (d *document) delta() (value, bool) {
	return delta(cmp.Or(d.state.get(desiredName), &emptyObject), d.state.get(reportedName))
}

// appendParts begins an object with a state, its metadata and a version.
func appendParts(b []byte, state, metadata *value, version int64) []byte {
	b = state.append(append(b, `{"state":`...))
	b = metadata.appendMetadata(append(b, `,"metadata":`...))
	return strconv.AppendInt(append(b, `,"version":`...), version, 10)
}

// whole begins the response to get.
func (d *document) whole() []byte {
	state := d.state
	if delta, differs := d.delta(); differs {
		delta.name = []byte(`"delta"`)
		state.items = append(slices.Clip(state.items), delta)
	}
	return appendParts(nil, &state, &d.state, d.version)
}

// request is the payload of a request. Its members may be nil.
type request struct{ state, version, token *value }

// parseRequest returns the token even with an error, if it can.
func parseRequest(payload []byte) (r request, _ error) {
	switch {
	case len(bytes.TrimSpace(payload)) == 0:
		return r, nil
	case len(payload) > maxRequest:
		return r, errTooLarge
	case !utf8.Valid(payload):
		return r, iot.BadEncoding.Errorf("Unsupported document encoding; supported encoding is UTF-8")
	}
	if err := iot.CheckDepth(payload); err != nil {
		return r, err
	}
	if !json.Valid(payload) {
		return r, invalid("Invalid JSON")
	}
	all, _ := parse(payload)
	if !all.is('{') {
		return r, invalid("Invalid JSON: expected an object")
	}
	token := all.get([]byte(`"clientToken"`))
	if token != nil && !token.is('n') {
		if !token.is('"') || len(token.text) > maxToken+2 {
			return r, invalid("Invalid clientToken: expected a string of at most %d bytes", maxToken)
		}
		r.token = token
	}
	r.state, r.version = all.get(stateName), all.get([]byte(`"version"`))
	return r, nil
}

var errTooLarge = iot.TooLarge.Errorf("The payload exceeds the maximum size allowed: %d bytes of "+
	"state", maxState)

func invalid(format string, args ...any) error { return iot.InvalidRequest.Errorf(format, args...) }

func (r *request) checkVersion(d *document) error {
	if r.version == nil || r.version.is('n') {
		return nil
	}
	switch n, err := strconv.ParseInt(string(r.version.text), 10, 64); {
	case err != nil || n < 0:
		return invalid("Invalid version: expected a whole number")
	case n != d.version:
		return iot.Conflict.Errorf("Version conflict")
	}
	return nil
}

func (r *request) checkState() error {
	switch {
	case r.state == nil:
		return invalid("Missing required node: state")
	case !r.state.is('{') && !r.state.is('n'):
		return invalid("State node must be an object")
	}
	for i := range r.state.items {
		section := &r.state.items[i]
		switch levels, hasNull := section.depth(false); {
		case !bytes.Equal(section.name, desiredName) && !bytes.Equal(section.name, reportedName):
			return invalid("State contains an invalid node: %.64s", section.name)
		case !section.is('{') && !section.is('n'):
			return invalid("The node %s must be an object", section.name)
		case levels > maxLevels:
			return invalid("JSON contains too many levels of nesting; maximum is %d", maxLevels)
		case hasNull:
			return invalid("Arrays cannot contain null")
		}
	}
	return nil
}

// apply returns the next version of a document.
func (r *request) apply(old *document, now int64) (d document, _ error) {
	if err := cmp.Or(r.checkState(), r.checkVersion(old)); err != nil {
		return d, err
	}
	r.state.leaves(func(leaf *value) { leaf.time = now })
	if d = (document{state: emptyObject, version: old.version + 1}); r.state.is('{') {
		d.state = merge(&old.state, r.state)
		d.state.items = slices.DeleteFunc(d.state.items,
			func(section value) bool { return len(section.items) == 0 })
	}
	return d, nil
}

// end ends an object with the time and the token.
func (r *request) end(b []byte, now int64) []byte {
	b = strconv.AppendInt(append(b, `,"timestamp":`...), now, 10)
	if r.token != nil {
		b = append(append(b, `,"clientToken":`...), r.token.text...)
	}
	return append(b, '}')
}
