package acl

import (
	"maps"
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/filters"
)

// A Decider decides the requests of one client by one set of Rules, which need not be in force. It
// stores nothing in the client. Any number of goroutines may use it.
type Decider struct{ set set }

// For returns the Decider for a client.
func (r *Rules) For(c *broker.Client) *Decider { return &Decider{r.setOf(c)} }

// Client returns the client that the Decider is for.
func (d *Decider) Client() *broker.Client { return d.set.facts.client }

// Decide returns the decision, and the rule that made it, or nil if the default did. The topic of a
// tenant's client must be without the tenant's prefix. A client whose rights came with its login is
// denied only by a rule, because those rights replace the default.
func (d *Decider) Decide(q *broker.Access) (allow bool, rule *Rule) {
	allow, rule = d.set.decide(q)
	if !allow && q.Client.Granted && q.Action != broker.ActionConnect {
		allow = !d.set.binds(SaysYes, rule != nil)
	}
	return allow, rule
}

// Reason returns the rule that decides a request as "FILE:LINE: TEXT", or says that none matched.
func (d *Decider) Reason(q *broker.Access) string {
	if _, rule := d.set.decide(q); rule != nil {
		return rule.String()
	}
	return d.set.reason(q)
}

// MayReceiveAny reports false if the rules deny every topic that a filter matches.
func (d *Decider) MayReceiveAny(filter string) bool {
	return d.Client().Granted || d.set.mayReceiveAny(filter)
}

// Allowing returns the rules that may allow an action on some topic that a filter matches. It stops
// at the first rule that decides about all of these topics.
func (d *Decider) Allowing(action broker.Action, filter string) (found []*Rule) {
	for _, rule := range d.set.view.rules {
		if !rule.Actions.has(action) {
			continue
		}
		var own []string
		for i := range rule.Topics {
			own = append(own, rule.Topics[i].expand(d.set.facts, rule.Allow)...)
		}
		has := func(compare func(own, asked string) bool) bool {
			return len(rule.Topics) == 0 ||
				slices.ContainsFunc(own, func(own string) bool { return compare(own, filter) })
		}
		if rule.Allow && has(filters.Overlaps) {
			found = append(found, rule)
		}
		if len(rule.conditions) == rule.clients && has(filters.Covers) {
			break
		}
	}
	return found
}

// AllowRules returns the rules that allow something and are a line of a file, in the file's order.
func (r *Rules) AllowRules() []*Rule {
	return slices.DeleteFunc(slices.Clone(r.model.Rules),
		func(rule *Rule) bool { return !rule.Allow || rule.Line == 0 })
}

// InForce returns the options of the last Set.
func (a *Authorizer) InForce() Options { return a.options.Load().Options }

// RulesAt returns the rules of a listener. For an unknown listener, such as one of another node of
// a cluster, it returns all rules.
func (o Options) RulesAt(listener string) []*Rules {
	if rules, known := o.Listeners[listener]; known {
		return rules
	}
	return o.AllRules()
}

// AllRules returns the rules of all listeners, each once.
func (o Options) AllRules() []*Rules {
	all := slices.Clone(o.Rules)
	for _, listener := range slices.Sorted(maps.Keys(o.Listeners)) {
		for _, rules := range o.Listeners[listener] {
			if !slices.Contains(all, rules) {
				all = append(all, rules)
			}
		}
	}
	return all
}

// RulesOfTenant returns the rules that a tenant has written, or nil if it has none.
func RulesOfTenant(t *broker.Tenant) *Rules {
	if own := tenantRulesOf(&broker.Client{Tenant: t}); own != nil {
		return own.rules
	}
	return nil
}
