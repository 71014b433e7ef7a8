package acl

import (
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/filters"
)

// This file answers questions about whole filters, where Authorize answers one about a topic.

// AllTopics stands for the topics of # together with those that begin with $.
const AllTopics = ""

// Reachable returns filters with the topics among some wanted ones that a client may be able to
// publish to or to read. The client's id, address, protocol and requests are taken to be whatever
// serves it best. Only the rules of its listener count, and no rights that come with a login.
func (a *Authorizer) Reachable(c *broker.Client, wanted []string) []string {
	var sets []supposition
	for _, rules := range a.options.Load().rules(c.Listener) {
		sets = append(sets, rules.suppose(c))
	}
	narrow := func(open []string, actions ...broker.Action) []string {
		for _, action := range actions {
			for i := range sets {
				open = sets[i].narrow(action, open)
			}
		}
		return open
	}
	if len(narrow([]string{AllTopics}, broker.ActionConnect)) == 0 {
		return nil
	}
	open := slices.Concat(narrow(wanted, broker.ActionPublish), narrow(wanted, broker.ActionWill),
		narrow(wanted, broker.ActionSubscribe, broker.ActionReceive))
	slices.Sort(open)
	return slices.Compact(open)
}

// A supposition has the rules that may apply to a client of which not everything is known.
type supposition struct {
	model *Model
	facts *facts
	rules []*Rule
	// isCertain has the rules whose conditions are met whatever the client does.
	isCertain map[*Rule]bool
}

func (r *Rules) suppose(c *broker.Client) supposition {
	s := supposition{
		model: &r.model, facts: newFacts(c, r.model.Groups), isCertain: map[*Rule]bool{},
	}
	candidates := r.sorted
	if r.model.Assign != nil {
		candidates = r.model.Assign(c)
	}
	for _, rule := range candidates {
		if met := allMet(rule.conditions, s.test); met != no {
			s.rules = append(s.rules, rule)
			s.isCertain[rule] = met == yes
		}
	}
	return s
}

// allMet returns whether all conditions are met.
func allMet(conditions []condition, test func(*condition) truth) truth {
	all := yes
	for i := range conditions {
		switch test(&conditions[i]) {
		case no:
			return no
		case unknown:
			all = unknown
		case yes:
		}
	}
	return all
}

// test is testPlain for a condition that may also ask for a group of the rules.
func (s *supposition) test(c *condition) truth {
	mayJoin := func(line []condition) bool { return allMet(line, s.testPlain) == unknown }
	for _, g := range s.model.Groups {
		isAsked := c.key.id == keyGroup && c.matches(s.facts, g.Name)
		if isAsked && slices.ContainsFunc(g.lines, mayJoin) {
			return unknown
		}
	}
	return s.testPlain(c)
}

// chosenKeys are the keys whose values a client chooses, or which change with its place.
var chosenKeys = []keyID{keyClient, keyAddress, keyVersion, keyCleanStart, keyHasWill}

func (s *supposition) testPlain(c *condition) truth {
	if c.key.perRequest || slices.Contains(chosenKeys, c.key.id) {
		return unknown
	}
	return c.test(s.facts, nil)
}

// narrow returns the parts of some filters on which the rules may allow an action.
func (s *supposition) narrow(action broker.Action, wanted []string) (open []string) {
	var denied []string
	allow := func(own string) {
		for _, filter := range wanted {
			both, ok := intersection(own, filter)
			if ok && !isCovered(both, denied) {
				open = append(open, both)
			}
		}
	}
	for _, rule := range s.rules {
		switch {
		case !rule.Actions.has(action):
		case rule.Allow:
			for _, own := range s.filtersOf(rule, action) {
				allow(own)
			}
		case s.isCertain[rule]:
			denied = append(denied, s.filtersOf(rule, action)...)
		}
	}
	if s.model.Allow.has(action) {
		allow(AllTopics)
	}
	slices.Sort(open)
	return slices.Compact(open)
}

// filtersOf returns the topics that a rule may allow, or those that it certainly denies.
func (s *supposition) filtersOf(rule *Rule, action broker.Action) (all []string) {
	if len(rule.Topics) == 0 {
		return []string{AllTopics}
	}
	for _, f := range rule.Topics {
		widened, isWider := f.withAnyChosenValue()
		// A client gets round such a denial of a subscription by another filter.
		isAboutText := action == broker.ActionSubscribe && f.match != Overlaps
		switch {
		case !rule.Allow && (isWider || isAboutText):
		case f.match == byLevel && f.text == "#": // It also matches topics that begin with $.
			all = append(all, AllTopics)
		default:
			all = append(all, widened.expand(s.facts, rule.Allow)...)
		}
	}
	return all
}

// withAnyChosenValue returns the filter with + for each level that has the client's id or address.
func (f *Filter) withAnyChosenValue() (widened Filter, isWider bool) {
	isChosen := func(p part) bool { return p.ph.kind == phClient || p.ph.kind == phAddress }
	widened = *f
	widened.levels = slices.Clone(f.levels)
	for i, l := range f.levels {
		if slices.ContainsFunc(l.parts, isChosen) {
			widened.levels[i], isWider = level{text: "+", single: true}, true
		}
	}
	return widened, isWider
}

// intersection is filters.Intersection for filters that may be AllTopics.
func intersection(a, b string) (both string, ok bool) {
	if a == AllTopics || b == AllTopics {
		return a + b, true
	}
	return filters.Intersection(a, b)
}

// isCovered reports whether one of some filters has all topics of another. Each may be AllTopics.
func isCovered(filter string, by []string) bool {
	return slices.ContainsFunc(by, func(wide string) bool {
		return wide == AllTopics || filter != AllTopics && filters.Covers(wide, filter)
	})
}

// Beyond returns those of some filters that are not within one of the own ones.
func Beyond(all, own []string) []string {
	return slices.DeleteFunc(all, func(filter string) bool { return isCovered(filter, own) })
}

// Coverage reports whether a rule, or the default, lets the client publish to all topics of a
// filter, subscribe to them and receive them. exceptions are the parts of the filter that rules
// deny before that, always or under some condition.
func (d *Decider) Coverage(filter string) (isGranted bool, exceptions []string) {
	isGranted = true
	for _, action := range []broker.Action{
		broker.ActionPublish, broker.ActionSubscribe, broker.ActionReceive,
	} {
		allows, denied := d.set.coverage(action, filter)
		isGranted = isGranted && allows
		exceptions = append(exceptions, denied...)
	}
	slices.Sort(exceptions)
	return isGranted, slices.Compact(exceptions)
}

func (s *set) coverage(action broker.Action, filter string) (allows bool, denied []string) {
	for _, rule := range s.view.rules {
		if !rule.Actions.has(action) {
			continue
		}
		own := s.filtersOf(rule)
		if rule.Allow {
			if len(rule.conditions) == rule.clients && isCovered(filter, own) {
				return true, denied
			}
			continue
		}
		for _, excluded := range own {
			if both, ok := intersection(excluded, filter); ok {
				denied = append(denied, both)
			}
		}
	}
	return s.rules.model.Allow.has(action), denied
}

// filtersOf returns the filters of a rule with the client's values. It leaves out those that deny
// only subscriptions with the same text.
func (s *set) filtersOf(rule *Rule) (all []string) {
	if len(rule.Topics) == 0 {
		return []string{AllTopics}
	}
	for i := range rule.Topics {
		if f := &rule.Topics[i]; rule.Allow || f.match != Same && f.match != Wild {
			all = append(all, f.expand(s.facts, rule.Allow)...)
		}
	}
	return all
}
