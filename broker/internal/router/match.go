package router

import (
	"slices"
	"strings"

	"github.com/uniomq/unio/broker/internal/filterset"
	"github.com/uniomq/unio/broker/internal/mount"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// Matches are the subscriptions that a message matches. They keep their memory for the next
// message, so that matching allocates nothing. Only one goroutine uses them.
type Matches[S comparable] struct {
	topic.Matches[S]
	// firstMatch has the index in Subs of each session's first match, while duplicates are removed.
	firstMatch map[S]int
}

// MatchFilters sets m to all subscriptions whose filters match a topic name, including those that
// Match would leave out.
func (r *Router[S, W]) MatchFilters(name []byte, m *Matches[S]) {
	m.Reset()
	r.index.Match(name, &m.Matches)
}

// Match sets m to the subscriptions that may get a message to a topic name. If audience is not
// empty, the message is only for the sessions whose client ids begin with it.
func (r *Router[S, W]) Match(name []byte, audience string, m *Matches[S]) {
	m.Marks = &r.matched
	r.MatchFilters(name, m)
	switch {
	case audience != "":
		r.keepAudience(audience, m)
	case !r.mounts.IsUnused(name) && r.mounts.MayHide(name):
		r.removeHidden(name, m)
	}
}

// keepAudience keeps one match for each session whose client id begins with a prefix, and no
// shared subscription.
func (*Router[S, W]) keepAudience(prefix string, m *Matches[S]) {
	m.Groups = slices.Delete(m.Groups, 0, len(m.Groups))
	kept := m.Subs[:0]
	for _, s := range m.Subs {
		clientID, _ := store.SplitKey(s.Key.Key())
		isSame := func(k topic.Subscription[S]) bool { return k.Key == s.Key }
		if strings.HasPrefix(clientID, prefix) && !slices.ContainsFunc(kept, isSame) {
			kept = append(kept, s)
		}
	}
	m.Subs = slices.Delete(m.Subs, len(kept), len(m.Subs))
}

// removeHidden removes the matches that a mount point hides. A client below one gets no topic that
// is empty for it, and its leading wildcards do not match a topic that begins with $ for it
// [MQTT-4.7.2-1].
func (r *Router[S, W]) removeHidden(name []byte, m *Matches[S]) {
	// A match does not tell its filter. So all matches of the sessions in question are removed, and
	// their filters are tested one by one.
	inQuestion := make(map[S]bool)
	m.Subs = slices.DeleteFunc(m.Subs, func(s topic.Subscription[S]) bool {
		_, point := store.SplitKey(s.Key.Key())
		if mount.SeesDollar(point, name) || mount.IsBlank(point, name) {
			inQuestion[s.Key] = true
		}
		return inQuestion[s.Key]
	})
	for session := range inQuestion {
		_, point := store.SplitKey(session.Key())
		for _, filter := range session.Filters().All() {
			if filterset.IsShared(filter) || mount.Hides(point, filter, name) ||
				!topic.Match(filter, name) {
				continue
			}
			if s, ok := r.Find(session, filter); ok {
				m.Subs = append(m.Subs, s)
			}
		}
	}
}

// maxFirstMatches is the size above which the map firstMatch is not used again, because a map
// never gives memory back.
const maxFirstMatches = 1024

// RemoveDuplicates leaves one match to each session that wants one copy of a message: that with
// the highest QoS [MQTT-3.3.5-1, MQTT-3.3.4-2].
func (*Router[S, W]) RemoveDuplicates(m *Matches[S]) {
	wantsOneCopy := func(s topic.Subscription[S]) bool { return s.Key.WantsOneCopy() }
	// A session can only match more than once if different filters match the topic.
	if m.Filters <= 1 || !slices.ContainsFunc(m.Subs, wantsOneCopy) {
		return
	}
	if m.firstMatch == nil {
		m.firstMatch = make(map[S]int)
	}
	kept := m.Subs[:0]
	for _, s := range m.Subs {
		if wantsOneCopy(s) {
			if i, ok := m.firstMatch[s.Key]; ok {
				if qosOf(s.Options) > qosOf(kept[i].Options) {
					kept[i] = s
				}
				continue
			}
			m.firstMatch[s.Key] = len(kept)
		}
		kept = append(kept, s)
	}
	if len(m.firstMatch) > maxFirstMatches {
		m.firstMatch = nil
	}
	clear(m.firstMatch)
	clear(m.Subs[len(kept):])
	m.Subs = kept
}

func qosOf(options byte) byte { return mqtt.SubscribeOptions(options).QoS() }
