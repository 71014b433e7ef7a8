package flow

import (
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/topic"
)

// eventSet has a bit for each kind of event.
type eventSet uint16

const aboutMessages = 1<<kinds - 1<<denied

func (s eventSet) has(k kind) bool { return s&(1<<k) != 0 }

// allTenants stands for the name of each tenant, as in $tenant/+/.
const allTenants = "+"

// wanted says which events flows ask for. The broker makes no others.
type wanted struct {
	some eventSet            // about anybody
	of   map[string]eventSet // by the tenant of the client; "": it has none
	// quiet finds the topics to which events about messages may lead. There are no events about
	// them, or each event would cause the next one. The key is the tenant of the flow.
	quiet map[string][]topicPattern
}

// topicPattern has the texts of a topic's template. Any text may stand between two of them.
type topicPattern []string

// matches reports whether the template may yield a topic. It reads the topic once.
func (p topicPattern) matches(name string) bool {
	rest, ok := strings.CutPrefix(name, p[0])
	if !ok || len(p) == 1 {
		return ok && rest == ""
	}
	for _, text := range p[1 : len(p)-1] {
		_, rest, ok = strings.Cut(rest, text)
		if !ok {
			return false
		}
	}
	return strings.HasSuffix(rest, p[len(p)-1])
}

func wantedBy(flows map[string]*running) *wanted {
	w := &wanted{of: make(map[string]eventSet), quiet: make(map[string][]topicPattern)}
	owned := make(map[string]map[string]*flowfile.Flow)
	for name, f := range flows {
		if owned[f.tenant] == nil {
			owned[f.tenant] = make(map[string]*flowfile.Flow)
		}
		if f.problem == nil {
			owned[f.tenant][name] = f.Flow
		}
	}
	for owner, all := range owned {
		for name, f := range all {
			var asked eventSet
			for _, filter := range f.Statement.Topics() {
				tenant, rest := broker.SplitTenant(broker.TenantPrefix(owner) + filter)
				selected := eventsOf(rest)
				if selected.has(dropped) && f.Statement.Profile() == lang.EMQX {
					selected |= 1 << unsubscribedTopic
				}
				w.add(tenant, selected)
				asked |= selected
			}
			if asked&aboutMessages == 0 {
				continue
			}
			for _, name := range append(flowfile.Downstream(f, all), name) {
				w.silence(owner, all[name])
			}
		}
	}
	return w
}

// eventsOf returns the events that a filter asks for.
func eventsOf(filter string) (all eventSet) {
	if !strings.HasPrefix(filter, "$") { // No wildcard matches the first level of an event's topic.
		return 0
	}
	for k := range kinds {
		if topic.Match(filter, eventNames[k].topic) {
			all |= 1 << k
		}
	}
	if strings.HasPrefix(filter, awsTopics) {
		all |= 1 << ofAWS
	}
	return all
}

func (w *wanted) add(tenant string, s eventSet) {
	w.some |= s
	w.of[tenant] |= s
}

// silence adds the topics to which a flow publishes to w.quiet.
func (w *wanted) silence(owner string, f *flowfile.Flow) {
	topics := f.Topics()
	if f.Failed != nil {
		topics = append(topics, (&flowfile.Flow{Actions: []*flowfile.Action{f.Failed}}).Topics()...)
	}
	for _, texts := range topics {
		texts[0] = broker.TenantPrefix(owner) + texts[0]
		w.quiet[owner] = append(w.quiet[owner], texts)
	}
}

// asks reports whether a flow asks for an event about a client of a tenant. A refused client may
// have named anything.
func (w *wanted) asks(k kind, tenant string) bool {
	if !w.some.has(k) || tenant == "" {
		return w.of[""].has(k)
	}
	return (w.of[tenant] | w.of[allTenants]).has(k) && broker.ValidTenant(tenant)
}

// about is asks for an event about a message with a topic.
func (w *wanted) about(k kind, tenant, topic string) bool {
	finds := func(p topicPattern) bool { return p.matches(topic) }
	return w.asks(k, tenant) && !IsEventOrLetter(topic) &&
		!slices.ContainsFunc(w.quiet[""], finds) &&
		(tenant == "" || !slices.ContainsFunc(w.quiet[tenant], finds))
}
