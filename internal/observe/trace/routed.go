package trace

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clip"
	"github.com/uniomq/unio/topic"
)

const (
	// codeNoSubscribers is the code of an EventRouted whose message no client has subscribed to.
	codeNoSubscribers = 1
	// maxReceivers is how many receivers of a message are named.
	maxReceivers = 10
	// maxNearFilters is how many filters are named for a message without subscribers.
	maxNearFilters = 3
	// filtersPerSecond is how many filters one Reader may compare with topics.
	filtersPerSecond = 100_000
)

// routed is the Tracer's Routed.
func (t *recording) routed(r broker.Routed) {
	text, hasSubscribers := t.describeRoute(r)
	var code byte
	if !hasSubscribers {
		code = codeNoSubscribers
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.end == "" {
		t.event(EventRouted, t.party(identity{}, r.Publisher), code, string(r.Topic), text)
	}
}

// describeRoute says who has got a message. Bridges and flows are named, but are no subscribers.
// Streams and queues count as such, because clients may read them. The trace of a tenant has only
// the sessions of that tenant.
func (t *recording) describeRoute(r broker.Routed) (text string, hasSubscribers bool) {
	var names []string
	count := 0
	for s := range r.Sessions() {
		if t.request.Tenant != "" && s.Tenant() != t.request.Tenant {
			continue
		}
		hasSubscribers = hasSubscribers || !s.Internal() || strings.HasPrefix(s.ID(), broker.LogIDs)
		count++
		if count <= maxReceivers {
			names = append(names, receiverName(s))
		}
	}
	for filter := range r.Groups() {
		if !t.showsFilter(filter) {
			continue
		}
		hasSubscribers = true
		count++
		if count <= maxReceivers {
			names = append(names, "a member of "+clip.End(t.unmount(filter), clip.Name))
		}
	}
	slices.Sort(names)
	if count > maxReceivers {
		names = append(names, fmt.Sprint(count-maxReceivers, " more"))
	}
	switch {
	case r.HasOthers && t.o.Broker.InCluster():
		// TODO: Name the subscribers at other nodes. Only the packets that they get are recorded.
		names = append(names, "the rest of the cluster")
	case r.HasOthers:
		names = append(names, "a service of the broker")
	}
	text = "to " + strings.Join(names, ", ")
	switch {
	case hasSubscribers || r.HasOthers:
		return text, true
	case count > 0:
		return "no client has subscribed, so only " + text, false
	default:
		return "nobody has subscribed", false
	}
}

func receiverName(s broker.Session) string {
	name := clip.End(s.ID(), clip.Name)
	// The id of such a log goes on with stream or queue, and the name, which may have a tenant.
	if rest, isLog := strings.CutPrefix(s.ID(), broker.LogIDs); isLog {
		if levels := strings.Split(rest, "/"); len(levels) > 2 {
			return "the " + levels[0] + " " + levels[1][strings.IndexByte(levels[1], '+')+1:]
		}
	}
	if !s.Internal() && s.Client() == nil {
		return name + " (offline)"
	}
	return name
}

// showsFilter reports whether a filter, which may be shared, is within the tenant of the trace.
func (t *recording) showsFilter(filter string) bool {
	_, plain, _ := topic.SplitShare(filter)
	return strings.HasPrefix(plain, broker.TenantPrefix(t.request.Tenant))
}

// A filterSearch finds the filters that almost match a topic. It goes through all subscriptions, so
// it runs in the goroutine of a Reader, and names fewer filters once it has spent filtersPerSecond.
type filterSearch struct {
	secondBegan time.Time
	spent       int
}

// hint returns the end of the text about a message without subscribers. It is empty if no filter is
// near. name is the topic as the trace shows it.
func (s *filterSearch) hint(t *recording, name string) string {
	if time.Since(s.secondBegan) >= time.Second {
		s.secondBegan, s.spent = time.Now(), 0
	}
	byLikeness := func(a, b string) int {
		return cmp.Or(sharedBytes(b, name)-sharedBytes(a, name), strings.Compare(a, b))
	}
	var nearest []string
	folded := strings.ToLower(name)
	for filter := range t.o.Broker.Filters() {
		s.spent += 1 + (len(filter)+len(name))/64
		if s.spent > filtersPerSecond {
			break
		}
		if !t.showsFilter(filter) {
			continue
		}
		filter = t.unmount(filter)
		_, plain, _ := topic.SplitShare(filter)
		if !topic.Match(plain, name) && isNear(strings.ToLower(plain), folded) {
			nearest = append(nearest, filter)
			slices.SortFunc(nearest, byLikeness)
			nearest = nearest[:min(len(nearest), maxNearFilters)]
		}
	}
	if len(nearest) == 0 {
		return ""
	}
	for i, filter := range nearest {
		nearest[i] = "'" + clip.End(filter, mostText) + "'"
	}
	return "; the nearest filters: " + strings.Join(nearest, ", ")
}

// isNear reports whether a filter would match a topic with at most one level changed, added or
// removed. The two must also have a level or some letters in common, or a/# would be near to all.
func isNear(filter, name string) bool {
	filters, names := strings.Split(filter, "/"), strings.Split(name, "/")
	same := matchingLevels(filters, names)
	filters, names = filters[same:], names[same:]
	for _, skip := range [][2]int{{0, 0}, {1, 1}, {1, 0}, {0, 1}} {
		if len(filters) < skip[0] || len(names) < skip[1] {
			continue
		}
		restOfFilter, restOfName := filters[skip[0]:], names[skip[1]:]
		n := matchingLevels(restOfFilter, restOfName)
		matches := n == len(restOfFilter) && n == len(restOfName) ||
			n < len(restOfFilter) && restOfFilter[n] == "#"
		if matches && (same+n > 0 || sharedBytes(filter, name) > 1) {
			return true
		}
	}
	return false
}

// matchingLevels returns how many levels at the beginning of a filter match those of a topic.
func matchingLevels(filter, name []string) int {
	n := 0
	for n < min(len(filter), len(name)) && (filter[n] == name[n] || filter[n] == "+") {
		n++
	}
	return n
}

// sharedBytes returns how many bytes two texts have in common at their beginnings and their ends.
func sharedBytes(a, b string) int {
	shorter, head, tail := min(len(a), len(b)), 0, 0
	for head < shorter && a[head] == b[head] {
		head++
	}
	for head+tail < shorter && a[len(a)-1-tail] == b[len(b)-1-tail] {
		tail++
	}
	return head + tail
}
