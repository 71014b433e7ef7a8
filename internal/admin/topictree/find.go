package topictree

import (
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
)

// maxLooked is how many topics Find looks at, so that it never takes long.
const maxLooked = 50_000

// Find returns topics whose names have a text anywhere, in any case: first those with the newest
// messages, and then retained ones. It looks at the newest 50,000 of each. The error is ErrClosed,
// or broker.ErrTaps.
func (t *Tree) Find(text string, limit int) ([]Topic, error) {
	return t.FindBelow("", text, limit)
}

// FindBelow is Find for the topics with a prefix, in the rest of their names.
func (t *Tree) FindBelow(prefix, text string, limit int) ([]Topic, error) {
	text = strings.ToLower(text)
	limit = min(max(limit, 1), MaxLimit)
	matches := func(name string) bool {
		rest, ok := strings.CutPrefix(name, prefix)
		return ok && !strings.HasPrefix(rest, "$") && strings.Contains(strings.ToLower(rest), text)
	}
	names, err := t.findLive(prefix, matches, limit)
	if err != nil {
		return nil, err
	}
	looked := 0
	for m := range t.b.Retained().Reporting(&err).Match(prefix+"#", "") {
		if looked++; looked > maxLooked || len(names) == limit {
			break
		}
		if matches(m.Topic) && !slices.Contains(names, m.Topic) {
			names = append(names, m.Topic)
		}
	}
	found := make([]Topic, 0, len(names))
	for _, name := range names {
		topic, err := t.Topic(name)
		if err != nil {
			return nil, err
		}
		found = append(found, topic)
	}
	return found, err
}

// findLive returns the names of topics with messages, the newest first.
func (t *Tree) findLive(
	prefix string, matches func(string) bool, limit int,
) (names []string, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.ask(time.Now()); err != nil || t.nodes.silent == nil {
		return nil, err
	}
	values, looked := t.nodes.newestFirst, 0
	if tenant, _ := broker.SplitTenant(prefix); tenant != "" {
		values = t.nodes.tenants.byName[tenant].newestFirst
	}
	for v := range values {
		if name := v.node.name(); matches(name) {
			names = append(names, name)
		}
		looked++
		if looked == maxLooked || len(names) == limit {
			break
		}
	}
	return names, nil
}

// newestFirst yields all values. There must be some.
func (t *nodes) newestFirst(yield func(*value) bool) {
	for v := t.silent.prev; yield(v) && v != t.silent; {
		v = v.prev
	}
}

// newestFirst yields the values of a tenant, which may be nil.
func (t *tenant) newestFirst(yield func(*value) bool) {
	if t == nil {
		return
	}
	for e := t.values.Back(); e != nil && yield(e.Value.(*value)); {
		e = e.Prev()
	}
}

// name returns the topic that ends at a node.
func (n *node) name() string {
	var levels []string
	for ; n.parent != nil; n = n.parent {
		levels = append(levels, n.level)
	}
	slices.Reverse(levels)
	return strings.Join(levels, "/")
}
