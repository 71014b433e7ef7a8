package policy

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
)

// A condition is one test in the Condition of a policy's statement. It compares a variable, such as
// the client's address, with values that the policy lists.
type condition struct {
	// variable supplies the client's values that the condition tests.
	variable variable
	// negated is true for an operator with Not in its name.
	negated bool
	// forAll is true if all values of the variable must pass, so that the condition also holds if
	// there is none. Otherwise one value must pass.
	forAll bool
	// ifExists is true if the condition holds whenever the variable has no value.
	ifExists bool
	// ignoreCase is true if values are compared without regard to case.
	ignoreCase bool
	// patterns are the policy's values for an operator on strings or Booleans.
	patterns []template
	// networks are the policy's values for IpAddress and NotIpAddress.
	networks []netip.Prefix
}

var operators = []string{
	"Bool", "StringEquals", "StringNotEquals", "StringLike", "StringNotLike", "IpAddress",
	"NotIpAddress", "StringEqualsIgnoreCase", "StringNotEqualsIgnoreCase", "ArnEquals",
	"ArnNotEquals", "ArnLike", "ArnNotLike", "Null",
}

func parseConditions(text []byte) (all []condition, _ error) {
	byOperator, err := parseObject(text)
	if err != nil {
		return nil, fmt.Errorf("Condition: %w", err) //nolint:staticcheck // the name of the member
	}
	for _, operator := range sortedKeys(byOperator) {
		byKey, err := parseObject(byOperator[operator])
		if err != nil || len(byKey) == 0 {
			return nil, fmt.Errorf("%.60s: expected an object with variables, each once", operator)
		}
		for _, key := range sortedKeys(byKey) {
			c, err := parseCondition(operator, key, byKey[key])
			if err != nil {
				return nil, err
			}
			all = append(all, c)
		}
	}
	return all, nil
}

func parseCondition(operator, key string, text []byte) (c condition, err error) {
	operator, c.forAll = strings.CutPrefix(operator, "ForAllValues:")
	operator, forAny := strings.CutPrefix(operator, "ForAnyValue:")
	operator, c.ifExists = strings.CutSuffix(operator, "IfExists")
	if !slices.Contains(operators, operator) || c.forAll && forAny {
		return c, fmt.Errorf("expected a condition of %s, not %.60q", strings.Join(operators, ", "),
			operator)
	}
	c.negated = strings.Contains(operator, "Not")
	c.forAll = c.forAll || c.negated && !forAny
	c.ignoreCase = strings.HasSuffix(operator, "IgnoreCase")
	// iot:Topic is only the key of a condition, so no pattern can have it.
	if strings.EqualFold(key, "iot:Topic") {
		c.variable = singleValued(func(f *Facts) string { return f.Topic })
	} else {
		c.variable, err = parseVariable(key)
	}
	if err != nil {
		return c, err
	}
	if strings.HasPrefix(operator, "Arn") && !c.variable.isResource {
		return c, fmt.Errorf("%s: expected iot:LastWillTopic, not %.80q", operator, key)
	}
	// An empty list with ForAllValues: requires that the variable has no value.
	isEmpty := string(text) == "[]"
	if operator == "Null" {
		c.variable = isMissing(c.variable)
	}
	if isEmpty {
		return c, nil
	}
	values, err := parseStrings(key, text)
	for _, value := range values {
		if err := c.addValue(operator, value); err != nil {
			return c, err
		}
	}
	return c, err
}

// isMissing returns a Boolean variable that is true if v has no value.
func isMissing(v variable) variable {
	return singleValued(func(f *Facts) string {
		return strconv.FormatBool(len(v.valuesFor(f)) == 0)
	})
}

// addValue parses one of the policy's values for the operator.
func (c *condition) addValue(operator, value string) error {
	if strings.HasSuffix(operator, "IpAddress") {
		network, err := netip.ParsePrefix(value)
		if ip, other := netip.ParseAddr(value); other == nil {
			network, err = ip.Prefix(ip.BitLen())
		}
		c.networks = append(c.networks, network)
		if err != nil {
			return fmt.Errorf("%s: expected an address or a network, not %.60q", operator, value)
		}
		return nil
	}
	if operator == "Bool" || operator == "Null" {
		value = strings.ToLower(value)
		if value != "true" && value != "false" {
			return fmt.Errorf("expected true or false with %s, not %.60q", operator, value)
		}
	}
	if c.variable.isResource {
		value = iot.Resource(value)
	}
	// As in IAM, ArnEquals has wildcards too.
	wildcards := strings.HasSuffix(operator, "Like") || strings.HasPrefix(operator, "Arn")
	t, err := parseTemplate(value, wildcards)
	c.patterns = append(c.patterns, t)
	return err
}

// holds reports whether the condition is true for a client. For strict, see template.expand.
func (c *condition) holds(f *Facts, strict bool) bool {
	values := c.variable.valuesFor(f)
	if c.ifExists && len(values) == 0 {
		return true
	}
	for _, value := range values {
		if passes := c.matches(f, value, strict && !c.negated) != c.negated; passes != c.forAll {
			return passes
		}
	}
	return c.forAll
}

// matches reports whether a value is in one of the networks, or matches one of the patterns.
func (c *condition) matches(f *Facts, value string, strict bool) bool {
	// Text that is no address gives the zero address, which is in no network.
	ip, _ := netip.ParseAddr(value)
	return slices.ContainsFunc(c.networks, func(n netip.Prefix) bool { return n.Contains(ip) }) ||
		slices.ContainsFunc(c.patterns, func(t template) bool {
			g, ok := t.expand(f, strict)
			if c.ignoreCase {
				// These operators have no wildcards.
				return ok && strings.EqualFold(string(g), value)
			}
			return ok && iot.Matches(g, value)
		})
}
