package flow

import (
	"context"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/lang/schema"
	"github.com/uniomq/unio/internal/flow/sparkplug"
	"github.com/uniomq/unio/internal/lib/value"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// A dry run, and an action that has just been created, have not seen the births of the edge nodes
// that are already online. They take these births from the other places where this node has them.

// latestBirths has the latest birth of each edge node or device, by the topic of the birth.
type latestBirths map[string]sparkplug.Declaration

// add keeps a birth unless a later one is known.
func (l latestBirths) add(name string, d sparkplug.Declaration) {
	if before, found := l[name]; len(d.Metrics) > 0 && (!found || d.At > before.At) {
		l[name] = d
	}
}

// addFrom adds the latest birth of each topic in b that a filter matches. b may be nil.
func (l latestBirths) addFrom(b *births, filter string) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if !strings.ContainsAny(filter, "+#") {
		if one := b.all[filter]; one != nil {
			l.add(filter, one.Latest())
		}
		return
	}
	for name, one := range b.all {
		if topic.Match(filter, name) {
			l.add(name, one.Latest())
		}
	}
}

// knownBirths returns the latest births that some filters match, from all actions, from the watch
// of recent dry runs, and from the certificates of the Sparkplug plugin. The filters and the result
// have the prefix of the tenant. In a cluster it may wait for other nodes.
func (s *birthIndex) knownBirths(tenant string, filters ...string) latestBirths {
	now, known := s.current.Load(), make(latestBirths)
	for _, filter := range filters {
		known.addFrom(s.birthWatches.seenBy(tenant), filter)
		for _, r := range now.runners {
			known.addFrom(r.births, filter)
			if r.standby != nil {
				known.addFrom(&r.standby.seen, filter)
			}
		}
		if !now.sparkplugAware { // Certificates from an earlier configuration may be out of date.
			continue
		}
		retained := s.o.Broker.Retained()
		for name, m := range sparkplug.Certificates(retained, broker.TenantPrefix(tenant), filter) {
			metrics := declaredMetrics(m, new(value.Budget))
			known.add(name, sparkplug.Declaration{At: m.Accepted, Metrics: metrics})
		}
	}
	return known
}

// adoptBirths gives the action the births that it has missed, as far as its user may read them.
func (r *runner) adoptBirths(ctx context.Context) {
	b, known := r.births, r.f.s.births.knownBirths(r.f.tenant, r.filters()...)
	for name, d := range r.f.inheritedBirths {
		known.add(name, d)
	}
	for name, d := range known {
		if b.hasLatest(name) {
			continue
		}
		if r.f.tenant != "" {
			select {
			case <-r.f.known: // The rights of the user can be checked now.
			case <-ctx.Done():
				return
			}
		}
		if r.f.may(broker.ActionReceive, &store.Message{Topic: name}) {
			b.adopt(name, d)
		}
	}
}

// inheritBirths notes the births that a flow has known before it got or lost its mode, because
// other runners need them now. old has ended, and may be nil.
func (f *running) inheritBirths(old *running) {
	if old == nil || f.problem != nil || (old.stage == nil) == (f.stage == nil) {
		return
	}
	f.inheritedBirths = make(latestBirths)
	for _, filter := range sparkplug.BirthFilters(f.source.mounted(f.Statement.Topics())) {
		for _, r := range old.runners {
			f.inheritedBirths.addFrom(r.births, filter)
			if r.standby != nil {
				f.inheritedBirths.addFrom(&r.standby.seen, filter)
			}
		}
	}
}

// hasLatest reports whether the latest birth with a topic is known.
func (b *births) hasLatest(name string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	one := b.all[name]
	return one != nil && len(one.Latest().Metrics) > 0
}

func (b *births) adopt(name string, d sparkplug.Declaration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.edit(name, func(one *birthsOf) bool { return one.Adopt(d) })
}

// birthsForDryRun returns the births with which a new action would decode a message, or nil if the
// statement needs none.
func (f *running) birthsForDryRun(m *store.Message) *births {
	name := sparkplug.BirthTopic(m.Topic)
	if !f.Statement.NeedsBirths() || name == "" || topic.ValidName(name) != nil {
		return nil
	}
	b := &births{mount: f.mount}
	if d, found := f.s.births.knownBirths(f.tenant, name)[name]; found {
		b.adopt(name, d)
	}
	return b
}

// watchBirths makes this node remember the births for the statement of a dry run.
func (f *running) watchBirths(ctx context.Context) error {
	if !f.Statement.NeedsBirths() {
		return nil
	}
	filters := sparkplug.BirthFilters(f.source.mounted(f.Statement.Topics()))
	return f.s.births.birthWatches.start(ctx, f.s.births, f.tenant, filters)
}

// declaredMetrics returns what a birth declares. If that is too much work for the budget, it
// returns the whole payload, which says the same.
func declaredMetrics(m *store.Message, budget *value.Budget) (metrics []byte) {
	err := contained(func() error {
		metrics = schema.BirthOf(budget, m.Payload)
		return nil
	})
	if err != nil && len(m.Payload) <= value.MaxDocument {
		return slices.Clone(m.Payload)
	}
	return metrics
}
