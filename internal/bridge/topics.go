package bridge

import (
	"fmt"
	"slices"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/topic"
)

// topics changes topic names of this broker to those of the other one, and back, by the topic lines
// of a bridge. The first line that matches counts.
type topics []config.BridgeTopic

// newTopics returns the topics for the lines of a bridge. The messages of a shared subscription, a
// queue or a stream arrive without its prefix, so each line that reads one gets further lines
// without the prefix. Those that take all topics come last.
func newTopics(lines []config.BridgeTopic) topics {
	t := slices.Clone(lines)
	var forAll topics
	for _, l := range lines {
		if !l.In {
			continue
		}
		l.Out = false
		filter := l.Remote + l.Pattern
		if n := sharePrefix(filter); n > 0 {
			t = append(t, withoutPrefix(l, n))
		}
		switch n := feedPrefix(filter); {
		case n == len(filter):
			forAll = append(forAll, config.BridgeTopic{In: true, Local: l.Local, Pattern: "#"})
		case n > 0:
			t = append(t, withoutPrefix(l, n))
		}
	}
	return append(t, forAll...)
}

// isJob reports whether a message of the other broker can only have come from a queue there.
func isJob(lines topics, name string) bool {
	readsQueue := slices.ContainsFunc(lines, func(l config.BridgeTopic) bool {
		return l.In && (strings.HasPrefix(l.Remote, "$queue/") ||
			l.Remote == "" && strings.HasPrefix(l.Pattern, "$queue/"))
	})
	if !readsQueue {
		return false
	}
	_, isOrdinary := lines.in(name)
	return !isOrdinary
}

// whyAmbiguous returns a warning if two lines read whole queues or streams into different prefixes.
// A message does not say which of them it has come from.
func whyAmbiguous(lines []config.BridgeTopic) string {
	whole := slices.DeleteFunc(slices.Clone(lines), func(l config.BridgeTopic) bool {
		filter := l.Remote + l.Pattern
		return !l.In || feedPrefix(filter) != len(filter)
	})
	for _, l := range whole {
		if first := whole[0]; l.Local != first.Local {
			return fmt.Sprintf("the messages of %s cannot be told from those of %s, and arrive "+
				"with the same local prefix: add the filter to each, as in %[1]s/jobs/#",
				l.Remote+l.Pattern, first.Remote+first.Pattern)
		}
	}
	return ""
}

// withoutPrefix returns a line without the first n bytes of its filter at the other broker.
func withoutPrefix(l config.BridgeTopic, n int) config.BridgeTopic {
	inRemote := min(n, len(l.Remote))
	l.Remote, l.Pattern = l.Remote[inRemote:], l.Pattern[n-inRemote:]
	return l
}

// feedPrefix returns the length of the two levels that name a queue or a stream, or a position in
// one, with the slash after them if a filter follows. It is 0 for other filters.
func feedPrefix(filter string) int {
	levels := strings.SplitN(filter, "/", 3)
	isFeed := slices.Contains([]string{"$queue", "$stream", "$s", "$history"}, levels[0])
	switch {
	case !isFeed || len(levels) == 1 || levels[1] == "+" || levels[1] == "#":
		return 0
	case len(levels) == 2:
		return len(filter)
	}
	return len(filter) - len(levels[2])
}

// sharePrefix returns the length of $share/GROUP/ at the beginning of a filter, or of $queue/,
// which is the same without a group in EMQX. It is 0 for other filters.
func sharePrefix(filter string) int {
	if rest, ok := strings.CutPrefix(filter, "$share/"); ok {
		if _, rest, ok = strings.Cut(rest, "/"); ok {
			return len(filter) - len(rest)
		}
	}
	return len(filter) - len(strings.TrimPrefix(filter, "$queue/"))
}

// out returns the name that a message of this broker gets at the other one. ok is false if no line
// sends it there.
func (t topics) out(name string) (_ string, ok bool) {
	for i := range t {
		if l := &t[i]; l.Out {
			if there, ok := move(name, l.Local, l.Remote, l.Pattern); ok {
				return there, true
			}
		}
	}
	return name, false
}

// maxQoS returns the highest QoS of the lines that send a message to the other broker. For one that
// a former line has queued, all outgoing lines count.
func (t topics) maxQoS(name string) byte {
	var ofAll, ofMatching byte
	matches := false
	for i := range t {
		l := &t[i]
		if !l.Out {
			continue
		}
		ofAll = max(ofAll, l.QoS)
		if _, ok := move(name, l.Local, l.Local, l.Pattern); ok {
			ofMatching, matches = max(ofMatching, l.QoS), true
		}
	}
	if matches {
		return ofMatching
	}
	return max(ofAll, 1)
}

// twoWay returns a function that reports whether a line brings in a local topic, or nil if no line
// brings in any.
func (t topics) twoWay() func(name string) bool {
	var filters []string
	for _, l := range t {
		if l.In {
			filters = append(filters, l.Local+l.Pattern)
		}
	}
	hasOut := slices.ContainsFunc(t, func(l config.BridgeTopic) bool { return l.Out })
	if len(filters) == 0 || !hasOut {
		return nil
	}
	return func(name string) bool {
		return slices.ContainsFunc(filters, func(f string) bool { return topic.Match(f, name) })
	}
}

// in returns the name that a message of the other broker gets at this one. ok is false if no line
// takes it from there.
func (t topics) in(name string) (_ string, ok bool) {
	for i := range t {
		if l := &t[i]; l.In {
			if here, ok := move(name, l.Remote, l.Local, l.Pattern); ok {
				return here, true
			}
		}
	}
	return name, false
}

// A request names the topic of its response. The response goes the opposite way. So its topic is
// changed by the lines for that way, if one of them matches.

// responseOut returns the response topic of a message to the other broker.
func (t topics) responseOut(name string) string {
	for i := range t {
		if l := &t[i]; l.In {
			if there, ok := move(name, l.Local, l.Remote, l.Pattern); ok {
				return there
			}
		}
	}
	name, _ = t.out(name)
	return name
}

// responseIn returns the response topic of a message from the other broker.
func (t topics) responseIn(name string) string {
	for i := range t {
		if l := &t[i]; l.Out {
			if here, ok := move(name, l.Remote, l.Local, l.Pattern); ok {
				return here
			}
		}
	}
	name, _ = t.in(name)
	return name
}

// move replaces the beginning from of a name by to, if the rest matches the pattern. With an empty
// pattern, from is the whole name.
func move(name, from, to, pattern string) (_ string, ok bool) {
	rest, ok := strings.CutPrefix(name, from)
	switch {
	case !ok:
		return "", false
	case pattern == "":
		return to, rest == ""
	case !topic.Match(from+pattern, name):
		return "", false
	case from == to:
		return name, true
	}
	return to + rest, true
}
