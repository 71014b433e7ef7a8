package broker

import (
	"slices"
	"strings"

	"github.com/uniomq/unio/broker/internal/router"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// A match is a subscription whose filter matches a message. Its Key is the session.
type match = topic.Subscription[*subscriber]

// subscriptionRouter has the methods of a router.Router. Behind an interface, they are not compiled
// again in each package that can reach a Broker (ADR 109).
type subscriptionRouter interface {
	Subscribe(sub *subscriber, s store.Subscription) (isNew bool)
	Unsubscribe(sub *subscriber, filter string) (existed bool)
	Find(sub *subscriber, filter string) (s match, ok bool)
	Group(filter string) *topic.Group[*subscriber]
	ReturnToGroups(sub *subscriber)

	Match(name []byte, audience string, m *router.Matches[*subscriber])
	MatchFilters(name []byte, m *router.Matches[*subscriber])
	RemoveDuplicates(m *router.Matches[*subscriber])
	OfferToEach(bt *batch, publisher *subscriber, all []match)
	OfferToGroup(bt *batch, m router.SharedMessage[*subscriber], g *topic.Group[*subscriber]) bool
	LikelyMember(g *topic.Group[*subscriber]) (s match, ok bool)

	Index() *topic.Index[*subscriber]
	CountShared() int64
	HasMatched(filter string) bool
	MatchingFilters(name string) []string
}

// messageRouter connects the router to the rest of the broker. It charges subscriptions to their
// accounts, shows messages to the hooks that watch them, and passes requests to their Service.
type messageRouter struct {
	*environment
	subscriptionRouter
	// findSession returns the session with a key, or nil. Requests to a Service need no
	// subscription, and find their mailbox this way.
	findSession func(key string) *subscriber
}

// subscribe adds or replaces a subscription in memory, and reports whether it is new.
func (r *messageRouter) subscribe(sub *subscriber, s store.Subscription) (isNew bool) {
	if s.Options&(storesQoS0|ownLimit) != 0 {
		sub.receiveAsMailbox()
	}
	if sub.isOfClosedLink(s.Options) {
		sub.withLinkRecord()
	}
	if !r.Subscribe(sub, s) {
		return false
	}
	r.ledger.AddFilterBytes(sub, len(s.Filter))
	sub.chargeFilter(s.Filter, 1)
	r.mode.subscribed(sub, s.Filter)
	return true
}

// unsubscribe removes a subscription from memory, and reports whether there was one.
func (r *messageRouter) unsubscribe(sub *subscriber, filter string) (existed bool) {
	if !r.Unsubscribe(sub, filter) {
		return false
	}
	r.ledger.AddFilterBytes(sub, -len(filter))
	sub.chargeFilter(filter, -1)
	r.mode.unsubscribed(sub, filter)
	return true
}

// addSubscription adds a subscription in memory and, if the session is stored, to the store.
func (r *messageRouter) addSubscription(bt *batch, sub *subscriber, s store.Subscription) {
	r.subscribe(sub, s)
	if sub.Ref() != 0 {
		bt.stage().Subscribe(sub.Ref(), s)
	}
}

// removeSubscription removes a subscription of a session from memory and the store, and reports
// whether there was one.
func (r *messageRouter) removeSubscription(bt *batch, sub *subscriber, filter string) bool {
	isFeed := r.hasFeed(sub, filter)
	if !r.unsubscribe(sub, filter) {
		return false
	}
	sub.filters.Remove(filter)
	if isFeed {
		r.endFeed(bt, sub, filter)
	} else if c := sub.conn.Load(); c != nil {
		c.forgetFilter(filter)
	}
	if sub.Ref() != 0 {
		bt.stage().Unsubscribe(sub.Ref(), filter)
	}
	return true
}

// match sets bt.matches to the subscriptions that may get bt.message.
func (r *messageRouter) match(bt *batch) {
	r.Match(bt.message.topic, bt.audience(), &bt.matches)
}

// publish routes bt.message, and returns how many subscriptions matched.
func (r *messageRouter) publish(bt *batch) int {
	if bt.o.Routing != nil {
		bt.o.Routing(bt.message.topic, len(bt.message.payload), bt.date)
	}
	if bt.o.Follower != nil {
		return r.follow(bt)
	}
	return r.route(bt)
}

// route routes bt.message. If RETAIN is set, it first makes the message the retained message of its
// topic. Then it delivers a copy to each matching subscription, and to one member of each matching
// shared subscription. It returns how many subscriptions matched; a shared subscription counts
// once.
func (r *messageRouter) route(bt *batch) int {
	if len(bt.o.taps) > 0 {
		bt.tap()
	}
	return r.mode.route(bt)
}

func (a *alone) route(bt *batch) int {
	if bt.retains() {
		// A client that subscribes before the matching may get the message twice, but never misses
		// it.
		a.retained.retain(bt, &bt.message)
	}
	n := a.router.offerToAll(bt, "")
	for _, g := range bt.matches.Groups {
		if a.router.offerToGroup(bt, g) {
			n++
		}
	}
	return n
}

// offerToAll finds the subscriptions that match bt.message, and delivers a copy to each one that is
// not shared. It returns how many of these there were. The shared ones stay in bt.matches.Groups
// for the caller. If clientID is not empty, only the subscriptions of that client get a copy.
func (r *messageRouter) offerToAll(bt *batch, clientID string) int {
	bt.resetFrames()
	r.match(bt)
	if clientID != "" {
		bt.matches.Subs = slices.DeleteFunc(bt.matches.Subs,
			func(s match) bool { return s.Key.clientID() != clientID })
	}
	if bt.matches.Filters > 1 && !bt.o.AllowDuplicates {
		r.RemoveDuplicates(&bt.matches)
	}
	r.OfferToEach(bt, bt.message.from, bt.matches.Subs)
	// A request to a Service needs no subscription, and counts as one more match.
	if len(bt.o.Services) > 0 && clientID == "" && r.offerToService(bt) {
		return len(bt.matches.Subs) + 1
	}
	return len(bt.matches.Subs)
}

// offerToGroup delivers bt.message to one member of a shared subscription, and reports whether the
// subscription has members for it.
func (r *messageRouter) offerToGroup(bt *batch, g *topic.Group[*subscriber]) (hasMembers bool) {
	m := router.SharedMessage[*subscriber]{
		Topic: bt.message.topic, Publisher: bt.message.from,
		IsOnlyForPresent: bt.isOnlyForPresent(),
	}
	m.Key, m.HasKey = bt.shareKey(g.Shared())
	return r.OfferToGroup(bt, m, g)
}

// offerOnlyToGroup delivers bt.message to one member of the shared subscription with a filter,
// without matching. It reports whether that has members for it.
func (r *messageRouter) offerOnlyToGroup(bt *batch, filter string) (hasMembers bool) {
	bt.resetFrames()
	bt.matches.Reset()
	g := r.Group(filter)
	return g != nil && r.offerToGroup(bt, g)
}

// hasStoredMatch reports whether bt.message would be queued for a stored session that counts.
func (r *messageRouter) hasStoredMatch(bt *batch, counts func(*subscriber) bool) bool {
	r.match(bt)
	isStored := func(s match) bool { return bt.wouldStore(s) && counts(s.Key) }
	for _, g := range bt.matches.Groups {
		if s, ok := r.LikelyMember(g); ok && isStored(s) {
			return true
		}
	}
	return slices.ContainsFunc(bt.matches.Subs, isStored)
}

// wouldStore reports whether bt.message needs space in the store for a subscription.
func (bt *batch) wouldStore(s match) bool {
	if isLog(s) {
		return bt.logNeedsCapacity(s)
	}
	qos := min(bt.message.qos, mqtt.SubscribeOptions(s.Options).QoS())
	return s.Key.Ref() != 0 &&
		(qos > 0 || !s.Key.IsConnected() && bt.o.QueueQoS0 || bt.o.UpgradeOutgoingQoS)
}

// countMatches returns how many subscriptions match a topic name. A shared one counts once. It
// overwrites bt.matches.
func (r *messageRouter) countMatches(bt *batch, name []byte) int {
	r.MatchFilters(name, &bt.matches)
	return len(bt.matches.Subs) + len(bt.matches.Groups)
}

// hasFeed reports whether the session has a subscription with this filter that is for a feed.
func (r *messageRouter) hasFeed(sub *subscriber, filter string) bool {
	// The filters of all feeds begin with $, which saves most lookups.
	if !strings.HasPrefix(strings.TrimPrefix(filter, sub.mountPoint()), "$") {
		return false
	}
	s, ok := r.Find(sub, filter)
	return ok && isFeedSubscription(s.Options)
}

func (r *messageRouter) hasAnyFeed(sub *subscriber) bool {
	return slices.ContainsFunc(sub.filters.All(), func(filter string) bool {
		return r.hasFeed(sub, filter)
	})
}

// isParked reports whether a session is a closed mailbox that Session.Park keeps. The options tell
// its marker from a client's subscription to the same filter.
func (r *messageRouter) isParked(sub *subscriber) bool {
	if sub.Ref() == 0 || !sub.filters.Has(parkedMark.Filter) {
		return false
	}
	has, ok := r.Find(sub, parkedMark.Filter)
	return ok && has.Options == parkedMark.Options
}
