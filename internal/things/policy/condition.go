package policy

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
)

// A condition compares the values of a variable with those of the policy, as IAM does.
type condition struct {
	key      variable
	negated  bool
	forAll   bool // of the variable's values; so it holds if there are none
	patterns []template
	networks []netip.Prefix
}

var operators = []string{
	"Bool", "StringEquals", "StringNotEquals", "StringLike", "StringNotLike", "IpAddress",
	"NotIpAddress",
}

func parseConditions(text []byte) (all []condition, _ error) {
	byOperator, err := members(text)
	if err != nil {
		return nil, fmt.Errorf("Condition: %w", err) //nolint:staticcheck // the name of the member
	}
	for _, operator := range sorted(byOperator) {
		byKey, err := members(byOperator[operator])
		if err != nil || len(byKey) == 0 {
			return nil, fmt.Errorf("%.60s: expected an object with variables, each once", operator)
		}
		for _, key := range sorted(byKey) {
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
	if !slices.Contains(operators, operator) || c.forAll && forAny {
		return c, fmt.Errorf("expected a condition of %s, not %.60q", strings.Join(operators, ", "),
			operator)
	}
	c.negated = strings.Contains(operator, "Not")
	c.forAll = c.forAll || c.negated && !forAny
	if c.key, err = parseVariable(key); err != nil {
		return c, err
	}
	values, err := texts(key, text)
	for _, value := range values {
		if err := c.add(operator, value); err != nil {
			return c, err
		}
	}
	return c, err
}

func (c *condition) add(operator, value string) error {
	if strings.HasSuffix(operator, "IpAddress") {
		network, err := netip.ParsePrefix(value)
		if ip, other := netip.ParseAddr(value); other == nil {
			network, err = ip.Prefix(ip.BitLen())
		}
		if c.networks = append(c.networks, network); err != nil {
			return fmt.Errorf("%s: expected an address or a network, not %.60q", operator, value)
		}
		return nil
	}
	if operator == "Bool" {
		if value = strings.ToLower(value); value != "true" && value != "false" {
			return fmt.Errorf("expected true or false with Bool, not %.60q", value)
		}
	}
	t, err := parseTemplate(value, strings.HasSuffix(operator, "Like"))
	c.patterns = append(c.patterns, t)
	return err
}

func (c *condition) holds(f *Facts, strict bool) bool {
	for _, value := range c.key.of(f) {
		if fits := c.matches(f, value, strict && !c.negated) != c.negated; fits != c.forAll {
			return fits
		}
	}
	return c.forAll
}

func (c *condition) matches(f *Facts, value string, strict bool) bool {
	ip, _ := netip.ParseAddr(value) // other text is in no network
	return slices.ContainsFunc(c.networks, func(n netip.Prefix) bool { return n.Contains(ip) }) ||
		slices.ContainsFunc(c.patterns, func(t template) bool {
			g, ok := t.expand(f, strict)
			return ok && iot.Matches(g, value)
		})
}
