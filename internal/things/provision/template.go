package provision

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
)

const (
	// maxTemplate is the size of the largest template, in bytes.
	maxTemplate = 10 << 10
	// maxText is the number of bytes that the functions of a template may produce together.
	maxText = 64 << 10
	// certificateIDParameter is the parameter with the id of the certificate that is being claimed.
	certificateIDParameter = "AWS::IoT::Certificate::Id"
	// policySyntax has the characters that could end a string in a policy, or widen a pattern.
	policySyntax = `"\$*?+#`
)

// The types of resources.
const (
	thingResourceType       = "AWS::IoT::Thing"
	certificateResourceType = "AWS::IoT::Certificate"
	policyResourceType      = "AWS::IoT::Policy"
)

// allowedProperties has the names of the properties that each type of resource may have.
var allowedProperties = map[string][]string{
	thingResourceType: {
		"ThingName", "AttributePayload", "ThingTypeName", "ThingGroups", "BillingGroup",
	},
	certificateResourceType: {
		"CertificateId", "CertificateSigningRequest", "CertificatePem",
		"CACertificatePem", "Status", "ThingPrincipalType",
	},
	policyResourceType: {"PolicyName", "PolicyDocument"},
}

// templateBody is the decoded text of a template. The names of its fields are those of AWS's
// format.
type templateBody struct {
	// Parameters declares the values that a device or a hook may supply, by name.
	Parameters map[string]declaration
	// Mappings has the lookup tables that the template reads with the function Fn::FindInMap, by
	// the table's name and two keys.
	Mappings map[string]map[string]map[string]any
	// DeviceConfiguration is evaluated, and sent to the device in the response.
	DeviceConfiguration map[string]any
	// Resources has the certificate, the thing and the policies, by names that the template
	// chooses.
	Resources map[string]struct {
		// Type is AWS::IoT::Thing, AWS::IoT::Certificate or AWS::IoT::Policy.
		Type string
		// Properties describe the resource. Their values may use functions.
		Properties map[string]any
		// OverrideSettings matter only for a thing or a certificate.
		OverrideSettings overrideSettings
	}
}

// declaration describes a parameter of a template.
type declaration struct {
	// Type is the declared type. Unio ignores it, and treats every value as text.
	Type string
	// Description is free text.
	Description string
	// Default applies if no value is supplied. If it is nil, a value is required.
	Default *string
}

// overrideSettings say what happens to the properties of a resource that exists already. Each is
// FAIL, REPLACE, MERGE, DO_NOTHING or empty.
type overrideSettings struct {
	// AttributePayload applies if the thing has other attributes. Empty means FAIL.
	AttributePayload string
	// ThingTypeName applies if the thing has another type. Empty means FAIL.
	ThingTypeName string
	// ThingGroups applies if the thing is in other groups. Empty means MERGE.
	ThingGroups string
	// Status applies if the certificate has another status, and is not pending. Empty means
	// REPLACE.
	Status string
}

// check returns an error for an unknown setting.
func (o overrideSettings) check() error {
	known := []string{"", overrideFail, overrideReplace, overrideMerge, overrideDoNothing}
	for _, setting := range []string{o.AttributePayload, o.ThingTypeName, o.ThingGroups, o.Status} {
		if !slices.Contains(known, setting) {
			return errors.New("expected the OverrideSettings FAIL, REPLACE, MERGE or DO_NOTHING")
		}
	}
	if o.Status == overrideMerge {
		return errors.New("expected FAIL, REPLACE or DO_NOTHING in the OverrideSettings for Status")
	}
	return nil
}

func parseBody(text string) (*templateBody, error) {
	if err := iot.CheckDepth([]byte(text)); err != nil {
		return nil, iot.InvalidRequest.Errorf("the template: %v", err)
	}
	return parseStoredBody(text)
}

// parseStoredBody is parseBody for a template that was accepted earlier, perhaps with more levels.
func parseStoredBody(text string) (*templateBody, error) {
	b := new(templateBody)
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

// check returns an error for an unknown type, property, function or setting.
func (b *templateBody) check() error {
	counts := make(map[string]int)
	for _, name := range slices.Sorted(maps.Keys(b.Resources)) {
		r := b.Resources[name]
		counts[r.Type]++
		if allowedProperties[r.Type] == nil {
			return fmt.Errorf("%s: expected the Type %s, %s or %s", name, thingResourceType,
				certificateResourceType,
				policyResourceType)
		}
		for property, value := range r.Properties {
			if !slices.Contains(allowedProperties[r.Type], property) {
				return fmt.Errorf("%s: expected the Properties %s, not %.60q", name,
					strings.Join(allowedProperties[r.Type], ", "), property)
			}
			if err := b.checkFunctions(value); err != nil {
				return fmt.Errorf("%s.%s: %w", name, property, err)
			}
		}
		status, _ := r.Properties["Status"].(string)
		if _, err := parseStatus(status); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		principalType, _ := r.Properties["ThingPrincipalType"].(string)
		if err := (registry.AttachmentType{Type: principalType}).Check(); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if err := r.OverrideSettings.check(); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	if counts[certificateResourceType] != 1 || counts[thingResourceType] > 1 {
		return errors.New("expected one certificate, and at most one thing")
	}
	return b.checkFunctions(b.DeviceConfiguration)
}

// checkPolicies calls check for the documents that do not depend on parameters. A request checks
// the others.
func (b *templateBody) checkPolicies(check func(*registry.NewPolicy) error) error {
	for _, name := range slices.Sorted(maps.Keys(b.Resources)) {
		e := &evaluator{templateBody: &templateBody{Mappings: b.Mappings}}
		document := e.eval(b.Resources[name].Properties["PolicyDocument"])
		p := e.buildPolicy(map[string]any{"PolicyDocument": document})
		if e.err != nil || p.Document == "" {
			continue
		}
		if err := check(&p); err != nil {
			return iot.InvalidRequest.Errorf("the template: %s: %v", name, err)
		}
	}
	return nil
}

var functions = []string{"Ref", "Fn::Join", "Fn::Select", "Fn::Split", "Fn::Sub", "Fn::FindInMap"}

// checkFunctions returns an error if a part of a template uses an unknown function. It declares
// the parameters that Ref names, because templates in AWS's guide leave some undeclared.
func (b *templateBody) checkFunctions(v any) error {
	var failure iot.FirstError
	switch v := v.(type) {
	case []any:
		for _, item := range v {
			failure.Add(b.checkFunctions(item))
		}
	case map[string]any:
		for key, item := range v {
			if strings.HasPrefix(key, "Fn::") && !slices.Contains(functions, key) {
				return fmt.Errorf("expected one of %s, not %.40q", strings.Join(functions, ", "),
					key)
			}
			if key == "Ref" {
				failure.Add(b.declare(item))
			}
			failure.Add(b.checkFunctions(item))
		}
	}
	return failure.Err()
}

// declare adds the argument of a Ref to Parameters, unless it is there already.
func (b *templateBody) declare(argument any) error {
	name, isText := argument.(string)
	if !isText {
		return errors.New("Ref: expected the name of a parameter") //nolint:staticcheck // a name
	}
	if _, declared := b.Parameters[name]; declared || name == certificateIDParameter {
		return nil
	}
	if b.Parameters == nil {
		b.Parameters = make(map[string]declaration)
	}
	b.Parameters[name] = declaration{}
	return nil
}

// evaluator computes the values in a provisioning template, which may refer to parameters and call
// functions such as Fn::Join. After an error its results mean nothing.
type evaluator struct {
	*templateBody
	// values has the values of the parameters, by name.
	values map[string]string
	// untrusted has the values that the device has sent, while a policy document is evaluated. It
	// is nil otherwise.
	untrusted map[string]string
	// producedBytes is the size of all text produced so far. It is limited to maxText.
	producedBytes int
	// err is the first error, or nil.
	err error
}

// fail records an error, unless there is one already.
func (e *evaluator) fail(format string, args ...any) {
	if e.err == nil {
		e.err = iot.Kind("InvalidParameters").Errorf(format, args...)
	}
}

// eval returns a part of a template with all its functions applied.
func (e *evaluator) eval(v any) any {
	switch v := v.(type) {
	case []any:
		return iot.Map(v, e.eval)
	case map[string]any:
		out := make(map[string]any, len(v))
		for key, item := range v {
			out[key] = e.eval(item)
			if len(v) == 1 && slices.Contains(functions, key) {
				return e.callFunction(key, out[key])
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
		// Encoding cannot fail, because the value was decoded from JSON.
		text, _ := json.Marshal(v)
		s = string(text)
	default:
		e.fail("the template has a list or an object where text is expected")
	}
	e.producedBytes += len(s) + 1
	if e.producedBytes > maxText {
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

// parameter returns the value of a parameter, or its default.
func (e *evaluator) parameter(name string) string {
	p, declared := e.Parameters[name]
	if value, ok := e.values[name]; ok && (declared || name == certificateIDParameter) {
		if e.untrusted[name] == value && strings.ContainsAny(value, policySyntax) {
			e.fail("the parameter %.60q goes into a policy: expected none of %s", name, policySyntax)
		}
		return e.text(value)
	} else if p.Default != nil {
		return e.text(*p.Default)
	}
	e.fail("expected the parameter %.60q", name)
	return ""
}

// callFunction applies one of the template's functions to its evaluated argument.
func (e *evaluator) callFunction(function string, argument any) any {
	args, isList := argument.([]any)
	if !isList {
		args = []any{argument}
	}
	// Missing arguments count as nil.
	args = append(args, nil, nil, nil)
	first := e.text(args[0])
	switch function {
	case "Ref":
		return e.parameter(first)
	case "Fn::Join":
		return strings.Join(iot.Map(e.list(args[1]), func(v any) string {
			// This call counts the separator toward maxText.
			e.text(first)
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
		variables, _ := args[1].(map[string]any)
		return e.substitute(first, variables)
	default:
		if v := e.Mappings[first][e.text(args[1])][e.text(args[2])]; v != nil {
			return v
		}
		e.fail("Fn::FindInMap: %.40s has no entry for %.60q", first, args[1])
	}
	return nil
}

// substitute implements Fn::Sub. A name is looked up in variables, and then among the parameters.
func (e *evaluator) substitute(text string, variables map[string]any) string {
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
		} else if v, ok := variables[name]; ok {
			out.WriteString(e.text(v))
		} else {
			out.WriteString(e.parameter(name))
		}
		text = after
	}
}
