package check

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/topic"
)

// audience has the sessions of all clients.
type audience struct {
	*fanOut
	sessions []*session
	// firstSeen has the time at which any client has first got the message with an id.
	firstSeen map[string]time.Duration
	crossings map[*publication]time.Duration // It is a cache: see crossedBy.
	heldUp    map[int]bool                   // It is a cache: see mayHoldUpBridge.
}

func newAudience(f *fanOut) *audience {
	a := &audience{
		fanOut: f, firstSeen: make(map[string]time.Duration),
		crossings: make(map[*publication]time.Duration),
	}
	for _, c := range f.Clients {
		a.addSessions(c)
	}
	return a
}

// session is what a client has had from a CONNACK without a session up to the next such one.
type session struct {
	client        *history.Client
	connections   []*history.Connection // They are the accepted ones.
	subscriptions []*subscription
	deliveries    []*history.Delivery
	// first has the first delivery of each message that was not sent as a retained one.
	first map[arrival]*history.Delivery
	stays []stay // It is a cache: see audience.staysOf.
	// survives says that the session was in use when everything had settled.
	survives bool
	// mayBeRenewed says that the server may have replaced the session without the client knowing.
	mayBeRenewed bool
}

// arrival is a message with a topic as one client sees it.
type arrival struct{ id, topic string }

// source says where a subscription gets its messages.
type source int

const (
	live source = iota
	shared
	fromStream
	fromHistory
	fromQueue
)

// noRetained is the Retain Handling of a subscription that wants no retained messages.
const noRetained = 2

// subscription is a filter of a session, from a SUBSCRIBE to an UNSUBSCRIBE.
type subscription struct {
	session *session
	request *history.Request // It is the first SUBSCRIBE.
	source  source
	filter  string // It lacks a prefix such as $share/NAME/.
	// object is the queue or the stream that the filter names, or the stream that must answer it.
	object   *history.Object
	earliest bool // It reads a stream from its beginning.
	depth    int  // It reads so many old messages of each topic from a history.

	// The subscription may exist from requested to ended, and must exist from granted to ending.
	requested, granted, ending, ended time.Duration
}

func (a *audience) addSessions(c *history.Client) {
	var s *session
	for _, conn := range c.Connections {
		if !conn.Accepted() {
			continue
		}
		wasDiscarded := s != nil && !s.last().Persistent
		// The sessions of a client with bookmarks must together get what one session would.
		if s == nil || !c.Bookmarks && (wasDiscarded || !conn.SessionPresent) {
			s = &session{client: c, first: make(map[arrival]*history.Delivery)}
			a.sessions = append(a.sessions, s)
		} else if last := s.last(); following(last) != conn &&
			(a.mayHaveExpired(last, conn) ||
				c.Expiry > 0 && a.hasUncertainDate(conn.Answered)) {
			// An attempt without an answer may have begun a new session, which this one resumes.
			s.mayBeRenewed = true
			for _, sub := range s.subscriptions {
				sub.granted = never
			}
		}
		s.connections = append(s.connections, conn)
		s.survives = conn.Left > a.Settled && !c.Crashes
		for _, r := range conn.Requests {
			a.addRequest(s, r)
		}
		for _, d := range conn.Deliveries {
			s.deliveries = append(s.deliveries, d)
			a.firstSeen[d.ID] = min(cmp.Or(a.firstSeen[d.ID], never), d.At)
			if key := (arrival{d.ID, d.Topic}); s.first[key] == nil && !d.Retain {
				s.first[key] = d
			}
		}
	}
}

func (s *session) last() *history.Connection { return s.connections[len(s.connections)-1] }

func (a *audience) addRequest(s *session, r *history.Request) {
	var open *subscription
	for _, sub := range s.subscriptions {
		if sub.request.Filter == r.Filter && sub.ended == never {
			open = sub
		}
	}
	if r.Unsubscribe {
		if open != nil {
			open.ending, open.ended = min(open.ending, r.Sent), r.Answered
		}
		return
	}
	if open != nil && open.request.QoS != r.QoS {
		open.ending = min(open.ending, r.Sent)
	}
	if open == nil || open.ending != never {
		if open != nil && !r.Code.Failed() {
			open.ended = r.Answered
		}
		open = &subscription{
			session: s, request: r, requested: r.Sent, granted: never, ending: never, ended: never,
		}
		a.parseFilter(open)
		s.subscriptions = append(s.subscriptions, open)
	}
	// A client that has missed the beginning of a new session still has the packet ids of the old
	// one, and so may take a message at QoS 2 for a duplicate.
	mayDiscard := s.mayBeRenewed && r.QoS == 2
	if !r.Code.Failed() && !mayDiscard {
		open.granted = min(open.granted, r.Answered)
	}
}

// parseFilter sets the source, the filter and the object of a subscription.
func (a *audience) parseFilter(sub *subscription) {
	c, r := sub.session.client, sub.request
	levels := strings.SplitN(r.Filter, "/", 3)
	find := func(is func(*history.Object) bool) {
		for _, o := range a.Objects {
			if o.Site == c.Site && o.Space == c.Space && is(o) {
				sub.object = cmp.Or(sub.object, o)
			}
		}
	}
	switch levels[0] {
	case "$share":
		sub.source, sub.filter = shared, levels[2]
	case "$history":
		sub.source, sub.filter = fromHistory, levels[2]
		sub.depth, _ = strconv.Atoi(levels[1]) // The generator writes a number.
		find(func(o *history.Object) bool { return o.Keep > 0 })
	case "$s":
		sub.source, sub.filter, sub.earliest = fromStream, levels[2], levels[1] == "earliest"
		mayBeChosen := func(o *history.Object) bool {
			return o.Kind == plan.Stream && o.Keep == 0 && includes(o.Filter, sub.filter)
		}
		// A stream with a gap is chosen if it reaches further back.
		find(func(o *history.Object) bool { return mayBeChosen(o) && len(o.Absences) > 0 })
		find(mayBeChosen)
	case "$stream", "$queue":
		sub.source, sub.earliest = fromStream, r.Offset == "earliest"
		if levels[0] == "$queue" {
			sub.source = fromQueue
		}
		find(func(o *history.Object) bool { return o.Name == levels[1] })
		if sub.object != nil {
			sub.filter = sub.object.Filter
		}
		if len(levels) > 2 {
			sub.filter = levels[2]
		}
	default:
		sub.filter = r.Filter
	}
}

// includes reports whether a filter has all topics of another one, for those that are drawn.
func includes(filter, other string) bool {
	start, isOpen := strings.CutSuffix(filter, "#")
	return filter == other || isOpen && strings.HasPrefix(other, start) && other[0] != '$'
}

// qosOf returns the QoS at which the subscription gets a publication.
func (sub *subscription) qosOf(p *publication) byte {
	switch sub.source {
	case fromStream, fromHistory:
		return sub.request.QoS
	case fromQueue:
		return min(sub.request.QoS, 1)
	default:
		return min(sub.request.QoS, p.qos)
	}
}

// covers reports whether the subscription must have existed when a publication was routed.
func (sub *subscription) covers(p *publication) bool {
	return sub.granted < p.earliest && (sub.ending == never || p.latest < sub.ending) &&
		!sub.excludes(p)
}

// excludes reports whether the option No Local applies to a publication.
func (sub *subscription) excludes(p *publication) bool {
	return sub.request.NoLocal && p.route == direct && p.publisher() == sub.session.client
}

// mayGet reports whether the subscription may have been given a publication by a time.
func (sub *subscription) mayGet(p *publication, by time.Duration, isRetained bool) bool {
	// What is stored may be older than the subscription, and a group passes on what a member
	// leaves.
	isOnlyNew := sub.source == live || sub.source == fromStream && !sub.earliest
	isInTime := isRetained || !isOnlyNew || sub.requested <= p.until
	isWanted := !sub.excludes(p) || p.message.IsWill
	if isRetained {
		isWanted = sub.request.RetainHandling != noRetained
	}
	return matches(sub.session.client.Space, sub.filter, p.topic) && sub.requested <= by &&
		p.earliest <= min(by, sub.ended) && isInTime && isWanted
}

// subscriptionOf returns the latest subscription that a delivery may belong to, or nil.
func (s *session) subscriptionOf(d *history.Delivery) *subscription {
	for _, sub := range slices.Backward(s.subscriptions) {
		if sub.requested <= d.At && topic.Match(sub.filter, d.Topic) {
			return sub
		}
	}
	return nil
}

// got returns the session's first delivery of a publication, or nil.
func (s *session) got(p *publication) *history.Delivery {
	return s.first[p.arrivalIn(s.client.Space)]
}

// isBusy reports whether a session has got so many messages in a period that more may have waited.
func (s *session) isBusy(from, to time.Duration) bool {
	const many = 100
	since := func(t time.Duration) int {
		i, _ := slices.BinarySearchFunc(s.deliveries, &history.Delivery{At: t}, byTime)
		return i
	}
	return since(to)-since(from) >= many
}

// keepsUp reports whether the session had a connection throughout a period, in which its client has
// read and acknowledged at once, and nothing was disturbed.
func (a *audience) keepsUp(s *session, from, to time.Duration) bool {
	return s.client.AckDelay == 0 && a.calmFor(s.client, from, to) &&
		slices.ContainsFunc(s.connections, func(conn *history.Connection) bool {
			return conn.Answered <= from && to < min(a.aliveUntil(conn), a.Settled+while)
		})
}

// endOf returns when the server must have ended a session.
func (a *audience) endOf(s *session) time.Duration {
	conn := s.last()
	if replaced := successorAnswered(conn); replaced != never {
		return a.calmAfter(s.client.Site, replaced+moment)
	}
	if conn.Persistent || s.client.Space == plan.NoisyTenant {
		return never
	}
	return a.calmAfter(s.client.Site, min(conn.Ended+moment, never))
}

// passesOn reports whether a member's session must give a message to another member when it ends.
func (a *audience) passesOn(sub *subscription, p *publication) bool {
	s := sub.session
	return sub.qosOf(p) == 1 && !s.client.Persistent &&
		a.calmFor(s.client, p.earliest, min(s.last().Ended, a.Settled)+while)
}

// workersOf returns the subscriptions to a queue.
func (a *audience) workersOf(o *history.Object) (all []*subscription) {
	for _, s := range a.sessions {
		for _, sub := range s.subscriptions {
			if sub.source == fromQueue && sub.object == o {
				all = append(all, sub)
			}
		}
	}
	return all
}

func (a *audience) hasArrived(p *publication) bool {
	return slices.ContainsFunc(a.sessions,
		func(s *session) bool { return s.client.Site == p.site && s.got(p) != nil })
}

// firstWith returns the session's first subscription to a filter.
func (s *session) firstWith(filter string) *subscription {
	return s.subscriptions[slices.IndexFunc(s.subscriptions,
		func(sub *subscription) bool { return sub.filter == filter })]
}
