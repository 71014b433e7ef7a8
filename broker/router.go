package broker

import (
	"slices"
	"strings"
	"sync/atomic"

	"github.com/uniomq/unio/broker/internal/filterset"
	"github.com/uniomq/unio/broker/internal/ledger"
	"github.com/uniomq/unio/broker/internal/mount"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// router has the subscriptions of all sessions. It finds those that a message matches, and offers
// the message to each of them: see route.go.
type router struct {
	*environment
	ledger *ledger.Ledger
	// findSession returns the session with a key, or nil. Requests to a Service need no
	// subscription, and find their mailbox this way.
	findSession func(key string) *subscriber

	index   *topic.Index[*subscriber]
	matched topic.Marks  // These are the filters that messages have matched. They need no lock.
	shared  atomic.Int64 // This is the number of shared subscriptions.
}

// find returns the subscription of a session to a filter, which has the mount point.
func (r *router) find(sub *subscriber, filter string) (topic.Subscription[*subscriber], bool) {
	return r.index.Get(filter, sub)
}

// group returns the members of a shared subscription, or nil if it has none.
func (r *router) group(filter string) *topic.Group[*subscriber] { return r.index.Group(filter) }

// subscribe adds a subscription to the index, and reports whether it is new. It replaces a
// subscription of the session to the same filter [MQTT-3.8.4-3].
func (r *router) subscribe(sub *subscriber, s store.Subscription) (added bool) {
	added = r.index.Subscribe(s.Filter,
		topic.Subscription[*subscriber]{Key: sub, ID: s.ID, Options: s.Options})
	if added {
		sub.filters.Add(s.Filter)
		if filterset.IsShared(s.Filter) {
			r.shared.Add(1)
		}
		r.ledger.AddFilterBytes(sub, len(s.Filter))
		sub.chargeFilter(s.Filter, 1)
		r.mode.subscribed(sub, s.Filter)
	}
	return added
}

// unsubscribe removes a subscription from the index, and reports whether there was one.
// [MQTT-3.10.4-2, -3]
func (r *router) unsubscribe(sub *subscriber, filter string) bool {
	if !r.index.Unsubscribe(filter, sub) {
		return false
	}
	if filterset.IsShared(filter) {
		r.shared.Add(-1)
	}
	r.ledger.AddFilterBytes(sub, -len(filter))
	sub.chargeFilter(filter, -1)
	r.mode.unsubscribed(sub, filter)
	return true
}

// match sets bt.matches to the subscriptions that match bt.message.
func (r *router) match(bt *batch) {
	name := bt.message.topic
	bt.matches.Marks = &r.matched
	r.index.Match(name, &bt.matches)
	// A topic with an audience is only for the sessions whose client ids have that prefix.
	if ids := bt.audience(); ids != "" {
		bt.keepAudience(ids)
		return
	}
	// The rest is for clients below a mount point. They get no topic that is empty for them, and
	// their leading wildcards do not match one that begins with $ for them [MQTT-4.7.2-1].
	if r.mounts.IsUnused(name) || !r.mounts.MayHide(name) {
		return
	}
	// A match does not tell its filter, so those of the sessions in question are found again.
	again := make(map[*subscriber]bool)
	subs := slices.DeleteFunc(bt.matches.Subs, func(s topic.Subscription[*subscriber]) bool {
		if point := s.Key.mountPoint(); mount.SeesDollar(point, name) ||
			mount.IsBlank(point, name) {
			again[s.Key] = true
		}
		return again[s.Key]
	})
	for sub := range again {
		for _, filter := range sub.filters.All() {
			_, _, shared := topic.SplitShare(filter)
			if shared || mount.Hides(sub.mountPoint(), filter, name) || !topic.Match(filter, name) {
				continue
			}
			if s, ok := r.find(sub, filter); ok {
				subs = append(subs, s)
			}
		}
	}
	bt.matches.Subs = subs
}

// hasFeed reports whether the session has a subscription with this filter that is for a feed.
func (r *router) hasFeed(sub *subscriber, filter string) bool {
	// The filters of all feeds begin with $, which saves most lookups.
	if !strings.HasPrefix(strings.TrimPrefix(filter, sub.mountPoint()), "$") {
		return false
	}
	s, ok := r.find(sub, filter)
	return ok && isFeedSubscription(s.Options)
}

func (r *router) hasAnyFeed(sub *subscriber) bool {
	return slices.ContainsFunc(sub.filters.All(), func(filter string) bool {
		return r.hasFeed(sub, filter)
	})
}

// isParked reports whether a session is a closed mailbox that Session.Park keeps. The options tell
// its marker from a client's subscription to the same filter.
func (r *router) isParked(sub *subscriber) bool {
	if sub.Ref() == 0 || !sub.filters.Has(parkedMark.Filter) {
		return false
	}
	has, ok := r.find(sub, parkedMark.Filter)
	return ok && has.Options == parkedMark.Options
}

// returnToGroups tells the shared subscriptions of a session that its client or mailbox is back,
// because they skip a member that they have found absent. The caller has set the conn or mailbox.
func (r *router) returnToGroups(s *subscriber) {
	if _, shared := s.filters.Count(); shared == 0 {
		return
	}
	for _, filter := range s.filters.All() {
		if g := r.group(filter); g != nil {
			g.Return(s)
		}
	}
}

// matchingFilters is Broker.MatchingFilters.
func (r *router) matchingFilters(name string) []string {
	var m topic.Matches[*subscriber]
	r.index.Match([]byte(name), &m)
	var all []string
	seen := make(map[string]bool)
	// The matches have no filters, but say how many there are. Mostly the first subscribers have
	// all of them.
	for i := 0; i < len(m.Subs) && len(all) < m.Filters; i++ {
		for _, filter := range m.Subs[i].Key.filters.All() {
			_, _, shared := topic.SplitShare(filter)
			if !shared && !seen[filter] && topic.Match(filter, name) {
				seen[filter] = true
				all = append(all, filter)
			}
		}
	}
	for _, g := range m.Groups {
		all = append(all, g.Shared())
	}
	return all
}

// countMatches returns how many subscriptions match a topic name. A shared one counts once. It
// overwrites bt.matches.
func (r *router) countMatches(bt *batch, name []byte) int {
	bt.matches.Reset()
	r.index.Match(name, &bt.matches)
	return len(bt.matches.Subs) + len(bt.matches.Groups)
}
