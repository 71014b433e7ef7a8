package acl

import (
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/topic"
)

// subscription is a subscribe line.
type subscription struct {
	*Rule
	qos int
}

// subscribe handles "subscribe CONDITION... topic=FILTER,... [qos=N]", in any order.
func (p *rulesParser) subscribe(words []word) {
	s, before := subscription{Rule: &Rule{Allow: true}}, len(p.mistakes)
	for _, w := range words {
		key, negate, values, _ := w.cut()
		qos := slices.Index([]string{"qos=0", "qos=1", "qos=2"}, w.raw)
		switch k, name := findKey(key); {
		case k != nil && !k.perRequest:
			p.condition(s.Rule, k, name, w, negate, values)
		case key == "topic" && !negate:
			p.topics(s.Rule, key, values)
		case qos >= 0:
			s.qos = qos
		default:
			p.wrong("expected a condition about the client, topic=FILTER, or qos=0, 1 or 2, not %s",
				w.raw)
		}
	}
	s.clients = len(s.conditions)
	invalid := func(f Filter) bool { return topic.ValidFilter(f.text) != nil }
	switch m := &p.file.model; {
	case len(p.mistakes) > before:
	case len(s.Topics) == 0 || slices.ContainsFunc(s.Topics, invalid):
		p.wrong("expected topic=FILTER or topic=$share/GROUP/FILTER")
	case len(m.subscriptions) == maxLimits:
		p.wrong("expected at most %d subscribe lines in a file: use placeholders", maxLimits)
	default:
		m.subscriptions = append(m.subscriptions, s)
	}
}

// SubscriptionsOf returns what the subscribe lines have for a client.
func (a *Authorizer) SubscriptionsOf(c *broker.Client) (all []mqtt.Subscription) {
	for _, r := range tenantRulesOf(c).after(a.options.Load().rules(c.Listener)) {
		if len(r.model.subscriptions) == 0 {
			continue
		}
		f := newFacts(c, r.model.Groups)
		for _, s := range r.model.subscriptions {
			if s.concerns(f) {
				all = s.appendTo(all, f)
			}
		}
	}
	return all
}

func (s subscription) appendTo(all []mqtt.Subscription, f *facts) []mqtt.Subscription {
	for _, t := range s.Topics {
		for _, filter := range t.expand(f, true) {
			if strings.HasPrefix(filter, "$") == t.dollar() {
				all = append(all,
					mqtt.Subscription{Filter: filter, Options: mqtt.SubscribeOptions(s.qos)})
			}
		}
	}
	return all
}
