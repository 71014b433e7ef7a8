package topictree

import (
	"strings"

	"github.com/uniomq/unio/topic"
)

// Erase forgets the topics of a filter with their last values, and keeps all others.
func (t *Tree) Erase(filter string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.nodes == nil {
		return
	}
	for _, v := range t.nodes.root.below(strings.Split(filter, "/"), nil) {
		if topic.Match(filter, v.node.name()) { // A wildcard at the start does not match $.
			t.nodes.forget(v)
		}
	}
}

// below appends the values that the remaining levels of a filter lead to.
func (n *node) below(levels []string, all []*value) []*value {
	if n.value != nil && (len(levels) == 0 || levels[0] == "#") {
		all = append(all, n.value)
	}
	if len(levels) == 0 {
		return all
	}
	level, rest := levels[0], levels[1:]
	if level != "+" && level != "#" {
		if child := n.children[level]; child != nil {
			all = child.below(rest, all)
		}
		return all
	}
	if level == "#" {
		rest = levels
	}
	for _, child := range n.children {
		all = child.below(rest, all)
	}
	return all
}
