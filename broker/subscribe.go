package broker

import (
	"errors"
	"fmt"
	"net"

	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// handleSubscribe handles a SUBSCRIBE. It first adds the subscriptions to the index. So the client
// misses no message that is published while the broker looks for the retained messages. The broker
// sends SUBACK after the store has the subscriptions.
// [MQTT-2.2.1-6, MQTT-2.3.1-7, MQTT-3.8.4-1, -2, -4, -5, -7, MQTT-3.9.3-1]
func (c *conn) handleSubscribe(frame []byte, bt *batch) error {
	var p mqtt.Subscribe
	if err := p.Decode(c.version, frame); err != nil {
		return err
	}
	feeds, err := findFeeds(c, bt, &p)
	if err != nil {
		return err
	}
	if err := c.consultFilters(bt, p.Subscriptions, feeds); err != nil {
		return err
	}
	if c.b.options.Load().watched {
		c.reportReceived(new(p)) // a copy, so that p stays on the stack
	}
	// [MQTT-3.8.3-1] One malformed filter makes the whole packet malformed, so all come first.
	for i := range p.Subscriptions {
		s := &p.Subscriptions[i]
		if err := c.checkFilter(s.Filter, s.Options); err != nil {
			return err
		}
	}
	if feeds != nil {
		defer startFeeds(c)
	}
	suback, err := c.subscribeAll(bt, &p, feeds)
	if err != nil {
		return err
	}
	// Retained messages may follow, and must not come before SUBACK.
	if suback.opens {
		c.holdRetained(bt)
	}
	// In a cluster SUBACK also waits until the other brokers know the subscriptions.
	c.b.mode.announce(bt, false)
	bt.acks = append(bt.acks, suback)
	return nil
}

// subscribeAll makes the subscriptions of a packet, and returns its SUBACK. feeds has those filters
// that read a stream or a queue.
func (c *conn) subscribeAll(bt *batch, p *mqtt.Subscribe, feeds foundFeeds) (ack, error) {
	var id uint32
	if p.Properties.Has(mqtt.PropSubscriptionID) {
		id = p.Properties.SubscriptionIDs[0]
	}
	out := ack{
		kind: mqtt.SUBACK, id: p.PacketID, reasons: make([]mqtt.ReasonCode, len(p.Subscriptions)),
	}
	last := lastOf(p.Subscriptions)
	for i := range p.Subscriptions {
		s := &p.Subscriptions[i]
		if last != nil && last[s.Filter] != i {
			continue
		}
		if c.Meter != nil && c.Stopped() { // The rules may make each filter expensive.
			return ack{}, net.ErrClosed
		}
		if !bt.acceptsFilter(s.Filter) {
			out.reasons[i] = mqtt.TopicFilterInvalid
			continue
		}
		opens := true
		if found, isFeed := feeds[s.Filter]; isFeed {
			out.reasons[i] = found.subscribe(c, bt, *s, id)
		} else {
			filter := c.mountFilter(s.Filter)
			out.reasons[i], opens = c.subscribe(bt, filter, s.Options, id)
			if out.reasons[i].Failed() {
				c.forgetFilter(filter)
			}
		}
		out.opens = out.opens || opens
		out.adoptReason(bt)
	}
	c.answerReplaced(p.Subscriptions, last, out.reasons)
	return out, nil
}

// answerReplaced sets the reason codes of the filters that occur again later in their packet. They
// fail with the last one, and otherwise get their own QoS. last is the result of lastOf.
func (c *conn) answerReplaced(
	all []mqtt.Subscription, last map[string]int, reasons []mqtt.ReasonCode,
) {
	for i, s := range all {
		switch j := last[s.Filter]; {
		case j <= i:
		case reasons[j].Failed():
			reasons[i] = reasons[j]
		default:
			reasons[i] = mqtt.ReasonCode(min(s.Options.QoS(), byte(c.ns.MaxQoS)))
		}
	}
}

// lastOf returns the last index of each filter in a packet. If a filter occurs more than once, only
// the last one counts, as if a later SUBSCRIBE had replaced the earlier ones. lastOf returns nil if
// there is only one filter.
func lastOf(all []mqtt.Subscription) map[string]int {
	if len(all) == 1 {
		return nil
	}
	last := make(map[string]int, len(all))
	for i := range all {
		last[all[i].Filter] = i
	}
	return last
}

// holdRetained makes the retained messages of new subscriptions wait until SUBACK is sent. For a
// stored session of a broker that is alone, the first of them go to the session's queue in the same
// transaction as the subscriptions.
func (c *conn) holdRetained(bt *batch) {
	c.Lock()
	defer c.Unlock()
	c.withBacklog().HoldForSuback()
	if c.sub.Ref() != 0 && c.phase < session.Closing {
		c.sendRetained(bt)
	}
}

// acceptsFilter reports whether the broker accepts a filter that has passed checkFilter.
func (bt *batch) acceptsFilter(filter string) bool {
	_, rest, _ := topic.SplitShare(filter)
	return topic.Levels(rest) <= bt.o.MaxTopicLevels && topic.ValidFilter(filter) == nil
}

var errSharedNoLocal = fmt.Errorf("a shared subscription with No Local: %w", mqtt.ProtocolError)

// checkFilter returns an error if a filter makes the whole SUBSCRIBE or UNSUBSCRIBE malformed, or a
// protocol error. Before 5.0 there are no shared subscriptions, so an invalid $share filter is no
// such error there.
func (c *conn) checkFilter(filter string, o mqtt.SubscribeOptions) error {
	err := topic.ValidFilter(filter)
	if err != nil && (c.version == mqtt.V5 || !errors.Is(err, topic.ErrShare)) {
		return fmt.Errorf("%w: %w", err, mqtt.MalformedPacket)
	}
	if _, _, shared := topic.SplitShare(filter); shared && o.NoLocal() {
		return errSharedNoLocal // [MQTT-3.8.3-4]
	}
	if c.version < mqtt.V5 && tooLong(c.ns, filter) {
		return errMountedTooLong
	}
	return nil
}

// subscribe adds one subscription and returns its reason code, and whether retained messages may
// follow SUBACK.
// [MQTT-3.2.2-10, MQTT-3.8.4-4]
func (c *conn) subscribe(
	bt *batch, filter string, o mqtt.SubscribeOptions, id uint32,
) (code mqtt.ReasonCode, retained bool) {
	b := c.b
	group, rest, shared := topic.SplitShare(filter)
	if len(filter) > topic.MaxBytes { // the filter includes the mount point
		return mqtt.TopicFilterInvalid, false
	}
	a := Access{
		Client: c.client, Action: ActionSubscribe, Topic: []byte(rest), Share: group, QoS: o.QoS(),
	}
	rules := b.rechecks.Load()
	if !c.mayChange(bt, a) {
		return mqtt.NotAuthorized, false
	}
	if err := c.mayAdd(bt, filter, shared); err != nil {
		c.reportLimit(bt, filter, err)
		return mqtt.QuotaExceeded, false
	}
	qos := min(o.QoS(), byte(c.ns.MaxQoS))
	// The lowest two bits of the options are the QoS.
	o = o&^3 | mqtt.SubscribeOptions(qos)
	if c.hasBridgeBit() {
		o = o.Bridged()
	}
	s := store.Subscription{Filter: filter, Options: byte(o), ID: id}
	added := b.router.subscribe(c.sub, s)
	if b.rechecks.Load() != rules && !c.mayChange(bt, a) {
		// Recheck was called meanwhile, and may not have seen this subscription
		c.revoke(bt, filter)
		return mqtt.NotAuthorized, false
	}
	if c.sub.Ref() != 0 {
		bt.stage().Subscribe(c.sub.Ref(), s)
		bt.grown += int64(len(filter))
	}
	b.mode.announce(bt, promised(filter, o))
	if event := b.options.Load().Events.Subscribed; event != nil {
		event(c.client, filter, qos)
	}
	// [MQTT-3.3.1-9, -10, -11] a shared subscription gets no retained messages [MQTT-4.8.2]
	if shared || o.RetainHandling() == 2 || o.RetainHandling() == 1 && !added {
		return mqtt.ReasonCode(qos), false
	}
	c.Lock()
	defer c.Unlock()
	// Most filters match no retained message, and then need no search. In a cluster another broker
	// may have one.
	if c.backlog() == nil && c.sub.Ref() == 0 && !b.mode.inCluster() &&
		b.retained.retainsNothing(bt, rest) {
		return mqtt.ReasonCode(qos), false
	}
	c.searchRetained(filter, o, id)
	return mqtt.ReasonCode(qos), true
}

// The errors for which a subscription is refused with QuotaExceeded.
var (
	errMaxSubscriptions       = errors.New("too many subscriptions")
	errMaxSharedSubscriptions = errors.New("too many shared subscriptions")
	errNoCapacityToSubscribe  = errors.New(
		"no room for another subscription: the disk is full, or memory is short")
)

// mayAdd returns an error if the session may not have one more subscription. A client may always
// replace a subscription that it has, because many clients subscribe again after each connect.
func (c *conn) mayAdd(bt *batch, filter string, shared bool) error {
	if err := c.checkFilterLimits(bt, shared); err != nil && !c.sub.filters.Has(filter) {
		return err
	}
	return c.sub.limits.Load().maySubscribe(bt, c.sub, filter)
}

func (c *conn) checkFilterLimits(bt *batch, shared bool) error {
	all, groups := c.sub.filters.Count()
	switch limit, groupLimit := bt.o.MaxSubscriptions, bt.o.MaxSharedSubscriptions; {
	case limit > 0 && all >= limit:
		return byOption("max_subscriptions", limit, errMaxSubscriptions)
	case shared && groupLimit > 0 && groups >= groupLimit:
		return byOption("max_shared_subscriptions", groupLimit, errMaxSharedSubscriptions)
	case c.b.memory.IsShort() || c.sub.Ref() != 0 && c.b.isFull():
		return errNoCapacityToSubscribe
	}
	return nil
}

// reportLimit reports to Events.Limited that a limit refuses a subscription. A v5 client gets the
// error as reason string, if it wants reason strings.
func (c *conn) reportLimit(bt *batch, filter string, err error) {
	if event := bt.o.Events.Limited; event != nil {
		event(c.client, filter, err)
	}
	if c.wantsReasons() {
		bt.reasonString = err.Error()
	}
}

// hasBridgeBit reports whether the client is a bridge that cannot choose its subscription options.
func (c *conn) hasBridgeBit() bool { return c.client.Bridge && c.version < mqtt.V5 }

// applyBridgeBit changes the subscriptions of a resumed session to those of a bridge, if its client
// has set the bridge bit in CONNECT. The client may have subscribed earlier without that bit. If
// the client leaves the bit out next time, the subscriptions stay as they are: the options of a
// subscription stay until the client subscribes again.
func (c *conn) applyBridgeBit(bt *batch) {
	if !c.hasBridgeBit() {
		return
	}
	for _, filter := range c.sub.filters.All() {
		s, ok := c.b.router.Find(c.sub, filter)
		if o := mqtt.SubscribeOptions(s.Options); ok && o.Bridged() != o {
			kept := store.Subscription{Filter: filter, Options: byte(o.Bridged()), ID: s.ID}
			c.b.router.addSubscription(bt, c.sub, kept)
		}
	}
}

// handleUnsubscribe handles an UNSUBSCRIBE [MQTT-3.10.4].
// [MQTT-3.10.4-1, -4, -5, -6]
func (c *conn) handleUnsubscribe(frame []byte, bt *batch) error {
	var p mqtt.Unsubscribe
	if err := p.Decode(c.version, frame); err != nil {
		return err
	}
	c.reportReceived(&p)
	for _, filter := range p.Filters {
		if err := c.checkFilter(filter, 0); err != nil {
			return err
		}
	}
	out := ack{
		kind: mqtt.UNSUBACK, id: p.PacketID, reasons: make([]mqtt.ReasonCode, len(p.Filters)),
	}
	for i, filter := range p.Filters {
		if c.Meter != nil && c.Stopped() { // The rules may make each filter expensive.
			return net.ErrClosed
		}
		if code, handled := unsubscribeFeed(c, bt, filter); handled {
			out.reasons[i] = code
			out.adoptReason(bt)
			continue
		}
		filter = c.mountFilter(filter)
		if len(filter) > topic.MaxBytes {
			out.reasons[i] = mqtt.TopicFilterInvalid
			continue
		}
		group, rest, _ := topic.SplitShare(filter)
		if !c.mayChange(bt, Access{
			Client: c.client, Action: ActionUnsubscribe, Topic: []byte(rest), Share: group,
		}) {
			out.reasons[i] = mqtt.NotAuthorized
			out.adoptReason(bt)
			continue
		}
		if !c.unsubscribe(bt, filter) {
			out.reasons[i] = mqtt.NoSubscriptionExisted
			continue
		}
		c.Lock()
		// A running search for the filter's retained messages ends with UNSUBACK.
		if c.backlog().MarkEnding(filter) {
			out.ends = append(out.ends, filter)
		}
		c.Unlock()
	}
	bt.acks = append(bt.acks, out)
	return nil
}

// unsubscribe removes a subscription of the client, and reports whether there was one.
func (c *conn) unsubscribe(bt *batch, filter string) bool {
	if !c.b.router.removeSubscription(bt, c.sub, filter) {
		return false
	}
	if event := bt.o.Events.Unsubscribed; event != nil {
		event(c.client, filter)
	}
	return true
}
