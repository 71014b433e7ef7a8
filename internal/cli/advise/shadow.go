package advise

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"time"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/mqtt"
)

const (
	maxState   = 8 << 10 // bytes
	maxShadows = 32
)

var shadowRequest = lazyregexp.New(
	`^(\$aws/things/[^/]{1,128}/shadow(?:/name/[^/]{1,64})?)/(get|update|delete)$`)

// shadow is a shadow. Its maps are replaced, never changed.
type shadow struct {
	state   fields // desired and reported
	version int
}

func reportsState(t *trial) (outcome, error) {
	if err := t.connect(); err != nil {
		return outcome{}, err
	}
	prefix, err := t.thingTopic()
	if err != nil {
		return outcome{}, err
	}
	if prefix += "/shadow"; t.shadow != "" {
		prefix += "/name/" + t.shadow
	}
	desired := merge(nil, object(t.desired))
	// The versions of a later run are higher, because devices ignore those that they have seen.
	s := &shadow{state: fields{"desired": desired}, version: int(time.Now().Unix() % 1e9)}
	t.shadows[prefix] = s
	what := fmt.Sprintf("the reported state %.200q on %q", t.desired, prefix+"/update")
	err = t.await(what, func(p mqtt.Packet) bool {
		// The device learns of the desired state as if it were set just after it subscribed.
		for name, event := range s.events(nil, fields{"desired": desired}) {
			if subscribesTo(p, prefix+name) {
				t.reply(prefix+name, event, "DeviceAdvisorShadowTestCaseSetup")
			}
		}
		reported, _ := s.state["reported"].(fields)
		return len(difference(desired, reported)) == 0
	})
	return pass("the device reported the desired state"), err
}

// serveShadows answers a message if it is a request for a shadow.
func (t *trial) serveShadows(name string, payload []byte) {
	match := shadowRequest.FindStringSubmatch(name)
	if match == nil {
		return
	}
	prefix, verb, request := match[1], match[2], object(string(payload))
	token, _ := request["clientToken"].(string)
	s := t.shadows[prefix]
	code, problem := 0, ""
	switch {
	case verb == "update":
		code, problem = t.updateShadow(prefix, request, token)
	case s == nil || s.state == nil:
		code, problem = 404, "No shadow exists"
	case verb == "get":
		document := s.document()
		if delta := s.delta(); len(delta) > 0 {
			document["state"] = merge(s.state, fields{"delta": delta})
		}
		t.reply(name+"/accepted", document, token)
	default:
		s.state = nil
		t.reply(name+"/accepted", fields{"version": s.version}, token)
	}
	if code != 0 {
		t.note = fmt.Sprintf("; %.200q was rejected: %s", name, problem)
		t.reply(name+"/rejected", fields{"code": code, "message": problem}, token)
	}
}

// updateShadow applies an update, or returns why it is rejected.
func (t *trial) updateShadow(prefix string, request fields, token string) (int, string) {
	patch, ok := request["state"].(fields)
	if !ok {
		return 400, "Expected a JSON object with the object state"
	}
	for key, value := range patch {
		if _, ok := value.(fields); key != "desired" && key != "reported" || !ok && value != nil {
			return 400, "Expected only the objects desired and reported in state"
		}
	}
	if depth(patch) > 1+8 {
		return 400, "JSON contains too many levels of nesting"
	}
	s := t.shadows[prefix]
	if s == nil {
		if len(t.shadows) >= maxShadows {
			return 429, "Too many shadows"
		}
		s = &shadow{}
		t.shadows[prefix] = s
	}
	if version, ok := request["version"].(float64); ok && version != float64(s.version) {
		return 409, "Version conflict"
	}
	state := merge(s.state, patch)
	if text, _ := json.Marshal(state); len(text) > maxState {
		return 413, "The state exceeds 8 KB"
	}
	var previous fields
	if s.state != nil {
		previous = s.document()
	}
	s.state = state
	s.version++
	events := s.events(previous, patch)
	for _, name := range []string{"/update/accepted", "/update/documents", "/update/delta"} {
		if event, ok := events[name]; ok {
			t.reply(prefix+name, event, token)
		}
	}
	return 0, ""
}

// reply publishes an answer or an event, if the device has subscribed to it.
func (t *trial) reply(name string, message fields, token string) {
	if covers(t.subscriptions, name, 0) {
		t.publish(name, 0, stamped(message, token))
	}
}

// stamped adds the fields that all answers have.
func stamped(message fields, token string) fields {
	message["timestamp"] = time.Now().Unix()
	if token != "" {
		message["clientToken"] = token
	}
	return message
}

// events returns the messages about an update, by the ends of their topics.
func (s *shadow) events(previous, patch fields) map[string]fields {
	events := map[string]fields{
		"/update/accepted":  (&shadow{patch, s.version}).document(),
		"/update/documents": {"previous": previous, "current": s.document()},
	}
	if delta := s.delta(); len(delta) > 0 {
		events["/update/delta"] = (&shadow{delta, s.version}).document()
	}
	return events
}

func (s *shadow) document() fields {
	return fields{"state": s.state, "metadata": metadata(s.state), "version": s.version}
}

func (s *shadow) delta() fields {
	desired, _ := s.state["desired"].(fields)
	reported, _ := s.state["reported"].(fields)
	return difference(desired, reported)
}

// metadata gives each leaf the present time.
func metadata(value any) fields {
	o, ok := value.(fields)
	if !ok {
		return fields{"timestamp": time.Now().Unix()}
	}
	all := fields{}
	for key, value := range o {
		all[key] = metadata(value)
	}
	return all
}

// depth returns how many levels of objects a value has.
func depth(value any) (levels int) {
	o, _ := value.(fields)
	for _, value := range o {
		levels = max(levels, 1+depth(value))
	}
	return levels
}

// merge returns old with the changes of patch: objects merge, and null removes.
func merge(old, patch fields) fields {
	merged := fields{}
	maps.Copy(merged, old)
	for key, value := range patch {
		switch value := value.(type) {
		case nil:
			delete(merged, key)
		case fields:
			inner, _ := old[key].(fields)
			merged[key] = merge(inner, value)
		default:
			merged[key] = value
		}
	}
	return merged
}

// difference returns the leaves of desired that reported lacks, or has with another value.
func difference(desired, reported fields) fields {
	delta := fields{}
	for key, value := range desired {
		want, isObject := value.(fields)
		if have, ok := reported[key].(fields); ok && isObject {
			if inner := difference(want, have); len(inner) > 0 {
				delta[key] = inner
			}
		} else if !reflect.DeepEqual(value, reported[key]) {
			delta[key] = value
		}
	}
	return delta
}
