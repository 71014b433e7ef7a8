package learn

import (
	"slices"
	"strings"
)

// A path is a topic or a filter whose levels may be widened to "+".
type path struct {
	levels []string
	fixed  int   // how many levels at the beginning stay as they are
	right  right // Paths for different rights are not siblings of each other.
	forced bool  // A level is "+" although the rules of widenVaried would have kept it.
}

// ownUser is like ownID, for the user name. Only suggestions use it.
const ownUser = "\x00u"

func pathOf(topic string, fixed int, op Operation) *path {
	return &path{levels: strings.Split(topic, "/"), fixed: fixed, right: rightOf(op)}
}

func (p *path) String() string { return strings.Join(p.levels, "/") }

// mayWiden reports whether a level exists, is not fixed, and is a literal.
func (p *path) mayWiden(depth int) bool {
	if depth < p.fixed || depth >= len(p.levels) {
		return false
	}
	level := p.levels[depth]
	return level != "+" && level != "#" && !strings.Contains(level, ownID)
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

// minPart is the length of the shortest name that is recognised as a part of a level.
const minPart = 4

// replaceParts is like replaceLevels, but also for a value that a level has between punctuation, as
// in NAME_fb.
func (p *path) replaceParts(from int, value, placeholder string) {
	p.replaceLevels(from, value, placeholder)
	if !fitsPlaceholder(value) || len(value) < minPart {
		return
	}
	for depth := from; depth < len(p.levels); depth++ {
		before, after, found := strings.Cut(p.levels[depth], value)
		isApart := (before == "" || isPunctuation(before[len(before)-1])) &&
			(after == "" || isPunctuation(after[0]))
		if found && isApart && !strings.Contains(p.levels[depth], ownID) {
			p.levels[depth] = before + placeholder + after
		}
	}
}

func isPunctuation(b byte) bool { return strings.IndexByte("-_.:", b) >= 0 }
