package provision

import (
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

const (
	maxTemplate = 10 << 10
	maxText     = 64 << 10 // that the functions of a template make, together
	// certificateID is the parameter with the id of the certificate that is being claimed.
	certificateID = "AWS::IoT::Certificate::Id"
	// policySyntax has what could end a string of a policy, or widen it.
	policySyntax = `"\$*?+#`
)

// The types of resources.
const (
	aThing       = "AWS::IoT::Thing"
	aCertificate = "AWS::IoT::Certificate"
	aPolicy      = "AWS::IoT::Policy"
)

// properties has those that each type of resource may have.
var properties = map[string][]string{
	aThing: {"ThingName", "AttributePayload", "ThingTypeName", "ThingGroups"},
	aCertificate: {
		"CertificateId", "CertificateSigningRequest", "CertificatePem",
		"CACertificatePem", "Status",
	},
	aPolicy: {"PolicyName", "PolicyDocument"},
}

// body is the text of a template.
type body struct {
	Parameters map[string]struct {
		Type, Description string
		Default           *string
	}
	Mappings            map[string]map[string]map[string]any
	DeviceConfiguration map[string]any
	Resources           map[string]struct {
		Type             string
		Properties       map[string]any
		OverrideSettings overrides
	}
}

// overrides say what becomes of the properties of a thing that exists.
type overrides struct{ AttributePayload, ThingTypeName, ThingGroups string }

func parseBody(text string) (*body, error) {
	if err := iot.CheckDepth([]byte(text)); err != nil {
		return nil, iot.InvalidRequest.Errorf("the template: %v", err)
	}
	return parseStoredBody(text)
}

// parseStoredBody is parseBody for a template that was accepted earlier, perhaps with more levels.
func parseStoredBody(text string) (*body, error) {
	b := new(body)
	if len(text) > maxTemplate {
		return nil, iot.InvalidRequest.Errorf("expected a template of at most 10 KiB")
	}
	if err := iot.DecodeStored([]byte(strings.TrimPrefix(text, "\ufeff")), b); err != nil {
		return nil, iot.InvalidRequest.Errorf("the template: %v", err)
	}
	if err := b.check(); err != nil {
		return nil, iot.InvalidRequest.Errorf("the template: %v", err)
	}
	return b, nil
}

func (b *body) check() error {
	counts := make(map[string]int)
	for _, name := range slices.Sorted(maps.Keys(b.Resources)) {
		r := b.Resources[name]
		if counts[r.Type]++; properties[r.Type] == nil {
			return fmt.Errorf("%s: expected the Type %s, %s or %s", name, aThing, aCertificate,
				aPolicy)
		}
		for property, value := range r.Properties {
			if !slices.Contains(properties[r.Type], property) {
				return fmt.Errorf("%s: expected the Properties %s, not %.60q", name,
					strings.Join(properties[r.Type], ", "), property)
			}
			if err := b.checkFunctions(value); err != nil {
				return fmt.Errorf("%s.%s: %w", name, property, err)
			}
		}
		status, _ := r.Properties["Status"].(string)
		if _, err := parseStatus(status); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		o := r.OverrideSettings
		for _, how := range []string{o.AttributePayload, o.ThingTypeName, o.ThingGroups} {
			if !slices.Contains([]string{"", fail, replace, merge, keep}, how) {
				return fmt.Errorf("%s: expected the OverrideSettings FAIL, REPLACE, MERGE or DO_NOTHING", name)
			}
		}
	}
	if counts[aCertificate] != 1 || counts[aThing] > 1 {
		return errors.New("expected one certificate, and at most one thing")
	}
	return b.checkFunctions(b.DeviceConfiguration)
}

// checkPolicies checks the documents that do not depend on parameters. A request checks the others.
func (b *body) checkPolicies() error {
	for _, name := range slices.Sorted(maps.Keys(b.Resources)) {
		e := &evaluator{body: &body{Mappings: b.Mappings}}
		document := e.value(b.Resources[name].Properties["PolicyDocument"])
		p := e.policy(map[string]any{"PolicyDocument": document})
		if e.err != nil || p.Document == "" {
			continue
		}
		if err := p.Check(); err != nil {
			return iot.InvalidRequest.Errorf("the template: %s: %v", name, err)
		}
	}
	return nil
}

var functions = []string{"Ref", "Fn::Join", "Fn::Select", "Fn::Split", "Fn::Sub", "Fn::FindInMap"}

func (b *body) checkFunctions(v any) (err error) {
	switch v := v.(type) {
	case []any:
		for _, item := range v {
			err = cmp.Or(err, b.checkFunctions(item))
		}
	case map[string]any:
		for key, item := range v {
			_, declared := b.Parameters[fmt.Sprint(item)]
			if strings.HasPrefix(key, "Fn::") && !slices.Contains(functions, key) {
				return fmt.Errorf("expected one of %s, not %.40q", strings.Join(functions, ", "),
					key)
			} else if key == "Ref" && !declared && item != certificateID {
				return fmt.Errorf("expected %.60q among the Parameters", item)
			}
			err = cmp.Or(err, b.checkFunctions(item))
		}
	}
	return err
}

// evaluator applies the functions of a template. After an error its results mean nothing.
type evaluator struct {
	*body
	values  map[string]string
	suspect map[string]string // the values of a device, while a policy is filled in
	size    int
	err     error
}

func (e *evaluator) fail(format string, args ...any) {
	e.err = cmp.Or(e.err, iot.Kind("InvalidParameters").Errorf(format, args...))
}

// value returns the result for a part of a template.
func (e *evaluator) value(v any) any {
	switch v := v.(type) {
	case []any:
		return iot.Map(v, e.value)
	case map[string]any:
		out := make(map[string]any, len(v))
		for key, item := range v {
			if out[key] = e.value(item); len(v) == 1 && slices.Contains(functions, key) {
				return e.call(key, out[key])
			}
		}
		return out
	}
	return v
}

// text returns a string, a number or a Boolean as text, and "" for nil.
func (e *evaluator) text(v any) (s string) {
	switch v := v.(type) {
	case nil:
	case string:
		s = v
	case float64, bool:
		text, _ := json.Marshal(v) // it has come from JSON
		s = string(text)
	default:
		e.fail("the template has a list or an object where text is expected")
	}
	if e.size += len(s) + 1; e.size > maxText {
		e.fail("the template makes more than 64 KiB of text")
		return ""
	}
	return s
}

// list returns the items of a list. Text stands for a list with commas.
func (e *evaluator) list(v any) []any {
	if all, ok := v.([]any); ok || v == nil {
		return all
	}
	return e.split(e.text(v), ",")
}

func (e *evaluator) split(text, separator string) []any {
	return iot.Map(strings.Split(text, separator), func(s string) any { return e.text(s) })
}

func (e *evaluator) parameter(name string) string {
	p, declared := e.Parameters[name]
	if value, ok := e.values[name]; ok && (declared || name == certificateID) {
		if e.suspect[name] == value && strings.ContainsAny(value, policySyntax) {
			e.fail("the parameter %.60q goes into a policy: expected none of %s", name, policySyntax)
		}
		return e.text(value)
	} else if p.Default != nil {
		return e.text(*p.Default)
	}
	e.fail("expected the parameter %.60q", name)
	return ""
}

func (e *evaluator) call(function string, argument any) any {
	args, isList := argument.([]any)
	if !isList {
		args = []any{argument}
	}
	args = append(args, nil, nil, nil)
	switch first := e.text(args[0]); function {
	case "Ref":
		return e.parameter(first)
	case "Fn::Join":
		return strings.Join(iot.Map(e.list(args[1]), func(v any) string {
			e.text(first) // each separator counts
			return e.text(v)
		}), e.text(first))
	case "Fn::Split":
		return e.split(e.text(args[1]), first)
	case "Fn::Select":
		all := e.list(args[1])
		if i, err := strconv.Atoi(first); err == nil && i >= 0 && i < len(all) {
			return all[i]
		}
		e.fail("Fn::Select: the list has no item %.20q", first)
	case "Fn::Sub":
		own, _ := args[1].(map[string]any)
		return e.substitute(first, own)
	default:
		if v := e.Mappings[first][e.text(args[1])][e.text(args[2])]; v != nil {
			return v
		}
		e.fail("Fn::FindInMap: %.40s has no entry for %.60q", first, args[1])
	}
	return nil
}

func (e *evaluator) substitute(text string, own map[string]any) string {
	var out strings.Builder
	for {
		before, rest, found := strings.Cut(text, "${")
		name, after, closed := strings.Cut(rest, "}")
		if !found || !closed {
			return out.String() + text
		}
		out.WriteString(before)
		if literal, ok := strings.CutPrefix(name, "!"); ok {
			out.WriteString("${" + literal + "}")
		} else if v, ok := own[name]; ok {
			out.WriteString(e.text(v))
		} else {
			out.WriteString(e.parameter(name))
		}
		text = after
	}
}
