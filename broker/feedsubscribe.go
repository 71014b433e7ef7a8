package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// This file begins and ends the subscriptions of feeds, and asks for the rights to them.

const (
	// maxFeeds is how many feeds one session may have.
	maxFeeds = 16
	// feedCost is about how many bytes the goroutine and the reader of a feed need.
	feedCost = 32 << 10
	// feedOpenTime is how long Feed.Open may take.
	feedOpenTime = 15 * time.Second
)

var (
	errMaxFeeds   = fmt.Errorf("a session can read at most %d streams and queues", maxFeeds)
	errSharedFeed = fmt.Errorf("a subscription with this prefix cannot be shared, so leave out "+
		"$share and the group: %w", mqtt.SharedSubscriptionsNotSupported)
)

// foundFeed is the answer of the sources about one filter. Both fields are nil for an ordinary one.
type foundFeed struct {
	feed    *Feed
	refusal error
}

func (found foundFeed) isOrdinary() bool { return found.feed == nil && found.refusal == nil }

// foundFeeds has the filters of a SUBSCRIBE that are not ordinary, as the client has sent them.
type foundFeeds map[string]foundFeed

// findFeeds asks the sources about the filters of a SUBSCRIBE. Opening a feed waits, so in an event
// loop it returns errMayWait if there is one.
func findFeeds(c *conn, bt *batch, p *mqtt.Subscribe) (foundFeeds, error) {
	if len(bt.o.Feeds) == 0 {
		return nil, nil
	}
	var all foundFeeds
	for _, s := range p.Subscriptions {
		if !bt.acceptsFilter(s.Filter) {
			continue
		}
		found := lookUpFeed(c, s, p.Properties.User)
		if found.isOrdinary() {
			continue
		}
		if bt.round != nil {
			return nil, errMayWait
		}
		if all == nil {
			all = make(foundFeeds)
		}
		all[s.Filter] = found
	}
	return all, nil
}

// lookUpFeed asks the sources about a valid subscription, as the client has sent it.
func lookUpFeed(c *conn, s mqtt.Subscription, properties []mqtt.UserProperty) foundFeed {
	return lookUpFeedAs(c, s, FeedRequest{Properties: properties})
}

// lookUpFeedAs is lookUpFeed for a request that has only its Properties or Adopted so far.
func lookUpFeedAs(c *conn, s mqtt.Subscription, request FeedRequest) foundFeed {
	o := c.b.options.Load()
	_, rest, shared := topic.SplitShare(s.Filter)
	if shared && o.reservedByFeed(c.client.TenantName(), rest) {
		return foundFeed{refusal: errSharedFeed}
	}
	request.Client, request.MountPoint, request.Filter = c.client, c.ns.MountPoint, s.Filter
	request.QoS = min(s.Options.QoS(), byte(c.ns.MaxQoS))
	feed, err := o.findFeed(request)
	if feed == nil && s.Filter[0] == '$' && c.b.router.hasFeed(c.sub, c.mountFilter(s.Filter)) {
		// The source takes no new readers now, but this one keeps its feed and its cursor.
		request.Resumed = true
		feed, err = o.findFeed(request)
	}
	return foundFeed{feed, err}
}

// subscribe adds the subscription of a feed, and returns its reason code. It waits, and it commits
// what bt has staged. The feed runs after startFeeds.
func (found foundFeed) subscribe(
	c *conn, bt *batch, requested mqtt.Subscription, id uint32,
) mqtt.ReasonCode {
	if found.refusal != nil {
		if event := bt.o.Events.Limited; event != nil { // Before 5.0, SUBACK cannot say why.
			event(c.client, c.mountFilter(requested.Filter), found.refusal)
		}
		return refuseFeed(c, bt, found.refusal)
	}
	feed := found.feed
	s := subscriptionOf(c, feed, requested.Options, id)
	if len(s.Filter) > topic.MaxBytes {
		return mqtt.TopicFilterInvalid
	}
	code := addFeed(c, bt, feed, s)
	if code.Failed() {
		forgetFilters(c, feed)
		return code
	}
	if requested.Filter != feed.Filter {
		// The session may have this filter as an ordinary one, from before the feed existed.
		c.unsubscribe(bt, c.mountFilter(requested.Filter))
	}
	if event := bt.o.Events.Subscribed; event != nil {
		event(c.client, s.Filter, mqtt.SubscribeOptions(s.Options).QoS())
	}
	return code
}

// subscriptionOf returns the subscription that a session keeps for a feed.
func subscriptionOf(
	c *conn, feed *Feed, options mqtt.SubscribeOptions, id uint32,
) store.Subscription {
	qos := min(options.QoS(), byte(c.ns.MaxQoS))
	if feed.Acknowledged {
		qos = min(qos, 1)
	}
	// The two low bits are the QoS. feedMark makes routing skip the subscription.
	options = options&^3 | mqtt.SubscribeOptions(qos) | feedMark
	if c.hasBridgeBit() {
		options = options.Bridged()
	}
	return store.Subscription{Filter: c.mountFilter(feed.Filter), Options: byte(options), ID: id}
}

// addFeed checks the rights and the limits for a subscription, and opens and stores its feed.
func addFeed(c *conn, bt *batch, feed *Feed, s store.Subscription) mqtt.ReasonCode {
	qos := mqtt.SubscribeOptions(s.Options).QoS()
	for _, filter := range feed.Filters {
		if err := c.consultIn(bt, c.toSubscribe(filter, mqtt.SubscribeOptions(qos))); err != nil {
			c.Close(err)
			return mqtt.UnspecifiedError
		}
	}
	rules := c.b.rechecks.Load()
	access := Access{Action: ActionSubscribe, QoS: qos}
	if !mayUseFeed(c, bt, feed, access) {
		return mqtt.NotAuthorized
	}
	set := withFeeds(c)
	if err := set.mayAdd(bt, s.Filter); err != nil {
		c.reportLimit(bt, s.Filter, err)
		return mqtt.QuotaExceeded
	}
	if set.changeOptions(feed, s) {
		c.b.router.addSubscription(bt, c.sub, s)
		return mqtt.ReasonCode(qos)
	}
	bt.commitNow(c) // Earlier messages must not wait, and earlier commands must come first.
	bt.flush()
	c.beginWait()
	// The feed may adopt an ordinary subscription meanwhile, and must then keep its position.
	err := set.open(feed, s, func() bool { return !set.changeOptions(feed, s) })
	c.endWait()
	if errors.Is(err, errNotDue) {
		c.b.router.addSubscription(bt, c.sub, s)
	} else if err != nil {
		return refuseFeed(c, bt, err)
	}
	if c.b.rechecks.Load() != rules && !mayUseFeed(c, bt, feed, access) {
		// Recheck was called meanwhile, and may not have seen this subscription.
		c.unsubscribe(bt, s.Filter)
		return mqtt.NotAuthorized
	}
	return mqtt.ReasonCode(qos)
}

// refuseFeed returns the reason code of an error, and makes its text the reason string.
func refuseFeed(c *conn, bt *batch, err error) mqtt.ReasonCode {
	if c.wantsReasons() {
		bt.reasonString = reasonString(textWithoutCode(err))
	}
	return reason(err, mqtt.UnspecifiedError).In(mqtt.SUBACK)
}

// textWithoutCode returns the text of an error without that of a reason code at its end.
func textWithoutCode(err error) string {
	if code, ok := errors.AsType[mqtt.ReasonCode](err); ok {
		return strings.TrimSuffix(err.Error(), ": "+code.Error())
	}
	return err.Error()
}

// mayUseFeed asks the Authorizer about each of the filters that a feed stands for. It fills in the
// client and the topic of the question a.
func mayUseFeed(c *conn, bt *batch, feed *Feed, a Access) bool {
	a.Client = c.client
	for _, filter := range feed.Filters {
		a.Topic = []byte(filter)
		if !c.mayChange(bt, a) {
			return false
		}
	}
	return true
}

// consultFeed asks the Consultant about each of the filters that a feed stands for.
func consultFeed(ctx context.Context, c *conn, feed *Feed, options byte) error {
	for _, filter := range feed.Filters {
		a := c.toSubscribe(filter, mqtt.SubscribeOptions(options))
		if err := c.consult(ctx, a); err != nil {
			return err
		}
	}
	return nil
}

// forgetFilters tells the Consultant that a feed was refused or has ended. feed may be nil.
func forgetFilters(c *conn, feed *Feed) {
	if feed != nil {
		for _, filter := range feed.Filters {
			c.forgetFilter(filter)
		}
	}
}

// mayAdd returns an error if the session may not have the feed with this filter.
func (s *feedSet) mayAdd(bt *batch, filter string) error {
	c := s.c
	c.Lock()
	isNew, count, cost := s.find(filter) == nil, len(s.running), int64(feedCost)
	for _, f := range s.running {
		if !f.started { // The Meter is not charged for it yet.
			cost += feedCost
		}
	}
	c.Unlock()
	if isNew && count >= maxFeeds {
		return errMaxFeeds
	}
	if isNew && c.Meter != nil {
		if err := c.Meter.CheckMemory(metering.ForCleanSubscription, cost); err != nil {
			return err
		}
	}
	return c.mayAdd(bt, filter, false)
}

// changeOptions gives a running feed the options of a new SUBSCRIBE. It returns false if there is
// no such feed, or if it must be opened again.
func (s *feedSet) changeOptions(requested *Feed, to store.Subscription) bool {
	s.c.Lock()
	defer s.c.Unlock()
	f := s.find(to.Filter)
	if f == nil || requested.Restart &&
		(requested.Continues == nil || !requested.Continues(f.cursor)) {
		return false
	}
	qos := mqtt.SubscribeOptions(to.Options).QoS()
	if requested.Acknowledged && qos != mqtt.SubscribeOptions(f.subscription.Options).QoS() {
		return false // Its reader depends on the QoS.
	}
	f.subscription = to
	return true
}

// open opens a feed, which replaces one with the same filter. For a stored session, it stores the
// subscription and the first cursor in one transaction, and waits for that. If isDue returns false
// at the last moment, open fails with errNotDue.
func (s *feedSet) open(feed *Feed, subscription store.Subscription, isDue func() bool) error {
	c := s.c
	ctx, cancel := context.WithTimeout(s.ctx, feedOpenTime)
	defer cancel()
	reader, err := feed.Open(ctx, nil)
	if err != nil {
		return err
	}
	if !s.takeTurn(ctx) {
		reader.Close()
		return ctx.Err()
	}
	defer s.endTurn()
	if !isDue() {
		reader.Close()
		return errNotDue
	}
	f := s.newFeed(subscription, feed, reader.Cursor())
	f.reader = reader
	c.Lock()
	s.remove(subscription.Filter)
	s.running = append(s.running, f)
	c.Unlock()
	c.b.router.subscribe(c.sub, subscription)
	if c.sub.Ref() == 0 {
		return nil
	}
	_, err = s.commit(func(bt *batch) {
		bt.stage().Subscribe(c.sub.Ref(), subscription)
		s.stageCursors(bt)
	})
	return err
}

// unsubscribeFeed handles a filter of an UNSUBSCRIBE, as the client has sent it, unless the filter
// is an ordinary one.
func unsubscribeFeed(c *conn, bt *batch, requested string) (code mqtt.ReasonCode, handled bool) {
	if requested[0] != '$' || topic.ValidFilter(requested) != nil {
		return 0, false
	}
	filter := c.mountFilter(requested)
	// The session keeps a feed under Feed.Filter, which may differ from what the client has sent.
	if !c.sub.filters.Has(filter) {
		found := lookUpFeed(c, mqtt.Subscription{Filter: requested, Options: 1}, nil)
		if found.feed == nil {
			return mqtt.NoSubscriptionExisted, found.refusal != nil
		}
		filter = c.mountFilter(found.feed.Filter)
	} else if !c.b.router.hasFeed(c.sub, filter) {
		return 0, false
	}
	feed := feedOf(c, filter)
	if feed != nil && !mayUseFeed(c, bt, feed, Access{Action: ActionUnsubscribe}) {
		return mqtt.NotAuthorized, true
	}
	if !c.unsubscribe(bt, filter) {
		return mqtt.NoSubscriptionExisted, true
	}
	return mqtt.Success, true
}

// feedOf returns the feed of a subscription. It is nil while its source cannot find it.
func feedOf(c *conn, filter string) *Feed {
	c.Lock()
	defer c.Unlock()
	if f := feedsOf(c).find(filter); f != nil {
		return f.feed
	}
	return nil
}

// endFeed stops the feed of a subscription that was just removed.
func (r *messageRouter) endFeed(bt *batch, sub *subscriber, filter string) {
	if sub.Ref() != 0 && !r.hasAnyFeed(sub) {
		stageNoCursors(bt, sub)
	}
	c := sub.conn.Load()
	if c == nil {
		return
	}
	c.Lock()
	feed := feedsOf(c).remove(filter)
	c.Unlock()
	forgetFilters(c, feed)
}

// recheckFeed asks the Authorizer about a feed again, and ends it if it is denied. Messages that
// wait only because of it will not be delivered. It reports whether it has ended the feed.
func recheckFeed(c *conn, bt *batch, filter string, options byte) bool {
	feed := feedOf(c, filter)
	existing := Access{
		Action: ActionSubscribe, QoS: mqtt.SubscribeOptions(options).QoS(), Existing: true,
	}
	if feed == nil || mayUseFeed(c, bt, feed, existing) {
		return false
	}
	bt.reasonString = "" // No packet tells the client.
	for _, denied := range feed.Filters {
		c.sub.revoke(denied)
	}
	c.Lock()
	feedsOf(c).remove(filter) // While a client connects, endFeed does not find its connection.
	c.Unlock()
	ended := c.unsubscribe(bt, filter)
	forgetFilters(c, feed)
	return ended
}

// standsFor reports whether a feed of c stands for this filter.
func standsFor(c *conn, filter string) bool {
	c.Lock()
	defer c.Unlock()
	return feedsOf(c).anyFilter(func(other string) bool { return other == filter })
}

// covers reports whether a topic may be that of a message of a feed. s may be nil. The caller holds
// the lock of the connection.
func (s *feedSet) covers(name string) bool {
	return s.anyFilter(func(filter string) bool { return topic.Match(filter, name) })
}

func (s *feedSet) anyFilter(match func(filter string) bool) bool {
	return s != nil && slices.ContainsFunc(s.running, func(f *runningFeed) bool {
		return f.feed != nil && slices.ContainsFunc(f.feed.Filters, match)
	})
}
