package broker

import (
	"iter"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// A Subscriber is a session with one of its subscriptions.
type Subscriber struct {
	Session      Session
	Subscription store.Subscription
}

// Filters returns each filter that has subscriptions, with their number, in no order. A group of a
// shared subscription has a filter of its own, which begins with $share. The filters are those
// inside the broker, with the mount point.
//
// It takes no snapshot, and the loop may take its time: filters that come or go meanwhile may be
// there or not. A million filters take about half a second.
func (b *Broker) Filters() iter.Seq2[string, int] { return b.router.Index().Filters }

// Subscribers returns the sessions that have subscribed to a filter as Filters returns it, in no
// order. For a shared subscription these are the members of the group, in the order of their turns.
func (b *Broker) Subscribers(filter string) []Subscriber {
	found := b.router.Index().Subscribers(filter)
	all := make([]Subscriber, len(found))
	for i, s := range found {
		options := shownOptions(s.Options)
		all[i] = Subscriber{
			Session{b, s.Key}, store.Subscription{Filter: filter, Options: options, ID: s.ID},
		}
	}
	return all
}

// MatchingFilters returns the filters of all subscriptions that match a topic name, in no order.
// Their [Broker.Subscribers] are those who get a message to this topic, as far as the Authorizer
// allows it. Of a shared subscription only one member gets it.
func (b *Broker) MatchingFilters(name string) []string { return b.router.MatchingFilters(name) }

// NeverMatched reports whether it is certain that this broker has routed no message to a filter, as
// Filters returns it, since its start. Retained messages that follow a SUBSCRIBE do not count.
func (b *Broker) NeverMatched(filter string) bool {
	if _, _, shared := topic.SplitShare(filter); shared && b.mode.inCluster() {
		return false // the publisher's node does the matching
	}
	// The reader of a feed fetches its messages, so none is routed to it.
	return !b.router.HasMatched(filter) && !b.options.Load().reservedByFeed(SplitTenant(filter))
}
