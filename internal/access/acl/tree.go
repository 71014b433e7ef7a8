package acl

import (
	"bytes"
	"math"
	"strings"

	"github.com/uniomq/unio/broker"
)

// A node is one level in a tree of topic filters, below the node of the previous level. A tree does
// not change after it was built. The numbers in it are the places of rules, in the order in which
// they decide.
//
// A search visits every node at most once, because the levels of a topic name lead to a node in one
// way only. The exception is a placeholder whose value contains slashes. A search therefore never
// costs more than the number of nodes. Usually it costs a few look-ups for each level. The
// recursion is as deep as the longest filter, which has at most topic.MaxLevels+1 levels.
type node struct {
	literal map[string]*node
	plus    *node
	marked  []branch // levels with placeholders
	here    []int32  // rules whose filters end at this level, ascending
	// below holds the rules whose filters continue with "/#" and end there. They match this level,
	// too.
	below []int32
	least int32 // the smallest place in this node and all nodes below it
	// dollars is the root of a second tree, for names that begin with $. It has the filters whose
	// first level is a wildcard that matches such a level, too. Only a root has it.
	dollars *node
}

// A branch leads from a level with placeholders to the next node.
type branch struct {
	level string
	parts []part
	next  *node
}

func newNode(least int32) *node { return &node{least: least} }

// add adds a filter of the rule at a place. The caller adds the rules in ascending order of their
// places.
func (n *node) add(f *Filter, place int32) {
	n.addLevels(f, place)
	if f.match == byLevel && (f.levels[0].single || f.levels[0].rest) {
		if n.dollars == nil {
			n.dollars = newNode(place)
		}
		n.dollars.addLevels(f, place)
	}
}

func (n *node) addLevels(f *Filter, place int32) {
	for i := range f.levels {
		l := &f.levels[i]
		switch {
		case l.rest: // always the last level
			n.below = append(n.below, place)
			return
		case l.single:
			if n.plus == nil {
				n.plus = newNode(place)
			}
			n = n.plus
		default:
			n = n.child(l, place)
		}
	}
	n.here = append(n.here, place)
}

func (n *node) child(l *level, place int32) *node {
	if l.parts != nil {
		for _, b := range n.marked {
			if b.level == l.text {
				return b.next
			}
		}
		next := newNode(place)
		n.marked = append(n.marked, branch{l.text, l.parts, next})
		return next
	}
	next := n.literal[l.text]
	if next == nil {
		next = newNode(place)
		if n.literal == nil {
			n.literal = map[string]*node{}
		}
		n.literal[l.text] = next
	}
	return next
}

// ruleKinds says which rules count in a part of the tree.
type ruleKinds uint8

const (
	// grants are the rules that allow. They are used alone if an unknown value might match.
	grants ruleKinds = 1 << iota
	// denials are the rules that deny. They are used alone if a value with slashes matched several
	// levels.
	denials
)

// noRule is a place after all rules.
const noRule = math.MaxInt32

// A search finds the first rule of a tree that applies to one request.
type search struct {
	rules     []*Rule
	facts     *facts
	q         *broker.Access
	name      []byte
	best      int32 // the first place found so far
	topicOnly bool  // ignore the conditions of the rules
}

// run searches the tree with the root n.
func (s *search) run(n *node) {
	if n == nil || len(s.name) == 0 {
		return
	}
	switch {
	case s.q.Spelled > 0:
		s.spelled(n, 0, s.q.Spelled)
	case s.name[0] == '$':
		s.dollar(n)
	default:
		s.visit(n, 0, grants|denials)
	}
}

// spelled is visit for the first levels of a name that a rule must contain literally to allow
// anything. Wildcards and placeholders on these levels can only deny. left is the number of such
// levels from pos on.
func (s *search) spelled(n *node, pos int, left uint8) {
	if left == 0 || pos > len(s.name) {
		s.visit(n, pos, grants|denials)
		return
	}
	s.try(n.below, denials)
	end := levelEnd(s.name, pos)
	if next := n.literal[string(s.name[pos:end])]; next != nil {
		s.spelled(next, end+1, left-1)
	}
	if n.plus != nil {
		s.visit(n.plus, end+1, denials)
	}
	for i := range n.marked {
		b := &n.marked[i]
		s.follow(b, b.parts, pos, denials)
	}
}

// dollar is visit for the first level of a name that begins with $. [MQTT-4.7.2-1] Wildcards do not
// match this level. Neither do placeholders, because a client could otherwise call itself $SYS.
func (s *search) dollar(n *node) {
	if n.dollars != nil {
		s.visit(n.dollars, 0, grants|denials)
	}
	end := levelEnd(s.name, 0)
	if next := n.literal[string(s.name[:end])]; next != nil {
		s.visit(next, end+1, grants|denials)
	}
	for i := range n.marked {
		if b := &n.marked[i]; b.parts[0].ph.kind == 0 {
			s.follow(b, b.parts, 0, grants|denials)
		}
	}
}

// visit searches the node n. The level of n ended before pos. Only rules of the kinds in o count.
func (s *search) visit(n *node, pos int, o ruleKinds) {
	if n.least >= s.best {
		return
	}
	s.try(n.below, o)
	if pos > len(s.name) {
		s.try(n.here, o)
		return
	}
	end := levelEnd(s.name, pos)
	if next := n.literal[string(s.name[pos:end])]; next != nil {
		s.visit(next, end+1, o)
	}
	if n.plus != nil {
		s.visit(n.plus, end+1, o)
	}
	for i := range n.marked {
		b := &n.marked[i]
		s.follow(b, b.parts, pos, o)
	}
}

// try looks for the first of these rules that applies, and keeps it if it comes before the best
// one.
func (s *search) try(places []int32, o ruleKinds) {
	for _, place := range places {
		if place >= s.best {
			return
		}
		r := s.rules[place]
		if o != grants|denials && (o == 0 || r.Allow != (o == grants)) {
			continue
		}
		if s.topicOnly || r.decides(s.facts, s.q) {
			s.best = place
			return
		}
	}
}

// follow continues after a level with placeholders, if the remaining parts match the name from pos
// on. A value with a slash matches several levels of the name. It can make a rule deny, but never
// allow.
func (s *search) follow(b *branch, parts []part, pos int, o ruleKinds) {
	if len(parts) == 0 {
		if pos == len(s.name) || s.name[pos] == '/' {
			s.visit(b.next, pos+1, o)
		}
		return
	}
	p := &parts[0]
	if p.ph.kind == 0 {
		if pos = after(s.name, pos, p.text); pos >= 0 {
			s.follow(b, parts[1:], pos, o)
		}
		return
	}
	one, several, known := s.facts.values(&p.ph)
	if !known {
		s.visit(b.next, levelEnd(s.name, pos)+1, o&grants)
		return
	}
	if one != "" {
		s.followValue(b, parts[1:], one, pos, o)
	}
	for _, v := range several {
		if v != "" {
			s.followValue(b, parts[1:], v, pos, o)
		}
	}
}

func (s *search) followValue(b *branch, rest []part, value string, pos int, o ruleKinds) {
	pos = after(s.name, pos, value)
	if pos < 0 {
		return
	}
	if strings.IndexByte(value, '/') >= 0 {
		o &= denials
	}
	s.follow(b, rest, pos, o)
}

// after returns the position after text if name contains text at pos. Otherwise it returns -1.
func after(name []byte, pos int, text string) int {
	if len(name)-pos < len(text) || string(name[pos:pos+len(text)]) != text {
		return -1
	}
	return pos + len(text)
}

// levelEnd returns the end of the level that begins at pos.
func levelEnd(name []byte, pos int) int {
	if i := bytes.IndexByte(name[pos:], '/'); i >= 0 {
		return pos + i
	}
	return len(name)
}
