package bridge

import (
	"slices"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/topic"
)

// topics changes topic names of this broker to those of the other one, and back, by the topic lines
// of a bridge. The first line that matches counts.
type topics []config.BridgeTopic

// newTopics returns the topics for the lines of a bridge. The messages of a shared subscription
// arrive without its prefix, so each line that makes one gets a second line without the prefix.
func newTopics(lines []config.BridgeTopic) topics {
	t := slices.Clone(lines)
	for _, l := range lines {
		n := sharePrefix(l.Remote + l.Pattern)
		if !l.In || n == 0 {
			continue
		}
		inRemote := min(n, len(l.Remote))
		l.Out, l.Remote, l.Pattern = false, l.Remote[inRemote:], l.Pattern[n-inRemote:]
		t = append(t, l)
	}
	return t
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
