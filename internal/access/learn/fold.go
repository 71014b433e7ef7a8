package learn

import (
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
)

// A path is a topic or a filter whose levels may be widened to "+".
type path struct {
	levels []string
	fixed  int  // how many levels at the beginning stay as they are
	reads  bool // Subscriptions and messages are not siblings of each other.
}

// ownUser is like ownID, for the user name. Only suggestions use it.
const ownUser = "\x00u"

func pathOf(topic string, fixed int, action broker.Action) *path {
	return &path{strings.Split(topic, "/"), fixed, action == broker.ActionSubscribe}
}

func (p *path) String() string { return strings.Join(p.levels, "/") }

// mayWiden reports whether a level exists, is not fixed, and is a literal.
func (p *path) mayWiden(depth int) bool {
	if depth < p.fixed || depth >= len(p.levels) {
		return false
	}
	level := p.levels[depth]
	return level != "+" && level != "#" && level != ownID && level != ownUser
}

// A family is the paths that have the same levels before some depth.
type family struct {
	members  []*path
	siblings int // how many distinct literals they have at that depth
}

// rootFamilies returns the families at depth 0.
func rootFamilies(paths []*path) []family {
	var reading, writing family
	for _, p := range paths {
		if p.reads {
			reading.members = append(reading.members, p)
		} else {
			writing.members = append(writing.members, p)
		}
	}
	return []family{reading, writing}
}

// childFamilies splits families by their level at depth, and returns the families of the next
// depth. It leaves out those with one member, which have no siblings.
func childFamilies(parents []family, depth int) (children []family) {
	for _, parent := range parents {
		byLevel := map[string][]*path{}
		for _, p := range parent.members {
			if depth+1 < len(p.levels) {
				byLevel[p.levels[depth]] = append(byLevel[p.levels[depth]], p)
			}
		}
		for _, members := range byLevel {
			if len(members) > 1 {
				children = append(children, family{members, countSiblings(members, depth+1)})
			}
		}
	}
	return children
}

func countSiblings(members []*path, depth int) int {
	literals := map[string]bool{}
	for _, p := range members {
		if p.mayWiden(depth) {
			literals[p.levels[depth]] = true
		}
	}
	return len(literals)
}

// widenCrowded replaces by "+" each level that has more than most siblings, from left to right.
func widenCrowded(paths []*path, most int) {
	families := rootFamilies(paths)
	for depth := 1; len(families) > 0; depth++ {
		families = childFamilies(families, depth-1)
		for _, f := range families {
			if f.siblings <= most {
				continue
			}
			for _, p := range f.members {
				if p.mayWiden(depth) {
					p.levels[depth] = "+"
				}
			}
		}
	}
}

// mostSiblings returns the largest number of siblings that any level has.
func mostSiblings(paths []*path) (most int) {
	families := rootFamilies(paths)
	for depth := 1; len(families) > 0; depth++ {
		families = childFamilies(families, depth-1)
		for _, f := range families {
			most = max(most, f.siblings)
		}
	}
	return most
}

// isPattern reports whether a recorded topic may stand for other topics than itself.
func isPattern(topic string) bool { return strings.ContainsAny(topic, "+"+ownID) }

// standsFor reports whether a recorded topic stands for a topic or a filter of a client.
func standsFor(pattern string, topic []byte, clientID string) bool {
	if pattern[0] == '+' && len(topic) > 0 && topic[0] == '$' { // No wildcard matches it.
		return false
	}
	for {
		level, restOfPattern, patternGoesOn := strings.Cut(pattern, "/")
		end := slices.Index(topic, '/')
		topicGoesOn := end >= 0
		if !topicGoesOn {
			end = len(topic)
		}
		if !levelStandsFor(level, topic[:end], clientID) || patternGoesOn != topicGoesOn {
			return false
		}
		if !patternGoesOn {
			return true
		}
		pattern, topic = restOfPattern, topic[end+1:]
	}
}

func levelStandsFor(level string, actual []byte, clientID string) bool {
	switch level {
	case "+":
		return string(actual) != "#"
	case ownID:
		return string(actual) == clientID && fitsPlaceholder(clientID)
	}
	return string(actual) == level
}

// fitsPlaceholder reports whether %c or %u matches a level that equals this value.
func fitsPlaceholder(value string) bool {
	return value != "" && value[0] != '$' && !strings.ContainsAny(value, "+#/")
}

// replaceLevels replaces the levels from one depth on that equal a value by a placeholder.
func (p *path) replaceLevels(from int, value, placeholder string) {
	if !fitsPlaceholder(value) {
		return
	}
	for depth := from; depth < len(p.levels); depth++ {
		if p.levels[depth] == value {
			p.levels[depth] = placeholder
		}
	}
}
