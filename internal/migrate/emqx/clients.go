package emqx

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// A clientSet is a choice of conjunctions: a client belongs to it if it meets all conditions of one
// of them. A condition is KEY=VALUE, as in a rules file. The nil set has no clients.
type clientSet [][]string

func everyClient() clientSet { return clientSet{nil} }

func clientsWith(key string, values ...string) clientSet {
	return clientSet{{key + "=" + strings.Join(values, ",")}}
}

var attributeName = lazyregexp.New(`^[A-Za-z0-9_]+$`)

// clients converts the second item of a rule.
func (r *rule) clients(who term) (clientSet, error) {
	if who.isAtom("all") {
		return everyClient(), nil
	}
	tag, args := who.tagged()
	if tag == "client_attr" && len(args) == 2 {
		return r.clientsByAttribute(who, args[0].text, args[1])
	}
	if len(args) != 1 {
		tag = ""
	}
	switch tag {
	case "user", "username":
		return r.clientsByText(who, "user", args[0])
	case "client", "clientid":
		return r.clientsByText(who, "client", args[0])
	case "ipaddr":
		return r.clientsByAddress(who, args), nil
	case "zone", "listener":
		return r.approximate(who, "Unio does not know EMQX's zones and listeners by name; use "+
			"port=", everyClient()), nil
	case "security_profile":
		return r.approximate(who, "the profile is not in the file; --no-match says what applies "+
			"after the last rule", everyClient()), nil
	case "ipaddrs":
		if args[0].kind == listTerm {
			return r.clientsByAddress(who, args[0].items), nil
		}
	case "and", "or":
		if args[0].kind == listTerm {
			return r.combinedClients(who, tag, args[0].items)
		}
	}
	return nil, fmt.Errorf("expected clients such as all or {username, \"NAME\"}, not %.100s", who)
}

// approximate reports a condition that cannot be converted, and returns what is safe in its place.
// wider must have all clients that meet the condition.
func (r *rule) approximate(who term, reason string, wider clientSet) clientSet {
	r.leave(who, reason)
	if r.allows {
		return nil
	}
	return wider
}

func (r *rule) clientsByText(who term, key string, value term) (clientSet, error) {
	switch tag, args := value.tagged(); {
	case value.isAtom("all") && r.isVersion4:
		return everyClient(), nil
	case value.isAtom("all"):
		return r.approximate(who, `write all for every client, or "all" for this name`,
			everyClient()), nil
	case value.kind == stringTerm || value.kind == atomTerm:
		return clientsWith(key, quote(value.text)), nil
	case tag == "re" && len(args) == 1 && args[0].kind == stringTerm:
		patterns, isExact := patternsOf(args[0].text)
		clients := clientsWith(key, patterns...)
		if isExact {
			return clients, nil
		}
		reason := fmt.Sprintf("rules have no regular expressions, and %.60s matches more",
			clients[0][0])
		return r.approximate(who, reason, clients), nil
	}
	return nil, fmt.Errorf(`expected "TEXT" or {re, "PATTERN"} in %.100s`, who)
}

// noAttributes is why a rule about an attribute does not work after the conversion.
const noAttributes = "a password file gives clients no attributes"

func (r *rule) clientsByAttribute(who term, name string, value term) (clientSet, error) {
	// A rule that denies would miss every client, because none has the attribute.
	if !r.allows || !attributeName.MatchString(name) {
		return r.approximate(who, noAttributes, everyClient()), nil
	}
	r.needsAttribute(name)
	return r.clientsByText(who, "attribute."+name, value)
}

func (r *rule) needsAttribute(name string) {
	r.report.Left.Add(r.at, "the rule needs a backend that gives clients the attribute %s: %s",
		name, noAttributes)
}

func (r *rule) clientsByAddress(who term, addresses []term) clientSet {
	var values []string
	for _, address := range addresses {
		network, err := netip.ParsePrefix(address.text)
		value := network.Masked().String()
		if single, singleErr := netip.ParseAddr(address.text); singleErr == nil {
			network, err = single.Prefix(single.BitLen())
			value = network.Addr().String()
		}
		if err != nil || network.Addr().Is4In6() {
			return r.approximate(who, "expected an address or a network such as 10.0.0.0/8",
				everyClient())
		}
		values = append(values, value)
	}
	if len(values) == 0 {
		return nil
	}
	return clientsWith("address", values...)
}

// combinedClients converts 'and' and 'or'.
func (r *rule) combinedClients(who term, operator string, operands []term) (clientSet, error) {
	var combined clientSet
	if operator == "and" {
		combined = everyClient()
	}
	for _, operand := range operands {
		clients, err := r.clients(operand)
		switch {
		case err != nil:
			return nil, err
		case operator == "or":
			combined = append(combined, clients...)
		case len(combined)*len(clients) > maxAlternatives:
			combined = r.approximate(who, "it has too many combinations", combined)
		default:
			combined = r.intersect(who, combined, clients)
		}
	}
	return combined, nil
}

func (r *rule) intersect(who term, a, b clientSet) (both clientSet) {
	for _, first := range a {
		for _, second := range b {
			conditions := slices.Concat(first, second)
			if hasRepeatedKey(conditions) {
				const reason = "a rule can test each property of a client only once"
				both = append(both, r.approximate(who, reason, clientSet{first})...)
				continue
			}
			both = append(both, conditions)
		}
	}
	return both
}

func hasRepeatedKey(conditions []string) bool {
	isSeen := map[string]bool{}
	for _, condition := range conditions {
		key, _, _ := strings.Cut(condition, "=")
		if isSeen[key] {
			return true
		}
		isSeen[key] = true
	}
	return false
}
