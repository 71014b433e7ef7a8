package api

import (
	"net/netip"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/observe/eventlog"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
)

// candidate is a session, or a gone client, in a pass over all of them.
type candidate struct {
	broker.Session
	client *broker.Client // nil while it is away
	away   broker.Absence
	now    time.Time
	// gone is set for a client without a session. Session is then not valid, so candidate replaces
	// those of its methods that a list needs.
	gone *roster.Client

	roster   *roster.Roster
	eventLog *eventlog.Log
	// departure is why the client left before the start of the broker. It is nil if the client has
	// been connected since, or if the reason is not known.
	departure *timeline.Event
}

// candidateAt returns a candidate that has no session yet.
func (s *Sources) candidateAt(now time.Time) *candidate {
	return &candidate{now: now, roster: s.EventLog.Roster, eventLog: s.EventLog}
}

// candidateOf returns a session as the list of clients has it.
func (s *Sources) candidateOf(session broker.Session, now time.Time) *candidate {
	c := s.candidateAt(now)
	c.look(session)
	return c
}

// look makes c the candidate for a session.
func (c *candidate) look(s broker.Session) {
	c.Session, c.client, c.departure, c.gone = s, s.Client(), nil, nil
	if c.client != nil {
		return
	}
	c.away, _ = s.Absence()
	if !c.away.Restored || c.eventLog == nil || s.Internal() {
		return
	}
	if e := c.eventLog.Departure(s.Key()); e != nil && c.isExplainedBy(e) {
		c.departure = e
		c.away.Since, c.away.Username = e.Time, e.User
	}
}

// isExplainedBy reports whether a disconnect may be the last one of an offline session.
func (c *candidate) isExplainedBy(disconnect *timeline.Event) bool {
	// A restored session without an expiry has at most the time of its last move.
	return c.away.Restored && c.away.Expires.IsZero() || explainsAbsence(disconnect, c.away.Since)
}

// lookAtGone makes c the candidate for a gone client.
func (c *candidate) lookAtGone(gone *roster.Client) {
	c.Session, c.client, c.departure, c.gone = broker.Session{}, nil, nil, gone
	c.away = broker.Absence{Since: gone.Time, Username: gone.User}
}

// Key returns the client id and the mount point.
func (c *candidate) Key() (id, mountPoint string) {
	if c.gone != nil {
		return c.gone.ID, c.gone.MountPoint
	}
	return c.Session.Key()
}

// ID returns the client id.
func (c *candidate) ID() string {
	if c.gone != nil {
		return c.gone.ID
	}
	return c.Session.ID()
}

// Tenant returns the name of the client's tenant, if it has one.
func (c *candidate) Tenant() string {
	if c.gone != nil {
		return c.gone.Tenant
	}
	return c.Session.Tenant()
}

// Traffic returns the counters of the session.
func (c *candidate) Traffic(now time.Time) broker.Traffic {
	if c.gone != nil {
		return broker.Traffic{}
	}
	return c.Session.Traffic(now)
}

// CountSubscriptions counts the subscriptions of the session.
func (c *candidate) CountSubscriptions() (all, shared int) {
	if c.gone != nil {
		return 0, 0
	}
	return c.Session.CountSubscriptions()
}

// lastSeen returns the place in the order of when clients were last seen. Connected clients come
// after all others, in the order in which they have connected.
func (c *candidate) lastSeen() key {
	const afterAnyDate = 1 << 40 // seconds
	seconds := c.since().Unix()
	if c.client != nil {
		seconds += afterAnyDate
	}
	if c.cause() == causeKeepAlive { // Only this cause is worth a look into the roster.
		if disconnect, ok := c.lastDisconnect(); ok {
			seconds = disconnect.LastSeen().Unix()
		}
	}
	return key{Number: float64(seconds)}
}

var causeKeepAlive = reason.Word(broker.EndKeepAlive)

// lastDisconnect returns the event by which an offline client has left, if this node knows it.
func (c *candidate) lastDisconnect() (_ timeline.Event, ok bool) {
	switch {
	case c.gone != nil:
		return c.gone.Event(), true
	case c.departure != nil:
		return *c.departure, true
	case c.roster == nil || c.cause() == "":
		return timeline.Event{}, false
	}
	id, mountPoint := c.Key()
	found := c.roster.Find([]roster.Key{{ID: id, MountPoint: mountPoint}})
	if len(found) == 0 {
		return timeline.Event{}, false
	}
	disconnect := found[0].Event()
	return disconnect, disconnect.Cause == c.cause() && explainsAbsence(&disconnect, c.away.Since)
}

func (c *candidate) state() string {
	if c.client != nil {
		return "connected"
	}
	if c.gone != nil && c.gone.OneTime {
		return stateOneTime
	}
	return "offline"
}

func (c *candidate) since() time.Time {
	if c.client != nil {
		return c.client.ConnectedAt()
	}
	return c.away.Since
}

func (c *candidate) user() string {
	if c.client != nil {
		return c.client.Username
	}
	return c.away.Username
}

func (c *candidate) listener() string {
	if c.client != nil {
		return c.client.Listener
	}
	if c.gone != nil {
		return c.gone.Listener
	}
	return ""
}

func (c *candidate) version() string {
	if c.client != nil {
		return c.client.Version.String()
	}
	return ""
}

// cause returns why the client is away, if that is known.
func (c *candidate) cause() string {
	if c.gone != nil {
		return c.gone.Cause
	}
	if c.departure != nil {
		return c.departure.Cause
	}
	if c.client != nil || c.away.Since.IsZero() || c.away.Restored {
		return ""
	}
	return reason.CauseOfEnd(c.away.Cause)
}

// address returns the IP address. It is not valid if there is none.
func (c *candidate) address() netip.Addr {
	if c.gone != nil {
		address, _ := netip.ParseAddrPort(c.gone.Address) // That of a Unix socket is not valid.
		return address.Addr().WithZone("")
	}
	if c.client == nil {
		return netip.Addr{}
	}
	return c.client.IP()
}

// queue returns what waits for the client. It returns zero if the store fails, which the log tells.
func (c *candidate) queue() broker.Queue {
	if c.gone != nil {
		return broker.Queue{}
	}
	q, err := c.Queue()
	if err != nil {
		return broker.Queue{}
	}
	return q
}
