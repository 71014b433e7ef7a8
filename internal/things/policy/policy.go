// Package policy reads and evaluates the policies of AWS IoT. It does no I/O.
//
// [Bind] applies the variables and conditions once, for one client. What remains for each message
// is to match patterns.
package policy

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
)

// MaxSize is the size of the largest document, without white space. AWS has 2,048.
const MaxSize = 6144

// Policy is the parsed JSON document of a policy. It does not change.
type Policy struct {
	// statements are in the order of the document.
	statements []*statement
}

// statement is one parsed statement of a policy. It allows or denies some actions, such as
// iot:Publish, on some resources, such as topics.
type statement struct {
	// label names the statement in explanations, such as "statement 2 of the policy P".
	label string
	// deny is true for the Effect Deny, and false for Allow.
	deny bool
	// actions has the patterns of the statement's Action, in lower case.
	actions []iot.Glob
	// mqttActions is the set of the MQTT actions that the statement covers. It has the bit 1<<a set
	// for each such Action a.
	mqttActions uint8
	// resources has the patterns of the statement's Resource, without the beginning of their ARNs.
	resources []template
	// conditions must all hold for the statement to apply.
	conditions []condition
}

// Parse reads a document. Its errors are of the kind iot.MalformedPolicy.
func Parse(name, document string) (*Policy, error) {
	p, err := parse(name, []byte(strings.TrimPrefix(document, "\ufeff")))
	if err != nil {
		return nil, iot.MalformedPolicy.Errorf("the policy %s: %v", name, err)
	}
	return p, nil
}

func parse(name string, document []byte) (*Policy, error) {
	if err := iot.CheckDepth(document); err != nil {
		return nil, err
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, document); err != nil {
		return nil, fmt.Errorf("expected JSON: %w", err)
	}
	if compact.Len() > MaxSize || len(document) > 8*MaxSize {
		return nil, fmt.Errorf("expected at most %d bytes without white space", MaxSize)
	}
	top, err := parseObject(compact.Bytes(), "Version", "Id", "Statement")
	if err != nil {
		return nil, err
	}
	if v := top["Version"]; v != nil && string(v) != `"2012-10-17"` {
		return nil, fmt.Errorf(`expected the Version "2012-10-17", not %.40s`, v)
	}
	p := new(Policy)
	for i, text := range asList(top["Statement"]) {
		s, sid, err := parseStatement(text)
		if err != nil {
			return nil, fmt.Errorf("statement %d: %w", i+1, err)
		}
		s.label = fmt.Sprintf("statement %s of the policy %s", cmp.Or(sid, strconv.Itoa(i+1)), name)
		p.statements = append(p.statements, s)
	}
	if len(p.statements) == 0 {
		return nil, errors.New("expected a Statement")
	}
	return p, nil
}

// parseObject returns the members of a JSON object, and refuses a name that occurs twice. If known
// is given, it also refuses all other names.
func parseObject(text []byte, known ...string) (map[string]json.RawMessage, error) {
	all := make(map[string]json.RawMessage)
	d := json.NewDecoder(bytes.NewReader(text))
	if first, _ := d.Token(); first != json.Delim('{') {
		return nil, fmt.Errorf("expected an object, not %.40s", text)
	}
	for d.More() {
		// Token cannot fail, because the text is valid JSON.
		token, _ := d.Token()
		name, _ := token.(string)
		var value json.RawMessage
		switch err := d.Decode(&value); {
		case err != nil:
			return nil, err
		case known != nil && !slices.Contains(known, name):
			return nil, fmt.Errorf("expected one of %s, not %.60q", strings.Join(known, ", "), name)
		case all[name] != nil:
			return nil, fmt.Errorf("expected %.60q only once", name)
		}
		all[name] = value
	}
	return all, nil
}

// asList returns the items of an array. Any other value counts as an array with that one item.
func asList(text json.RawMessage) (all []json.RawMessage) {
	if text != nil && json.Unmarshal(text, &all) != nil {
		return []json.RawMessage{text}
	}
	return all
}

// parseStrings returns the strings or Booleans in a value, as asList finds them. There must be at
// least one.
func parseStrings(field string, text json.RawMessage) (all []string, _ error) {
	for _, item := range asList(text) {
		s := string(item)
		if s != "true" && s != "false" && (item[0] != '"' || json.Unmarshal(item, &s) != nil) {
			return nil, fmt.Errorf("%s: expected a string, not %.40s", field, item)
		}
		all = append(all, s)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("expected a value for %s", field)
	}
	return all, nil
}

func parseStatement(text []byte) (_ *statement, sid string, _ error) {
	m, err := parseObject(text, "Sid", "Effect", "Action", "Resource", "Condition")
	if err != nil {
		return nil, "", err
	}
	s := &statement{deny: string(m["Effect"]) == `"Deny"`}
	if !s.deny && string(m["Effect"]) != `"Allow"` {
		return nil, "", errors.New(`expected the Effect "Allow" or "Deny"`)
	}
	if err := s.parseActions(m["Action"]); err != nil {
		return nil, "", err
	}
	if err := s.parseResources(m["Resource"]); err != nil {
		return nil, "", err
	}
	if m["Condition"] != nil {
		s.conditions, err = parseConditions(m["Condition"])
	}
	return s, strings.TrimPrefix(string(m["Sid"]), `""`), err
}

func (s *statement) parseActions(text json.RawMessage) error {
	all, err := parseStrings("Action", text)
	for _, action := range all {
		if action != "*" && !strings.Contains(action, ":") {
			return fmt.Errorf("expected an Action such as iot:Publish, not %.60q", action)
		}
		s.actions = append(s.actions, iot.NewGlob(strings.ToLower(action)))
	}
	for a, name := range actionNames {
		if s.coversAction(strings.ToLower(name)) {
			s.mqttActions |= 1 << a
		}
	}
	return err
}

// coversAction reports whether one of the statement's patterns matches an action in lower case.
func (s *statement) coversAction(action string) bool {
	return slices.ContainsFunc(s.actions, func(g iot.Glob) bool { return iot.Matches(g, action) })
}

func (s *statement) parseResources(text json.RawMessage) error {
	all, err := parseStrings("Resource", text)
	for _, arn := range all {
		resource := iot.Resource(arn)
		if arn == "*" || arn == "arn:aws:iot:*" || arn == "arn:aws:iot:*:*" {
			resource = "*"
		} else if resource == arn {
			return fmt.Errorf("expected the Resource * or arn:aws:iot:REGION:ACCOUNT:..., not %.80q",
				arn)
		}
		t, err := parseTemplate(resource, true)
		if err != nil {
			return err
		}
		s.resources = append(s.resources, t)
	}
	return err
}

func sortedKeys(m map[string]json.RawMessage) []string { return slices.Sorted(maps.Keys(m)) }
