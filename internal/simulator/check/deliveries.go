package check

import (
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
)

// checkDeliveries looks at what each session has got: whether it was entitled to it, whether it has
// got it unchanged and once, and in which order.
func (m *model) checkDeliveries() {
	for _, s := range m.sessions {
		got := newInbox()
		for _, d := range s.deliveries {
			if d.Payload == "" || strings.HasPrefix(d.Topic, "$SYS/") {
				continue
			}
			m.count("a delivery")
			sub := s.subscriptionOf(d)
			v := violation{
				at: d.At, site: s.client.Site, connection: d.Connection, delivery: d,
				subscription: sub,
			}
			origins := m.origins(d, s.client.Site, s.client.Space)
			if !m.isEntitled(s, origins, v) || sub == nil {
				continue
			}
			switch {
			case d.Retain, sub.source == fromQueue:
				m.checkUnchanged(origins, v)
			case s.mayBeRenewed && sub.source != live:
				// A new session reads a stream from its beginning.
			default:
				m.checkArrival(got, arrival{d.ID, d.Topic}, origins, sub.source != shared, v)
			}
		}
	}
}

// inbox has what one receiver has got so far.
type inbox struct {
	seen  map[arrival][]*history.Delivery
	order orderCheck
}

func newInbox() *inbox {
	return &inbox{seen: make(map[arrival][]*history.Delivery), order: make(orderCheck)}
}

// checkArrival asks that a delivery is unchanged, no repetition, and in its order. It then puts it
// into the inbox.
func (m *model) checkArrival(
	got *inbox, key arrival, origins []*publication, isOrdered bool, v violation,
) {
	m.checkUnchanged(origins, v)
	m.checkOnce(origins, got.seen[key], v)
	if isOrdered && len(got.seen[key]) == 0 && len(origins) == 1 {
		v.publication = origins[0]
		m.checkOrder(got.order, v)
	}
	got.seen[key] = append(got.seen[key], v.delivery)
}

// checkUnchanged judges only a delivery whose way is certain.
func (m *model) checkUnchanged(origins []*publication, v violation) {
	if len(origins) == 1 {
		v.publication = origins[0]
		m.checkContent(v)
	}
}

// isEntitled reports a delivery that no publication and no subscription explain.
func (m *model) isEntitled(s *session, origins []*publication, v violation) bool {
	d := v.delivery
	v.rule = unexpected
	for _, p := range origins {
		v.publication = p
		for _, sub := range s.subscriptions {
			// A message that a feature stores has the QoS that it had there.
			hasRightQoS := d.QoS == sub.qosOf(p) || p.route == byBridge && d.QoS <= sub.request.QoS
			if sub.mayGet(p, d.At, d.Retain) && hasRightQoS && (p.retain || !d.Retain) {
				return !m.reportExpired(p, v)
			}
		}
	}
	if all := m.byID[d.ID]; v.publication == nil && len(all) > 0 {
		v.publication = all[0]
	}
	m.report(v, "%s has got %.80s on %s at QoS %d, but no message and no subscription fit that time, "+
		"QoS and retain flag", s.client.ID, d.Payload, d.Topic, d.QoS)
	return false
}

func (m *model) reportExpired(p *publication, v violation) bool {
	d, expiry := v.delivery, p.message.Expiry
	isLate := expiry > 0 && d.At > p.latest+expiry+2*moment
	if !isLate || !m.isTimely(p, d) || m.mayShowDateTwice(d.At) ||
		m.wasShownAtAStart(p.earliest) {
		return false
	}
	m.report(v, "%s has got %v after it had expired", d.Connection.Client.ID, p)
	return true
}

// isTimely reports whether a delivery has left the broker just before it arrived, for the first
// time, and whether the broker has got its message only once.
func (tl *timeline) isTimely(p *publication, d *history.Delivery) bool {
	return p.route == direct && !p.repeatable && !d.Dup &&
		tl.calmFor(d.Connection.Client, d.At-moment, d.At)
}

// checkOnce reports a message that arrives more often than it was published.
func (m *model) checkOnce(origins []*publication, earlier []*history.Delivery, v violation) {
	if len(earlier) < len(origins) {
		return
	}
	v.rule, v.publication, v.earlier = duplicate, origins[0], earlier[len(earlier)-1]
	v.copies, v.earlierCopies = len(earlier)+1, earlier
	// Two receivers at one instant have no order. The one that has never answered was the first.
	if v.earlier.At == v.delivery.At && v.delivery.Acked == never {
		v.earlier, v.delivery = v.delivery, v.earlier
	}
	if i := slices.IndexFunc(origins, func(p *publication) bool { return p.repeatable }); i >= 0 {
		v.publication = origins[i]
	}
	m.report(v, "%s has got %v again", v.receiver(), v.publication)
}

// receiver names who has got the violation's delivery.
func (v *violation) receiver() string {
	if v.object != nil {
		return "the " + string(v.object.Kind) + " " + v.object.Name
	}
	return v.delivery.Connection.Client.ID
}

// orderCheck has the newest message that a receiver has got from each publisher.
type orderCheck map[lane]*publication

// lane has the messages whose order is kept.
type lane struct {
	publisher *history.Client
	route     route
	// Messages at QoS 1 and 2 that come directly, or by one flow, keep their order across topics.
	// For them, topic is empty or the name of the flow.
	topic string
	qos0  bool
	delay time.Duration // Of two delayed messages with the same delay, the older is due first.
}

// checkOrder reports the first delivery of a message if a newer one has come before it.
func (m *model) checkOrder(order orderCheck, v violation) {
	p := v.publication
	key := lane{publisher: p.publisher(), route: p.route, topic: p.topic, delay: p.message.Delay}
	if key.delay > 0 && (p.route != byDelay || !m.keepsDatesInOrder(p.site)) {
		return
	}
	key.qos0 = p.message.QoS == 0 || p.qos == 0 || v.subscription != nil && v.delivery.QoS == 0
	if key.qos0 && p.message.QoS > 0 {
		return // It has changed its lane on the way.
	}
	isLive := v.subscription != nil && v.subscription.source == live
	// flows.md: a webhook gets a request for each message, in the order of each topic.
	switch {
	case key.qos0:
	case p.route == direct && isLive:
		key.topic = ""
	case p.route == byFlow && p.parent.route == direct && isLive:
		key.topic = p.flow.Name
	}
	newest := order[key]
	if newest == nil || !precedes(p.message, newest.message) {
		if newest == nil || newest.message.Number < p.message.Number && !p.message.IsWill {
			order[key] = p
		}
		return
	}
	v.rule, v.other = outOfOrder, newest
	m.report(v, "%s has got %v after the newer %s", v.receiver(), p, newest.message.ID)
}

// precedes reports whether a client's message must be routed before another one of that client.
func precedes(a, b *history.Message) bool {
	switch {
	case b.IsWill:
		return false
	case a.IsWill:
		return successorAnswered(a.Connection) <= b.Sent
	case a.Connection == b.Connection:
		return a.Number < b.Number
	}
	return a.Acknowledged() && a.Answered <= b.Sent
}

// successorAnswered returns when a later connection of the same client was first accepted.
func successorAnswered(conn *history.Connection) time.Duration {
	for next := following(conn); next != nil; next = following(next) {
		if next.Accepted() {
			return next.Answered
		}
	}
	return never
}
