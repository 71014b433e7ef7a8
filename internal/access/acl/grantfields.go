package acl

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"
)

// ReadRule reads a rule in the form of EMQX, and returns a GrantRule for each of its topics. fields
// are the members of a decoded JSON object, or the columns of a row. A nil value is the same as a
// missing field. As in EMQX, a field without a meaning is ignored. A condition that cannot be
// checked is an error, because to ignore it or its rule could widen a right.
func ReadRule(from string, fields map[string]any) ([]GrantRule, error) {
	r := GrantRule{From: from}
	var topic, topics any
	seen := make(map[string]bool)
	for name, value := range fields {
		if value == nil {
			continue
		}
		var err error
		isKnown := true
		name = strings.ToLower(name)
		switch name {
		case "permission":
			r.Permission, err = fieldText(value)
		case "action":
			r.Action, err = readAction(value)
		case "topic":
			topic = value
		case "topics":
			topics = value
		case "qos":
			r.QoS, err = readQoS(value)
		case "retain":
			r.Retain, err = readRetain(value)
		case "username_re":
			r.UserPattern, err = fieldText(value)
		case "clientid_re":
			r.ClientPattern, err = fieldText(value)
		case "ipaddr":
			r.Network, err = fieldText(value)
		case "zone", "zone_re", "listener", "listener_re":
			err = errors.New("expected no such condition: EMQX's zones and listeners do not exist")
		default:
			isKnown = false
		}
		if isKnown && seen[name] {
			err = errors.New("expected it only once")
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		seen[name] = true
	}
	if err := r.checkWords(); err != nil {
		return nil, err
	}
	if topic != nil {
		topics = []any{topic}
	}
	return r.forTopics(topics)
}

// forTopics returns a copy of r for each element of a list of topics.
func (r GrantRule) forTopics(topics any) (rules []GrantRule, err error) {
	list, isList := topics.([]any)
	if !isList {
		return nil, errors.New("expected a topic, or a list in topics")
	}
	if r.QoS != nil && len(r.QoS) == 0 {
		return nil, nil // no request has one of these levels
	}
	for _, topic := range list {
		if r.Topic, err = fieldText(topic); err != nil {
			return nil, fmt.Errorf("topic: %w", err)
		}
		rules = append(rules, r)
	}
	return rules, nil
}

func fieldText(value any) (string, error) {
	text, _ := value.(string)
	if text == "" {
		return "", errors.New("expected a text that is not empty")
	}
	return text, nil
}

func readAction(value any) (string, error) {
	switch value {
	case "pub":
		return "publish", nil
	case "sub":
		return "subscribe", nil
	}
	return fieldText(value)
}

// readQoS reads one level, a list of levels, or a text with commas between them.
func readQoS(value any) ([]int, error) {
	var list []any
	switch value := value.(type) {
	case []any:
		list = value
	case string:
		for level := range strings.SplitSeq(value, ",") {
			list = append(list, strings.TrimSpace(level))
		}
	default:
		list = []any{value}
	}
	levels := make([]int, len(list))
	for i, level := range list {
		n, err := strconv.Atoi(fmt.Sprint(level))
		if err != nil || n < 0 || n > 2 {
			return nil, fmt.Errorf("expected some of 0, 1 and 2, not %.50q", fmt.Sprint(value))
		}
		levels[i] = n
	}
	return levels, nil
}

// readRetain returns nil if the rule is about all messages.
func readRetain(value any) (*bool, error) {
	text := fmt.Sprint(value)
	if text == "all" {
		return nil, nil
	}
	on, err := strconv.ParseBool(text)
	if err != nil {
		return nil, fmt.Errorf("expected true, false, 1, 0 or all, not %.50q", text)
	}
	return &on, nil
}

// clientConditions returns the conditions that select the clients of a rule.
func (r GrantRule) clientConditions() (conditions []condition, _ error) {
	for _, p := range []struct{ field, key, text string }{
		{"username_re", "user", r.UserPattern}, {"clientid_re", "client", r.ClientPattern},
	} {
		if p.text == "" {
			continue
		}
		pattern, err := compilePattern(p.text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", p.field, err)
		}
		conditions = append(conditions,
			condition{key: keyNamed(p.key), text: p.field + " " + p.text, pattern: pattern})
	}
	if r.Network == "" {
		return conditions, nil
	}
	text := r.Network
	if p, err := netip.ParsePrefix(text); err == nil {
		text = p.Masked().String() // EMQX takes any address in the network
	}
	network, err := parseNetwork(text)
	if err != nil {
		return nil, fmt.Errorf("ipaddr: %w", err)
	}
	return append(conditions, condition{
		key: keyNamed("address"), text: "ipaddr " + text, prefixes: []netip.Prefix{network},
	}), nil
}

// maxPatternSize limits the text of a regular expression, and the instructions that it compiles to.
const maxPatternSize = 500

func compilePattern(text string) (*regexp.Regexp, error) {
	errSize := errors.New("expected a smaller regular expression")
	if len(text) > maxPatternSize {
		return nil, errSize
	}
	parsed, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return nil, fmt.Errorf("expected the syntax of RE2: %w", err)
	}
	program, err := syntax.Compile(parsed.Simplify())
	if err != nil || len(program.Inst) > maxPatternSize {
		return nil, errSize
	}
	return regexp.Compile(text)
}
