package acl

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/filters"
)

// TenantRules are what a tenant has besides the rules of the listeners.
type TenantRules struct {
	limits *Rules // nil: none
	rules  *Rules // nil: none
	size   int    // bytes of the text of rules
	cached rightsIndex
}

// Retire makes all clients let go of rules that others have replaced, so that their memory is
// freed. t may be nil.
func (t *TenantRules) Retire() {
	if t != nil {
		t.cached.retire()
	}
}

// A TenantOwner is a broker.Tenant.Owner with rules.
type TenantOwner interface {
	// Rules may return nil. It must not wait.
	Rules() *TenantRules
}

// ParseTenant reads the texts of a tenant. limits has only limit lines, which replace those of the
// broker. rules is a rules file that must allow, too, and whose limits add to the others. Either
// may be empty, and then the result may be nil. The error is a config.Errors.
func ParseTenant(name, limits, rules string) (*TenantRules, []config.Warning, error) {
	if strings.TrimSpace(limits+rules) == "" {
		return nil, nil, nil
	}
	t := &TenantRules{size: len(rules)}
	var err error
	if t.limits, _, err = parseTenantText("(limits of "+name+")", limits,
		OfTenantLimits); err != nil {
		return nil, nil, err
	}
	if t.limits != nil {
		if err := onlyLimits(t.limits.model.Name, limits); err != nil {
			return nil, nil, err
		}
	}
	var warnings []config.Warning
	t.rules, warnings, err = parseTenantText("(rules of "+name+")", rules, OfTenantRules)
	return t, warnings, err
}

func parseTenantText(file, text string, source Source) (*Rules, []config.Warning, error) {
	if strings.TrimSpace(text) == "" {
		return nil, nil, nil
	}
	f, err := ParseRules(file, []byte(text))
	if err != nil {
		return nil, nil, err
	}
	for _, l := range f.model.limits {
		if l.Of == Retained && l.Per == PerAddress {
			return nil, nil, config.Errors{}.Add(errors.New("expected per=user or tenant with "+
				"retained: an address is counted for the whole broker"), file, l.Line.Line, "")
		}
		if l.Of.IsResource() && l.Per == PerAddress {
			return nil, nil, config.Errors{}.Add(fmt.Errorf("expected per=client or tenant with "+
				"%s: an address is counted for the whole broker", l.Of), file, l.Line.Line, "")
		}
		l.Source = source
		l.ID = file + l.ID // the same line of another tenant has other buckets
	}
	f.model.restricts = true
	return f.Compile(), f.Warnings(), nil
}

func onlyLimits(file, text string) error {
	for i, line := range strings.Split(strings.TrimPrefix(text, "\ufeff"), "\n") {
		words := strings.Fields(line)
		if len(words) > 0 && words[0] != "limit" && words[0][0] != '#' {
			return config.Errors{}.Add(errors.New("expected only limit lines: put others into the rules"),
				file, i+1, "")
		}
	}
	return nil
}

// TenantDefaults are limit lines that count for a tenant after its limits and those of the broker.
type TenantDefaults struct{ rules *Rules }

// ParseTenantDefaults reads limit lines.
func ParseTenantDefaults(text string) (TenantDefaults, error) {
	rules, _, err := parseTenantText("(defaults for tenants)", text, OfTenantLimits)
	return TenantDefaults{rules}, err
}

// SetTenantDefaults replaces the defaults. They apply to later calls of LimitsOf.
func (a *Authorizer) SetTenantDefaults(d TenantDefaults) { a.tenantDefaults.Store(d.rules) }

// cheapRules is how many bytes of rules cost about as much in a check as a delivery does.
const cheapRules = 512

// RuleCost returns about how many times as much a delivery to the client may cost because of the
// rules that its tenant has written.
func RuleCost(c *broker.Client) int {
	if own := tenantRulesOf(c); own != nil {
		return 1 + own.size/cheapRules
	}
	return 1
}

// tenantRulesOf may return nil.
func tenantRulesOf(c *broker.Client) *TenantRules {
	if c.Tenant != nil {
		if o, ok := c.Tenant.Owner.(TenantOwner); ok {
			return o.Rules()
		}
	}
	return nil
}

// after returns the rules of a listener and those of the tenant. t may be nil.
func (t *TenantRules) after(files []*Rules) []*Rules {
	if t == nil || t.rules == nil {
		return files
	}
	return append(slices.Clip(files), t.rules)
}

// wall returns why a request must not cross the border of a tenant, or "". For the client of a
// tenant it removes the prefix from the topic, because rules see topics as the client does.
func (r *rights) wall(q *broker.Access) string {
	if q.Action == broker.ActionConnect {
		return ""
	}
	if t := q.Client.Tenant; t != nil {
		name, rest := broker.SplitTenant(q.Topic)
		if string(name) != t.Name {
			return fmt.Sprintf("the topic is outside of the tenant %s", t.Name)
		}
		q.Topic = rest
		return ""
	}
	if !r.options.Tenants || !bytes.HasPrefix(q.Topic, []byte(broker.TenantRoot)) || r.spells(q) {
		return ""
	}
	return "no rule that names " + broker.TenantRoot + " allows it"
}

// spells reports whether a rule that names the root of the tenants allows a request.
func (r *rights) spells(q *broker.Access) bool {
	switch {
	case q.Action == broker.ActionUnsubscribe:
		return true
	case q.Client.Partial && (q.Client.Granted || r.options.lacks(q.Client.Listener)):
		return true // it was allowed when the broker accepted the message
	case r.granted != nil && r.granted.spells(r.granted.asks(*q)):
		return true
	}
	return slices.ContainsFunc(r.sets, func(s set) bool { return s.spells(q) })
}

// lacks reports whether the rules of a listener are unknown, as of one at another node.
func (o *inForce) lacks(listener string) bool {
	_, known := o.Listeners[listener]
	return !known && len(o.Listeners) > 0
}

func (s *set) spells(q *broker.Access) bool {
	spelled := func(f Filter) bool { return strings.HasPrefix(f.text, broker.TenantRoot) }
	if allow, rule := s.decide(q); allow && rule != nil &&
		slices.ContainsFunc(rule.Topics, spelled) {
		return true
	}
	// An ACL file has no rules for subscriptions. Without this check, anybody could join a tenant's
	// shared subscription, and take messages from it.
	covering := func(f Filter) bool {
		return spelled(f) && slices.ContainsFunc(f.expand(s.facts, true),
			func(own string) bool { return filters.Covers(own, string(q.Topic)) })
	}
	reads := func(r *Rule) bool {
		return r.Allow && r.Actions.has(broker.ActionReceive) &&
			slices.ContainsFunc(r.Topics, covering)
	}
	return q.Action == broker.ActionSubscribe && slices.ContainsFunc(s.view.rules, reads)
}
