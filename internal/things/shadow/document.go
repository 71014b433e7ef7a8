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
	// maxState is the size of the largest state of a shadow, in bytes without white space.
	maxState = 8 << 10
	// maxRequest is the size of the largest request, in bytes.
	maxRequest = 64 << 10
	// maxLevels is how deeply the desired and the reported state may be nested.
	maxLevels = 8
	// maxToken is the length of the longest clientToken, in bytes.
	maxToken = 64
)

var (
	stateName    = []byte(`"state"`)
	desiredName  = []byte(`"desired"`)
	reportedName = []byte(`"reported"`)
	deltaName    = []byte(`"delta"`)
	storedBegin  = fmt.Appendf(nil, `{"version":%d,"revision":`, format.Things)
)

// document is a shadow. Its stored form has the state, and a list with the time of each leaf of the
// state.
type document struct {
	// state is the object with the members desired and reported.
	state jsonValue
	// version grows by one with each update.
	version int64
	// deletedAt is when the shadow was deleted, in seconds since 1970. It is zero if the shadow
	// exists.
	deletedAt int64
}

// decode decodes a stored shadow. If data is nil, it returns a shadow that was deleted long ago.
func decode(data []byte) (d document, _ error) {
	if data == nil {
		return document{state: emptyObject, deletedAt: 1}, nil
	}
	if !bytes.HasPrefix(data, storedBegin) || !json.Valid(data) {
		err := format.Things.Check(data)
		if err == nil {
			err = fmt.Errorf("it is damaged: %.40q", data)
		}
		return d, iot.Internal.Errorf("the stored shadow: %v", err)
	}
	all, _ := parse(data)
	d.state = *cmp.Or(all.member(stateName), &emptyObject)
	d.version = intOf(all.member([]byte(`"revision"`)))
	d.deletedAt = intOf(all.member([]byte(`"deleted"`)))
	times := cmp.Or(all.member([]byte(`"times"`)), &emptyObject).items
	d.state.forEachLeaf(func(leaf *jsonValue) {
		if len(times) > 0 {
			leaf.updatedAt = intOf(&times[0])
			times = times[1:]
		}
	})
	return d, nil
}

// intOf returns the integer in v, or 0 if v is nil or no integer.
func intOf(v *jsonValue) int64 {
	if v == nil {
		return 0
	}
	n, _ := strconv.ParseInt(string(v.text), 10, 64)
	return n
}

// encode returns the stored form, and the size of the state in it. capacity is the size of the
// buffer to begin with.
func (d *document) encode(capacity int) (data []byte, size int) {
	b := append(make([]byte, 0, capacity), storedBegin...)
	b = strconv.AppendInt(b, d.version, 10)
	if d.deletedAt != 0 {
		b = append(b, `,"deleted":`...)
		b = strconv.AppendInt(b, d.deletedAt, 10)
		return append(b, '}'), 0
	}
	b = append(b, `,"state":`...)
	stateStart := len(b)
	b = d.state.appendJSON(b)
	size = len(b) - stateStart
	b = append(b, `,"times":[`...)
	d.state.forEachLeaf(func(leaf *jsonValue) {
		b = append(strconv.AppendInt(b, leaf.updatedAt, 10),
			',')
	})
	return append(bytes.TrimSuffix(b, []byte(",")), "]}"...), size
}

// delta returns the parts of the desired state that differ from the reported one, and whether there
// are any.
func (d *document) delta() (jsonValue, bool) {
	return delta(cmp.Or(d.state.member(desiredName), &emptyObject),
		cmp.Or(d.state.member(reportedName), &emptyObject))
}

// beginResponse appends an object with a state, its metadata and a version to b. The object is left
// open.
func beginResponse(b []byte, state, metadata *jsonValue, version int64) []byte {
	b = state.appendJSON(append(b, `{"state":`...))
	b = metadata.appendMetadata(append(b, `,"metadata":`...))
	return strconv.AppendInt(append(b, `,"version":`...), version, 10)
}

// beginGetResponse returns the response to get, without its end: see requestPayload.finishResponse.
func (d *document) beginGetResponse() []byte {
	state := d.state
	if delta, differs := d.delta(); differs {
		delta.name = deltaName
		state.items = append(slices.Clip(state.items), delta)
	}
	return beginResponse(nil, &state, &d.state, d.version)
}

// requestPayload is the parsed JSON of a request to get, update or delete a shadow.
type requestPayload struct {
	// state has the desired and reported values to set. It is nil if the payload has no member
	// "state".
	state *jsonValue
	// version is the version that the shadow must have for the request to succeed, or nil if the
	// request names none.
	version *jsonValue
	// clientToken is a text of the client's choice that the responses repeat, so that the client
	// can match them to its request. It is nil if the request has none.
	clientToken *jsonValue
}

// parsePayload parses the payload of a request. With an error it still returns the clientToken, if
// it could read that.
func parsePayload(payload []byte) (r requestPayload, _ error) {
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
	if !all.beginsWith('{') {
		return r, invalid("Invalid JSON: expected an object")
	}
	token := all.member([]byte(`"clientToken"`))
	if token != nil && !token.beginsWith('n') {
		if !token.beginsWith('"') || len(token.text) > maxToken+2 {
			return r, invalid("Invalid clientToken: expected a string of at most %d bytes", maxToken)
		}
		r.clientToken = token
	}
	r.state = all.member(stateName)
	r.version = all.member([]byte(`"version"`))
	return r, nil
}

var errTooLarge = iot.TooLarge.Errorf("The payload exceeds the maximum size allowed: %d bytes of "+
	"state", maxState)

func invalid(format string, args ...any) error { return iot.InvalidRequest.Errorf(format, args...) }

// checkVersion returns an error if the request expects another version than the document has.
func (r *requestPayload) checkVersion(d *document) error {
	if r.version == nil || r.version.beginsWith('n') {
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

// checkState returns an error unless the state is valid for an update.
func (r *requestPayload) checkState() error {
	switch {
	case r.state == nil:
		return invalid("Missing required node: state")
	case !r.state.beginsWith('{') && !r.state.beginsWith('n'):
		return invalid("State node must be an object")
	}
	for i := range r.state.items {
		section := &r.state.items[i]
		switch levels, hasNull := section.depth(false); {
		case !bytes.Equal(section.name, desiredName) && !bytes.Equal(section.name, reportedName):
			return invalid("State contains an invalid node: %.64s", section.name)
		case !section.beginsWith('{') && !section.beginsWith('n'):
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
func (r *requestPayload) apply(old *document, now int64) (d document, _ error) {
	if err := r.checkState(); err != nil {
		return d, err
	}
	if err := r.checkVersion(old); err != nil {
		return d, err
	}
	r.state.forEachLeaf(func(leaf *jsonValue) { leaf.updatedAt = now })
	d = document{state: emptyObject, version: old.version + 1}
	if r.state.beginsWith('{') {
		d.state = merge(&old.state, r.state)
		d.removeEmptySections()
	}
	return d, nil
}

// removeEmptySections removes desired and reported if they have no members.
func (d *document) removeEmptySections() {
	d.state.items = slices.DeleteFunc(d.state.items,
		func(section jsonValue) bool { return len(section.items) == 0 })
}

// finishResponse appends the timestamp and the clientToken to an open object, and closes it.
func (r *requestPayload) finishResponse(b []byte, now int64) []byte {
	b = strconv.AppendInt(append(b, `,"timestamp":`...), now, 10)
	if r.clientToken != nil {
		b = append(append(b, `,"clientToken":`...), r.clientToken.text...)
	}
	return append(b, '}')
}
