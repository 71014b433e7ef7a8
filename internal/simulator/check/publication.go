package check

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/internal/stream/pace"
	"github.com/uniomq/unio/topic"
)

// fanOut has the publications of all messages.
type fanOut struct {
	*timeline
	publications []*publication
	byID         map[string][]*publication
	byTopic      map[place][]*publication
	places       []place // They are the keys of byTopic, in a fixed order.
	// hasWriter has the places at which a client has published a retained message.
	hasWriter map[place]bool
}

// place is a topic at a site, with the prefix of its space.
type place struct {
	site  int
	topic string
}

func newFanOut(tl *timeline) *fanOut {
	f := &fanOut{
		timeline: tl, byID: make(map[string][]*publication),
		byTopic: make(map[place][]*publication), hasWriter: make(map[place]bool),
	}
	for _, c := range tl.Clients {
		for _, message := range c.Messages {
			if message.Retain {
				f.hasWriter[place{c.Site, c.Space.Prefix() + message.Topic}] = true
			}
		}
	}
	for _, c := range tl.Clients {
		for _, message := range c.Messages {
			f.addMessage(message)
		}
	}
	return f
}

// route says how a message has come to a place.
type route int

const (
	direct route = iota
	byDelay
	byShadow
	byFlow
	byBridge
)

// publication is a message at one place: where its client has published it, or where a bridge, a
// flow or another feature has taken it from there.
type publication struct {
	message *history.Message
	place
	qos    byte
	retain bool
	route  route
	flow   *history.Object // It is the flow whose result this is, or nil.
	line   plan.BridgeLine // It is the line by which the bridge has brought the message.
	parent *publication    // It is nil unless a feature has published the parent again.

	// The site has routed the message no sooner than earliest. If it is certain, the site must have
	// routed it by latest. It may have done so up to until.
	earliest, latest, until time.Duration
	certain                 bool
	// repeatable says that the site may have routed the message more than once.
	repeatable bool
}

func (p *publication) String() string {
	kind := "message"
	if p.message.IsWill {
		kind = "will"
	}
	via := [...]string{"", "delayed ", "shadow's response to ", "flow's result for ", "bridged "}
	return fmt.Sprintf("the %s%s %s on %s", via[p.route], kind, p.message.ID, p.topic)
}

func (p *publication) publisher() *history.Client { return p.message.Connection.Client }

// arrivalIn returns the publication as the clients of a space see it.
func (p *publication) arrivalIn(space plan.Space) arrival {
	return arrival{p.message.ID, strings.TrimPrefix(p.topic, space.Prefix())}
}

// came returns the publication, of p and its ancestors, that has come by a route, or nil.
func (p *publication) came(by route) *publication {
	for p != nil && p.route != by {
		p = p.parent
	}
	return p
}

// matches reports whether the filter of a space matches the whole name of a topic.
func matches(space plan.Space, filter, name string) bool {
	rest, isInside := strings.CutPrefix(name, space.Prefix())
	return isInside && topic.Match(filter, rest)
}

// matching returns the publications at a site whose topics match the filter of a space.
func (f *fanOut) matching(site int, space plan.Space, filter string) (all []*publication) {
	for _, at := range f.places {
		if at.site == site && matches(space, filter, at.topic) {
			all = append(all, f.byTopic[at]...)
		}
	}
	return all
}

// origins returns the publications that a delivery may be.
func (f *fanOut) origins(d *history.Delivery, site int, space plan.Space) (all []*publication) {
	for _, p := range f.byID[d.ID] {
		if p.place == (place{site, space.Prefix() + d.Topic}) {
			all = append(all, p)
		}
	}
	return all
}

// addMessage adds all publications of a message.
func (f *fanOut) addMessage(message *history.Message) {
	c := message.Connection.Client
	p := &publication{
		message: message, place: place{c.Site, c.Space.Prefix() + message.Topic}, qos: message.QoS,
		retain: message.Retain, earliest: message.Sent, latest: never, until: never,
		repeatable: message.Sends > 1 && (message.QoS == 1 || f.mayOutliveSession(message)),
	}
	switch {
	case message.IsWill:
		if !f.boundWill(p) {
			return
		}
	case message.Acknowledged():
		p.certain, p.latest = true, f.routedBy(c.Site, message.Answered)
	case message.QoS == 0:
		end := message.Sent + moment
		p.certain = f.calmFor(c, message.Sent, end+moment) &&
			f.aliveUntil(message.Connection) > end &&
			f.smallQueueFor(p) == nil
		if p.certain {
			p.latest = end
		}
	case message.Answered != never && message.Sends == 1 &&
		f.calm(c.Site, message.Sent, message.Answered):
		return // It was refused.
	}
	if message.Sends == 1 && !message.IsWill {
		p.until = p.latest
	}
	switch {
	case message.Delay > 0:
		f.addDelayed(p)
	case topic.Match(plan.ShadowRequests, message.Topic):
		response := f.derive(p, byShadow, p.site, p.topic+plan.ShadowAccepted)
		response.qos = 1
		// Its limit may reject it.
		response.certain = response.certain && c.Space != plan.NoisyTenant
		f.add(response)
	default:
		f.add(p)
	}
}

// mayOutliveSession reports whether a client may have sent a message again into a new session. It
// does not know of one that a CONNECT without an answer has begun.
func (f *fanOut) mayOutliveSession(message *history.Message) bool {
	first := message.Connection
	next := following(first)
	for next != nil && next.Accepted() {
		next = following(next)
	}
	return next != nil && next.Sent < message.LastSent && first.Client.Expiry > 0 &&
		(f.hasUncertainDate(message.LastSent) ||
			message.LastSent-message.Sent > time.Duration(first.Client.Expiry)*time.Second-moment)
}

// following returns the client's next connection, or nil.
func following(conn *history.Connection) *history.Connection {
	all := conn.Client.Connections
	if i := slices.Index(all, conn) + 1; i < len(all) {
		return all[i]
	}
	return nil
}

// isSimultaneous reports whether a client has sent a CONNECT so soon after one to another node that
// the nodes cannot tell their order.
func isSimultaneous(conn *history.Connection) bool {
	return slices.ContainsFunc(conn.Client.Connections, func(other *history.Connection) bool {
		return other.Node != conn.Node && followsClosely(conn, other)
	})
}

// waitedBesideAnother is like isSimultaneous, for two CONNECTs to one node.
func waitedBesideAnother(conn *history.Connection) bool {
	return slices.ContainsFunc(conn.Client.Connections, func(other *history.Connection) bool {
		return other.Node == conn.Node && followsClosely(conn, other)
	})
}

// followsClosely reports whether a CONNECT was sent just after one that was never accepted.
func followsClosely(conn, earlier *history.Connection) bool {
	const precision = 25 * time.Millisecond // It includes the way to the node.
	gap := conn.Sent - earlier.Sent
	return !earlier.Accepted() && gap > 0 && gap < precision
}

func (f *fanOut) addDelayed(p *publication) {
	delay := p.message.Delay
	p.route, p.until = byDelay, never
	if f.hasUncertainDate(never) { // A delay is measured between the clocks of two nodes.
		p.latest = never
	} else {
		p.earliest += delay - time.Millisecond
		if f.wrongClocks() > 0 { // Such a node knows the date only to within a round trip.
			p.earliest -= min(delay, moment)
		}
		// What has become due during an outage is a burst, and may wait for a slow subscriber.
		due := min(p.latest+delay, never)
		p.latest = f.calmAfter(p.site, min(due+while, never))
		wait := pace.Patience
		if f.sessionFloor() < pace.MaxBatch {
			wait = pace.BurstPatience // A burst waits for one tiny queue after the other.
		}
		p.latest = min(max(p.latest, f.calmAfter(p.site, due)+wait), never)
	}
	f.add(p)
}

// derive returns the publication that a feature makes of another one.
func (f *fanOut) derive(parent *publication, by route, site int, name string) *publication {
	p := &publication{
		message: parent.message, place: place{site, name}, qos: parent.qos, route: by,
		parent:   parent,
		earliest: parent.earliest, latest: never, until: never, repeatable: parent.repeatable,
		certain: parent.certain && parent.message.Expiry == 0,
	}
	if end := parent.latest + while; f.allCalm(p.earliest, end) && f.smallQueueFor(p) == nil {
		p.latest = min(end, never)
	} else if p.qos == 0 {
		p.certain = false
	}
	return p
}

// add adds a publication, and those that flows and the bridge make of it.
func (f *fanOut) add(p *publication) {
	f.publications = append(f.publications, p)
	f.byID[p.message.ID] = append(f.byID[p.message.ID], p)
	if f.byTopic[p.place] == nil {
		f.places = append(f.places, p.place)
	}
	f.byTopic[p.place] = append(f.byTopic[p.place], p)
	for _, o := range f.Objects {
		if o.Mode == plan.Republish && mayTake(o, p) {
			prefix := o.Space.Prefix()
			result := f.derive(p, byFlow, p.site, prefix+o.OutputPrefix()+p.topic[len(prefix):])
			result.certain = result.certain && mustTake(o, p) && o.Space != plan.NoisyTenant
			result.flow = o
			f.add(result)
		}
	}
	for _, line := range f.setup.Bridge {
		f.cross(p, line)
	}
}

// mayTake reports whether a stream, a queue or a flow may have got a publication.
func mayTake(o *history.Object, p *publication) bool {
	isSelected := !o.OnlyEven || p.message.Value%2 == 0 && !p.message.Clears
	return o.Site == p.site && matches(o.Space, o.Filter, p.topic) &&
		o.Requested <= p.until && isSelected
}

// mustTake reports whether an object must have got a publication for which mayTake is true, and
// must not have lost it to a deletion.
func mustTake(o *history.Object, p *publication) bool {
	return p.certain && !p.message.Clears && p.message.Expiry == 0 && o.Created < p.earliest &&
		o.Deleted == never && !slices.ContainsFunc(o.Absences, func(a history.Period) bool {
		return a.Overlaps(p.earliest-moment, p.latest)
	})
}

// cross adds what a line of the bridge makes of a publication.
func (f *fanOut) cross(p *publication, line plan.BridgeLine) {
	if name, isQueue := strings.CutPrefix(line.Pattern, "$queue/"); isQueue {
		i := slices.IndexFunc(f.Objects, func(o *history.Object) bool { return o.Name == name })
		if i >= 0 && mayTake(f.Objects[i], p) {
			job := f.derive(p, byBridge, 0, f.localTopic(p.topic))
			// Another worker may get it.
			job.qos, job.certain, job.repeatable = line.QoS, false, true
			f.add(job)
		}
		return
	}
	prefixes := line.Prefixes()
	rest, hasPrefix := strings.CutPrefix(p.topic, prefixes[p.site])
	if !line.Leaves(p.site) || !hasPrefix || !topic.Match(line.Pattern, rest) {
		return
	}
	// A message does not go back, unless the bridge gets it as a retained one when it subscribes.
	returns := p.route == byBridge
	if returns && (!p.retain || p.site == local) {
		return
	}
	crossed := f.derive(p, byBridge, 1-p.site, prefixes[1-p.site]+rest)
	crossed.qos, crossed.retain, crossed.line = min(p.qos, line.QoS), p.retain, line
	if !f.bridgeIsCalm(p.earliest, crossed.latest) {
		crossed.latest = never
		crossed.certain = crossed.certain && crossed.qos > 0
		crossed.repeatable = crossed.repeatable || crossed.qos == 1 ||
			crossed.qos == 0 && crossed.site == local
	}
	mayReconnect := !f.bridgeIsCalm(p.earliest, never)
	crossed.certain = crossed.certain && !returns
	if p.retain && crossed.site == local {
		crossed.repeatable = crossed.repeatable || mayReconnect
	} else if p.retain {
		crossed.repeatable = crossed.repeatable || f.mayBeSentAgain(crossed)
	}
	// After a conflict, the clients of the site get the value that has won once more.
	mayWin := returns && line.Direction == "both" && f.hasWriter[p.place]
	crossed.repeatable = crossed.repeatable || mayWin
	if !returns || mayReconnect || mayWin {
		f.add(crossed)
	}
}

// localTopic returns what the lines of the bridge make of a remote topic.
func (f *fanOut) localTopic(name string) string {
	for _, line := range f.setup.Bridge {
		rest, hasPrefix := strings.CutPrefix(name, line.RemotePrefix)
		if line.Direction != "out" && hasPrefix && topic.Match(line.Pattern, rest) {
			return line.LocalPrefix + rest
		}
	}
	return name
}

// bridgeIsCalm reports whether the bridge must have been connected and without a backlog. A full
// queue holds it up, and before MQTT 5.0 makes it connect again.
func (f *fanOut) bridgeIsCalm(from, to time.Duration) bool {
	return f.allCalm(from, to) && !f.hasSmallQueue()
}

func (f *fanOut) hasSmallQueue() bool {
	return slices.ContainsFunc(f.Objects, func(o *history.Object) bool { return o.MaxMessages > 0 })
}

// smallQueueFor returns a queue that may be full, and then refuses a publication. It may be nil.
func (f *fanOut) smallQueueFor(p *publication) *history.Object {
	for _, o := range f.Objects {
		if o.MaxMessages > 0 && mayTake(o, p) {
			return o
		}
	}
	return nil
}
