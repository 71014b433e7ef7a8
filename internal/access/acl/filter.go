package acl

import (
	"errors"
	"fmt"
	"strings"

	"github.com/uniomq/unio/internal/lib/filters"
	"github.com/uniomq/unio/topic"
)

// A Filter is the parsed topic filter of a rule.
type Filter struct {
	text   string
	match  Match
	levels []level
	marked bool // whether there are placeholders
	// share means that the filter also decides about shared subscriptions by their full filter; see
	// ParseRoleFilter.
	share bool
	// exceptAll means that the filter does not match a subscription to #.
	exceptAll bool
}

// Match says how the filter of a rule is compared with the filter of a subscription. Topic names
// are always matched as in MQTT.
type Match uint8

// The ways to compare filters.
const (
	// Same requires the filter of the subscription to be equal to the rule's filter.
	Same Match = iota
	// Covers requires that the rule's filter matches every topic that the filter of the
	// subscription matches.
	Covers
	// Overlaps requires that both filters match at least one common topic.
	Overlaps
	// Wild requires any wildcard in the filter of the subscription. The rule's filter is ignored.
	// Wild is only for actions on subscriptions.
	Wild
	// byLevel is the comparison of mosquitto-go-auth. It takes the whole filter of a subscription,
	// with $share/GROUP/, as a topic name. Wildcards also match a first level that begins with $.
	byLevel
)

// A level is one level of a Filter.
type level struct {
	text   string // the text to match, if parts is nil
	parts  []part // only if the level has placeholders
	single bool   // the level is +
	rest   bool   // the level is #
}

// Errors in filters that package topic does not report.
var (
	errManyValues = errors.New("%g and %{ATTRIBUTE} may have several values: expected at most one of them in a topic filter, and none in other values")
	errTooDeep    = fmt.Errorf("expected a filter of at most %d levels", topic.MaxLevels+1)
)

// literalFilter returns a filter without placeholders. A percent sign has no special meaning in it.
func literalFilter(text string) Filter {
	f, _ := newFilter(text, Covers, readNone)
	return f
}

// ParseFilter parses a filter with the placeholders %u and %c, as in Mosquitto. Other percent signs
// have no special meaning.
func ParseFilter(text string, m Match) (Filter, error) { return parseFilter(text, m, readACL) }

// ParseRoleFilter parses a filter of dynamic security. %u and %c are placeholders only if they are
// a whole level, and not with Same. A filter that begins with $share applies to shared
// subscriptions of that group. Other filters apply to the topics of shared subscriptions, too, but
// can only deny them. The right to read a topic does not include the right to take messages away
// from a group.
func ParseRoleFilter(text string, m Match) (Filter, error) {
	var read reader
	if m == Same {
		read = readNone
	}
	f, err := parseFilter(text, m, read)
	f.share = true
	return f, err
}

// AnyWild returns a filter that matches all subscriptions with wildcards.
func AnyWild() Filter { return Filter{text: "any with wildcards", match: Wild} }

// readLevel recognizes placeholders that are a whole level.
func readLevel(level string) reader {
	if level == "%u" || level == "%c" {
		return readACL
	}
	return readNone
}

// readNone recognizes no placeholders.
func readNone(string) (placeholder, int, error) { return placeholder{}, 0, nil }

// parseFilter parses a filter. If read is nil, readLevel is used.
func parseFilter(text string, m Match, read reader) (Filter, error) {
	// A filter with a wrong $share matches nothing, which does no harm.
	if err := topic.ValidFilter(text); err != nil && !errors.Is(err, topic.ErrShare) {
		return Filter{}, err
	}
	if topic.Levels(text) > topic.MaxLevels+1 {
		return Filter{}, errTooDeep
	}
	return newFilter(text, m, read)
}

func newFilter(text string, m Match, read reader) (Filter, error) {
	f := Filter{text: text, match: m}
	several := 0
	for s := range strings.SplitSeq(text, "/") {
		l := level{text: s, single: s == "+", rest: s == "#"}
		known := read
		if known == nil {
			known = readLevel(s)
		}
		parts, marked, err := splitParts(s, known)
		if err != nil {
			return Filter{}, err
		}
		if marked {
			f.marked = true
			l.parts = parts
			for _, p := range parts {
				if p.ph.many() {
					several++
				}
			}
		} else if len(parts) == 1 {
			l.text = parts[0].text // here doubled percent signs are single
		}
		f.levels = append(f.levels, l)
	}
	if several > 1 {
		return Filter{}, errManyValues
	}
	return f, nil
}

// dollar reports whether the filter matches topics that begin with $. [MQTT-4.7.2-1]
func (f *Filter) dollar() bool { return strings.HasPrefix(f.text, "$") }

// matchesFilter compares the rule's filter with the filter of a subscription. A value with a slash
// would match several levels, so it can make a rule deny but never allow. A value with a wildcard
// matches nothing, because no valid topic name contains wildcards.
func (f *Filter) matchesFilter(fa *facts, asked, share string, allow bool) bool {
	if share != "" && (f.share || f.match == byLevel) {
		if strings.HasPrefix(f.text, "$share/") || f.match == byLevel {
			asked = "$share/" + share + "/" + asked
		} else if allow {
			return false
		}
	}
	for own := range f.expansions(fa, allow, f.longestMatch(asked)) {
		// A client must not get access to topics that begin with $ because its own value begins
		// with $.
		if strings.HasPrefix(own, "$") && !f.dollar() {
			continue
		}
		var ok bool
		switch f.match {
		case Same:
			ok = own == asked
		case Covers:
			ok = filters.Covers(own, asked)
		case Overlaps:
			ok = filters.Overlaps(own, asked)
		case Wild:
			ok = hasWildcard(asked)
		case byLevel:
			ok = matchesByLevel(own, asked) && (asked != "#" || !f.exceptAll)
		}
		if ok {
			return true
		}
	}
	return false
}

// literal returns the text of a filter without placeholders.
func (f *Filter) literal() string {
	if f.levels != nil && !strings.Contains(f.text, "%") {
		return f.text
	}
	texts := make([]string, len(f.levels))
	for i := range f.levels {
		texts[i] = f.levels[i].text
	}
	return strings.Join(texts, "/")
}
