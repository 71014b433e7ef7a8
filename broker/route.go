package broker

import (
	"bytes"
	"math"
	"net/netip"
	"slices"

	"github.com/uniomq/unio/broker/internal/mount"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// message is one application message while the broker routes it. Its slices may point into a read
// buffer, which is valid only until the batch ends. kept makes a copy that can be stored or queued.
type message struct {
	topic     []byte
	payload   []byte
	forwarded []byte // encoded properties that subscribers get unchanged
	expiry    uint32 // Message Expiry Interval, seconds; see hasExpiry
	qos       byte
	retain    bool
	hasExpiry bool
	origin    store.Origin
	hops      uint8
	matched   bool // batch.memo and batch.lent are about this message
	unstored  bool // there is no room in the store, so only connected clients get the message
	// the publisher's session; nil: the message is not from a client of this broker
	from      *subscriber
	clientID  string
	username  string
	listener  string
	publisher *Client // nil: the message is not from a client
	// the stored session whose shard has the message in its outbox first: see Cluster. 0: none
	outbox store.Ref
	// wasDelayed says that the message leaves DelayedLog.
	wasDelayed bool
	stored     *store.Message // the copy that kept has made; nil: there is none yet
}

// kept returns a copy of bt.message that stays valid after the batch. It makes the copy once, and
// counts its memory.
func (bt *batch) kept() *store.Message {
	m := &bt.message
	if m.stored == nil {
		body := bytes.Join([][]byte{m.payload, m.forwarded}, nil) // does not clear it first
		n := len(m.payload)
		s := new(store.Message)
		bt.describeMessage(s)
		s.Topic, s.Payload, s.Properties = string(m.topic), body[:n:n], body[n:]
		m.stored = s
		bt.grown += int64(len(m.topic) + len(body))
	}
	return m.stored
}

// describeMessage sets s to bt.message without its topic, and without copying: s is valid only as
// long as the slices of bt.message are.
func (bt *batch) describeMessage(s *store.Message) {
	m := &bt.message
	*s = store.Message{
		Payload: m.payload, Properties: m.forwarded, ClientID: m.clientID, Username: m.username,
		Listener: m.listener, QoS: m.qos, Retain: m.retain, Origin: m.origin, Hops: m.hops,
		Accepted: bt.date,
	}
	if m.hasExpiry {
		s.Expires = s.Accepted + 1000*int64(m.expiry)
	}
	if bt.keepsAddress(m.retain) {
		s.Address = bt.addressOf(m.publisher)
	}
	bt.addAttributes(s, m.publisher)
}

// addAttributes gives a message the attributes of its publisher, which may be nil.
func (bt *batch) addAttributes(m *store.Message, c *Client) {
	if bt.o.KeepAttributes == nil || c == nil || len(c.Attributes) == 0 {
		return
	}
	if bt.attributed != c {
		bt.attributed, bt.attributes = c, bt.o.KeepAttributes(c)
	}
	m.SetAttributes(bt.attributes)
}

// addressOf returns the IP address of a client, or nil if it has none. c may be nil. Messages that
// follow each other share the result.
func (bt *batch) addressOf(c *Client) *netip.Addr {
	if c == nil {
		return nil
	}
	ip := c.IP()
	if !ip.IsValid() {
		return nil
	}
	if bt.address == nil || *bt.address != ip {
		bt.address = new(ip)
	}
	return bt.address
}

// resetRouting removes the encoded frames and the matches of the message that was routed before.
func (bt *batch) resetRouting() {
	for i := range bt.frames {
		bt.frames[i].ok = false
	}
	bt.matches.Reset()
}

// loadStored sets bt.message to a message from the store, or from the program that the broker is
// part of.
func (bt *batch) loadStored(s *store.Message) {
	m := &bt.message
	*m = message{
		topic: []byte(s.Topic), payload: s.Payload, forwarded: s.Properties, qos: s.QoS,
		retain:   s.Retain,
		clientID: s.ClientID, username: s.Username, listener: s.Listener, origin: s.Origin,
		hops: s.Hops, stored: s,
	}
	if s.Expires != 0 {
		m.hasExpiry, m.expiry = true, bt.remaining(s)
	}
}

// remaining returns how many seconds of the message's expiry interval are left, rounded up
// [MQTT-3.3.2-6].
func (bt *batch) remaining(m *store.Message) uint32 {
	left := bt.b.calendar.Expires(m, bt.date) - bt.date
	if m.Accepted != 0 {
		left = min(left, m.Expires-m.Accepted) // the message may be younger than the batch
	}
	return uint32(min(max(left+999, 0)/1000, math.MaxUint32)) // somebody may set the clock back
}

// publish routes bt.message, and returns how many subscriptions matched.
func (r *router) publish(bt *batch) int {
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
// once. [MQTT-3.3.2-3]
func (r *router) route(bt *batch) int {
	if len(bt.o.taps) > 0 {
		bt.tap()
	}
	return r.mode.route(bt)
}

func (alone) route(bt *batch) int {
	b, m := bt.b, &bt.message
	if bt.retains() {
		// before matching: a client that subscribes in between may get the message twice, but never
		// misses it
		b.retained.retain(bt, m)
	}
	n := b.router.offerToAll(bt, "")
	for _, g := range bt.matches.Groups {
		if b.router.offerToGroup(bt, g) {
			n++
		}
	}
	return n
}

// offerToAll finds the subscriptions that match bt.message, and delivers a copy to each one that is
// not shared. It returns how many of these there were. The shared ones stay in bt.matches.Groups
// for the caller. If clientID is not empty, only the subscriptions of that client get a copy.
func (r *router) offerToAll(bt *batch, clientID string) int {
	bt.resetRouting()
	r.match(bt)
	if clientID != "" {
		bt.matches.Subs = slices.DeleteFunc(bt.matches.Subs,
			func(s topic.Subscription[*subscriber]) bool { return s.Key.clientID() != clientID })
	}
	if bt.matches.Filters > 1 && !bt.o.AllowDuplicates &&
		slices.ContainsFunc(bt.matches.Subs, beforeV5) {
		bt.removeDuplicates()
	}
	for i := range bt.matches.Subs {
		r.deliver(bt, &bt.matches.Subs[i])
	}
	// A request to a Service needs no subscription, and counts as one more match.
	if len(bt.o.Services) > 0 && clientID == "" && r.offerToService(bt) {
		return len(bt.matches.Subs) + 1
	}
	return len(bt.matches.Subs)
}

// HasRoom reports whether the broker accepts messages that it must store. Publish does not ask.
func (b *Broker) HasRoom() bool { return b.hasCapacity() }

// hasStoredMatch reports whether bt.message would be queued for a stored session that counts.
func (r *router) hasStoredMatch(bt *batch, counts func(*subscriber) bool) bool {
	m := &bt.message
	bt.matches.Reset()
	r.match(bt)
	stored := func(s topic.Subscription[*subscriber]) bool {
		if isLog(&s) {
			return bt.logNeedsCapacity(&s) && counts(s.Key)
		}
		return s.Key.Ref() != 0 && (min(m.qos, mqtt.SubscribeOptions(s.Options).QoS()) > 0 ||
			s.Key.target() == nil && bt.o.QueueQoS0 || bt.o.UpgradeOutgoingQoS) && counts(s.Key)
	}
	for _, g := range bt.matches.Groups {
		if s, ok := pick(g); ok && stored(s) {
			return true
		}
	}
	return slices.ContainsFunc(bt.matches.Subs, stored)
}

// removeDuplicates removes matches, so that a client before v5 gets only one copy of the message.
// It keeps the client's match with the highest QoS [MQTT-3.3.5-1]. A client can only match more
// than once if different filters match the topic. [MQTT-3.3.4-2]
func (bt *batch) removeDuplicates() {
	subs := bt.matches.Subs
	if bt.seen == nil {
		bt.seen = make(map[*subscriber]int)
	}
	kept := subs[:0]
	for _, s := range subs {
		if beforeV5(s) {
			if i, ok := bt.seen[s.Key]; ok {
				if mqtt.SubscribeOptions(s.Options).QoS() >
					mqtt.SubscribeOptions(kept[i].Options).QoS() {
					kept[i] = s
				}
				continue
			}
			bt.seen[s.Key] = len(kept)
		}
		kept = append(kept, s)
	}
	if len(bt.seen) > manySeen {
		bt.seen = nil
	}
	clear(bt.seen)
	clear(subs[len(kept):])
	bt.matches.Subs = kept
}

// beforeV5 reports whether the client of a subscription speaks MQTT 3.1 or 3.1.1.
func beforeV5(s topic.Subscription[*subscriber]) bool { return s.Key.isBeforeV5.Load() }

// manySeen is the number of entries above which the map bt.seen is not used again, because a map
// never gives memory back.
const manySeen = 1024

// pick returns the member of a shared subscription that offerToGroup will probably choose. That may
// choose another one if this member cannot take the message.
func pick(g *topic.Group[*subscriber]) (topic.Subscription[*subscriber], bool) {
	s, ok := g.PickPresent(isPresentMember,
		func(s topic.Subscription[*subscriber]) bool { return s.Key.target() != nil })
	if !ok {
		s, ok = g.Pick(func(topic.Subscription[*subscriber]) bool { return true })
	}
	return s, ok
}

// Results of offer that are not a DropCause.
const (
	delivered = dropCauses + iota // the message was sent, or waits for the client
	// the client must not get the message, or has gone; this does not count as a drop
	skipped
)

// offerToGroup delivers bt.message to one member of a shared subscription [MQTT-4.8.2-4], and
// reports whether the subscription has members. It prefers the next connected member that can take
// the message. If there is none, it chooses the next offline member whose session can store it, and
// then one that takes an extra message. If no member can take the message, it counts as one drop.
func (r *router) offerToGroup(bt *batch, g *topic.Group[*subscriber]) (members bool) {
	lost, loser := skipped, (*subscriber)(nil)
	for pass, connected := range [...]bool{true, false, true} {
		bt.lastResort = pass == 2
		// The third pass lets a message exceed a full output, so it helps only after that cause.
		if bt.lastResort && lost != DropBufferFull {
			break
		}
		taken := bt.pickMember(g, connected, func(s topic.Subscription[*subscriber]) bool {
			if bt.arrival != nil && bt.excludes(s.Key) {
				return false
			}
			members = true
			if s.Key.target() != nil != connected {
				return false
			}
			fate := r.offer(bt, &s, g.Shared())
			if fate < dropCauses {
				lost, loser = fate, s.Key
			}
			return fate == delivered
		})
		if taken {
			return true
		}
	}
	if lost < dropCauses {
		r.drop(loser, lost, string(bt.message.topic), bt.message.clientID)
	}
	// Offline members were not visited if they cannot get the message, but they count.
	return members || bt.isOnlyForPresent() && g.Len() > 0
}

// deliver delivers a copy of bt.message to one subscription, and counts a drop if that fails.
func (r *router) deliver(bt *batch, s *topic.Subscription[*subscriber]) {
	if fate := r.offer(bt, s, ""); fate < dropCauses {
		r.drop(s.Key, fate, string(bt.message.topic), bt.message.clientID)
	}
}

// offer delivers a copy of bt.message to one subscription, or returns why it does not: skipped or a
// DropCause. group names the shared subscription that s belongs to, or is empty. Another member of
// the group can take the message instead, so for a group offer refuses at once what would be
// dropped later. [MQTT-3.1.2-5, MQTT-4.5.0-1, MQTT-4.6.0-5, -6, MQTT-4.8.2-3]
func (r *router) offer(bt *batch, s *topic.Subscription[*subscriber], group string) DropCause {
	m, sub, o := &bt.message, s.Key, mqtt.SubscribeOptions(s.Options)
	if o.NoLocal() && sub == m.from {
		return skipped // [MQTT-3.8.3-3]
	}
	// Logs and flows skip a bridge's replays, and some flows skip wills and cleared topics.
	if m.mayBeNoNews() && m.isNoNewsFor(s) {
		return skipped
	}
	// A feed pulls its messages from a log. A mount point hides its $ topics from wildcards, which
	// match has checked only for subscriptions that are not shared.
	if isFeedSubscription(s.Options) ||
		group != "" && mount.Hides(sub.mountPoint(), group, m.topic) {
		return skipped
	}
	// In a cluster, a Parcel that has arrived is only for the sessions of its places. A message
	// that was accepted here may reach the session later, by the Parcel that is being made.
	switch {
	case bt.arrival != nil:
		if bt.excludes(sub) || o.NoLocal() && sub.hasPublished(bt.kept()) {
			return skipped
		}
	case bt.parcel != nil && bt.addsToParcel(sub):
		return delivered
	}
	if box := sub.mailbox.Load(); box != nil && !box.wants(bt) {
		return skipped
	}
	// In a cluster the message is retained only later, so a running search for retained messages
	// must not send the topic's older one after it.
	if m.retain && r.mode.sharesStore() && group == "" && r.counters.retainedPending.Load() > 0 {
		if c := sub.conn.Load(); c != nil {
			c.Lock()
			c.backlog().Supersede(m.topic)
			c.Unlock()
		}
	}
	qos := bt.o.deliveryQoS(m.qos, o)
	// This mailbox stores messages at QoS 0, too, so they are queued at QoS 1.
	if o&storesQoS0 != 0 {
		if isLog(s) {
			return bt.appendToLog(s)
		}
		qos = max(qos, 1)
	}
	// [MQTT-3.3.1-12, -13]
	d := &bt.delivery
	*d = store.Delivery{Group: group, QoS: qos, SubscriptionID: s.ID, Retain: m.retain &&
		o.RetainAsPublished()}
	t := sub.target()
	stored := sub.Ref() != 0 && (qos > 0 || t == nil && bt.o.QueueQoS0)
	// The store has no room, so only a connected client gets the message, at QoS 0.
	if stored && m.unstored {
		if t == nil || sub.mailbox.Load() != nil {
			return DropStoreFull
		}
		stored, d.QoS = false, 0
	}
	switch {
	case t == nil && !stored:
		return sub.fateWhileAway()
	case t != nil && (group != "" || !stored): // otherwise conn.sendKept checks later
		if fate := t.judge(bt, d); fate != delivered {
			return fate
		}
	}
	if !stored {
		return t.send(bt, d)
	}
	// Only tenants have a quota for their queues, and the first byte rules out most other topics.
	if m.topic[0] == TenantRoot[0] && bt.refusesDelivery(sub) || bt.lacksMemory(sub) {
		return DropQueueFull
	}
	d.Message = bt.kept()
	bt.enqueue(sub, *d, s.Options)
	if meter := sub.Meter(); meter != nil && bt.source == nil && sub.Tenant() != "" {
		bt.commit.charge(meter, m.size()) // no connection pays for a will, a flow or the API
	}
	// A client's queue takes the message beyond its limit, and the trimmer drops the oldest.
	if bt.o.DropOldest && sub.mailbox.Load() == nil && s.Options&ownLimit == 0 {
		bt.addSlack(sub)
	}
	return delivered
}

// fateWhileAway returns what becomes of a message that is not queued for a session without a
// connection. A client expects to miss it, but the subscribers behind a Link do not.
func (s *subscriber) fateWhileAway() DropCause {
	if box := s.mailbox.Load(); box != nil && box.consumer == nil {
		return DropBufferFull
	}
	return skipped
}

// mayReceive asks the Authorizer whether the client may get a message with this topic name and
// payload size.
func (who *identity) mayReceive(bt *batch, name []byte, size int, d *store.Delivery) bool {
	return bt.judged(ActionReceive, bt.o.may(&Access{
		Client: who.client, Action: ActionReceive, Topic: name, QoS: d.QoS, Retain: d.Retain,
		Size: size,
	}))
}
