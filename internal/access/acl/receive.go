package acl

import (
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/filters"
)

// MayReceiveAny reports false if the rules deny a client every topic that a filter matches. An ACL
// file allows the subscription nevertheless.
func (a *Authorizer) MayReceiveAny(c *broker.Client, filter string) bool {
	return c.Granted || !slices.ContainsFunc(a.rightsOf(c).sets,
		func(s set) bool { return !s.mayReceiveAny(filter) })
}

func (s *set) mayReceiveAny(filter string) bool {
	if s.rules.IsGoAuth() { // Such a file refuses the subscription itself.
		return true
	}
	for _, rule := range s.view.rules {
		has := func(compare func(own, asked string) bool) bool {
			return len(rule.Topics) == 0 || slices.ContainsFunc(rule.Topics, func(f Filter) bool {
				return slices.ContainsFunc(f.expand(s.facts, rule.Allow),
					func(own string) bool { return compare(own, filter) })
			})
		}
		switch {
		case !rule.Actions.has(broker.ActionReceive):
		case rule.Allow && has(filters.Overlaps):
			return true
		case !rule.Allow && len(rule.conditions) == rule.clients && has(filters.Covers):
			return false
		}
	}
	return s.rules.model.Allow.has(broker.ActionReceive)
}
