package broker

import (
	"context"
	"errors"
	"strings"

	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// A client may subscribe to a feed before that exists. Its subscription is then an ordinary one.
// The feed adopts it later, so that the client need not know that it has come too early.

// AdoptFeeds turns the ordinary subscriptions of a connected client into those of the feeds that
// the sources have for them now. It does not wait. The broker does the same when a client returns.
func (s Session) AdoptFeeds() {
	if c := s.sub.conn.Load(); c != nil {
		adoptFeeds(c)
	}
}

// adoptFeeds looks for ordinary subscriptions of c that have a feed by now, and starts a goroutine
// that replaces them. A Link has no feeds.
func adoptFeeds(c *conn) {
	if len(c.b.options.Load().Feeds) == 0 || !c.ns.hasClients() {
		return
	}
	var early []earlySubscription
	for _, filter := range c.sub.filters.All() {
		if e, ok := findEarly(c, filter); ok {
			early = append(early, e)
		}
	}
	if len(early) == 0 {
		return
	}
	set := withFeeds(c)
	c.Lock()
	defer c.Unlock()
	if set.ctx.Err() == nil { // The connection has not ended, so neither has the broker.
		c.b.wg.Go(func() { set.adoptAll(early) })
	}
}

// earlySubscription is an ordinary subscription for which there is a feed.
type earlySubscription struct {
	store.Subscription
	feed *Feed
}

// findEarly reports whether the subscription with this filter, which has the mount point, is an
// ordinary one for which a source has a feed now.
func findEarly(c *conn, filter string) (e earlySubscription, ok bool) {
	_, rest, _ := topic.SplitShare(filter)
	// The sources need the filter as the client has sent it: with $share, without the mount point.
	requested := filter
	if point := c.ns.MountPoint; point != "" {
		requested = strings.TrimSuffix(filter, rest) + strings.TrimPrefix(rest, point)
	}
	if !strings.HasPrefix(requested, "$") {
		return e, false
	}
	has, ok := c.b.router.Find(c.sub, filter)
	if !ok || isFeedSubscription(has.Options) {
		return e, false
	}
	e.Subscription = store.Subscription{Filter: filter, Options: has.Options, ID: has.ID}
	options := mqtt.SubscribeOptions(has.Options)
	subscription := mqtt.Subscription{Filter: requested, Options: options}
	e.feed = lookUpFeedAs(c, subscription, FeedRequest{Adopted: true}).feed
	return e, e.feed != nil
}

func (s *feedSet) adoptAll(early []earlySubscription) {
	c := s.c
	var panicked error
	defer func() {
		if panicked != nil {
			c.Close(panicked)
		}
	}()
	defer c.containPanic(&panicked, nil)
	for _, e := range early {
		// The subscription stays as it is if the client may not have the feed.
		if err := s.adopt(e); err != nil && !errors.Is(err, errNotDue) {
			forgetFilters(c, e.feed)
		}
	}
	startFeeds(c)
}

var errNotDue = errors.New("the subscription has changed meanwhile")

// adopt replaces an ordinary subscription by that of its feed.
func (s *feedSet) adopt(e earlySubscription) error {
	c := s.c
	subscription := subscriptionOf(c, e.feed, mqtt.SubscribeOptions(e.Options), e.ID)
	if err := s.mayAdopt(e.feed, subscription); err != nil {
		return err
	}
	isOrdinary := func() bool {
		has, ok := c.b.router.Find(c.sub, e.Filter)
		return ok && !isFeedSubscription(has.Options)
	}
	if err := s.open(e.feed, subscription, isOrdinary); err != nil {
		return err
	}
	// With the same filter, open has replaced the ordinary subscription. Otherwise it is removed
	// here.
	if e.Filter == subscription.Filter || !s.takeTurn(s.ctx) {
		return nil
	}
	defer s.endTurn()
	_, err := s.commit(func(bt *batch) { c.unsubscribe(bt, e.Filter) })
	return err
}

// mayAdopt asks for the rights to a feed, and checks the limits.
func (s *feedSet) mayAdopt(feed *Feed, subscription store.Subscription) error {
	c := s.c
	ctx, cancel := context.WithTimeout(s.ctx, feedOpenTime)
	defer cancel()
	if err := consultFeed(ctx, c, feed, subscription.Options); err != nil {
		return err
	}
	bt := c.b.newBatch()
	defer bt.finish(nil)
	qos := mqtt.SubscribeOptions(subscription.Options).QoS()
	if !mayUseFeed(c, bt, feed, Access{Action: ActionSubscribe, QoS: qos}) {
		bt.reasonString = "" // No packet tells the client.
		return mqtt.NotAuthorized
	}
	return s.mayAdd(bt, subscription.Filter)
}
