// Package migrate converts the data that Mosquitto has stored into the data that Unio stores, and
// reports what it could not take over.
//
// [Plan] does the conversion. It reads and writes no files. The caller reads Mosquitto's file with
// [ReadFile], and passes the result of Plan to disk.Import.
//
// The two brokers differ in two points:
//
//   - Mosquitto delivers a QoS 2 message when its publisher releases it with PUBREL. Unio delivers
//     it when it arrives. So Plan delivers the messages that were received and not released, to the
//     sessions that it takes over. It also keeps their packet identifiers as received: when the
//     publisher connects again, it continues with PUBREL, or with a PUBLISH that Unio recognizes as
//     a repetition.
//   - In Unio, the packet identifiers of the messages in flight to a client always increase.
package migrate

import (
	"fmt"
	"maps"
	"slices"
	"sort"
	"strconv"
	"time"

	"github.com/uniomq/unio/internal/migrate/mosquittodb"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
	"github.com/uniomq/unio/topic"
)

// Options hold the information that is not in Mosquitto's file.
type Options struct {
	Now time.Time // messages and sessions that have expired at this time are not taken over
	// Listener returns the name of the listener with a port. If it is nil or returns "", the port
	// is the name.
	Listener func(port uint16) string
	// MountPoint returns the mount point of the listener with a port. nil means that no listener
	// has a mount point. The file formats 3 and 4 do not say which listener a client used.
	MountPoint func(port uint16) string
	// MaxExpiry is the longest time that a session is kept after its client has disconnected
	// (persistent_client_expiration). 0: no limit.
	MaxExpiry time.Duration
	// Bridges has the local client ids of the bridges. Their sessions never end, although Mosquitto
	// 2.0 stores them without an expiry interval.
	Bridges []string
}

// Plan returns the content for a new store that takes over db, and a report about what was taken
// over. The error is a *mosquittodb.Error.
func Plan(db *mosquittodb.DB, o Options) (*disk.Content, *Report, error) {
	p := &plan{
		o: o, db: db, report: newReport(db),
		messages: make(map[uint64]*store.Message), sessions: make(map[string]*session),
		skipped:  make(map[string]bool),
		retained: make(map[string]*store.Message),
	}
	for _, step := range []func() error{
		p.readMessages, p.readClients, p.readSubscriptions, p.readDeliveries, p.readRetained,
	} {
		if err := step(); err != nil {
			return nil, nil, err
		}
	}
	p.deliverReceived()
	return p.content(), p.report, nil
}

// plan is one call of Plan.
type plan struct {
	o      Options
	db     *mosquittodb.DB
	report *Report
	// by identifier in the file; without messages whose topic is invalid
	messages map[uint64]*store.Message
	sessions map[string]*session // by client id
	skipped  map[string]bool     // ids of clients whose session is not taken over
	order    []*session
	retained map[string]*store.Message // by topic
	received []*store.Message          // QoS 2 messages from clients that were not delivered yet
}

// session is a session that is taken over, with the messages for its client.
type session struct {
	disk.Session
	sent, queued []store.Delivery
}

func (p *plan) readMessages() error {
	for i := range p.db.Messages {
		in := &p.db.Messages[i]
		if err := topic.ValidName(in.Topic); err != nil {
			p.report.skip(messagesInvalid, fmt.Sprintf("%q: %v", in.Topic, err))
			continue
		}
		m := &store.Message{
			Topic: in.Topic, Payload: in.Payload, ClientID: in.ClientID, Username: in.Username,
			Listener: p.listener(in.Port), QoS: in.QoS, Retain: in.Retain,
		}
		if in.Expires != 0 {
			m.Expires = time.Unix(in.Expires, 0).UnixMilli()
		}
		var err error
		if m.Properties, err = forwarded(in.Properties); err != nil {
			return &mosquittodb.Error{
				Offset: in.Offset,
				What:   fmt.Sprintf("message to %q: properties: %v", in.Topic, err),
			}
		}
		p.messages[in.ID] = m
	}
	return nil
}

func (p *plan) listener(port uint16) string {
	if port == 0 {
		return ""
	}
	if p.o.Listener != nil {
		if name := p.o.Listener(port); name != "" {
			return name
		}
	}
	return strconv.Itoa(int(port))
}

// forwarded returns those properties of a message that a broker forwards to the receivers.
func forwarded(properties []byte) ([]byte, error) {
	if len(properties) == 0 {
		return nil, nil
	}
	var p mqtt.Properties
	if err := p.DecodeForwarded(properties); err != nil {
		return nil, err
	}
	return p.AppendForwarded(nil), nil
}

func (p *plan) readClients() error {
	for i := range p.db.Clients {
		in := &p.db.Clients[i]
		expires, ends := p.expires(in)
		expiry := in.Expiry
		if slices.Contains(p.o.Bridges, in.ID) {
			expires, ends, expiry = time.Time{}, false, store.ExpiryNever
		}
		switch {
		case in.ID == "":
			p.report.skip(sessionsUnnamed, strconv.FormatInt(in.Offset, 10))
		case ends:
			p.report.skip(sessionsEnded, strconv.Quote(in.ID))
			p.skipped[in.ID] = true
		case !expires.IsZero() && !p.o.Now.Before(expires):
			p.report.skip(sessionsExpired,
				fmt.Sprintf("%q, %s", in.ID, expires.UTC().Format(time.DateTime)))
			p.skipped[in.ID] = true
		case p.sessions[in.ID] != nil:
			return &mosquittodb.Error{
				Offset: in.Offset, What: fmt.Sprintf("the client %q is in the file twice", in.ID),
			}
		default:
			s := &session{Session: disk.Session{LastID: in.LastID}}
			s.ClientID, s.Expiry, s.ExpiresAt = in.ID, expiry, expires
			// Older files have no usernames, so an empty one need not be an anonymous client's.
			s.Username, s.KnowsUser = in.Username, in.Username != ""
			if in.Port != 0 && p.o.MountPoint != nil {
				s.MountPoint = p.o.MountPoint(in.Port)
			}
			p.sessions[in.ID], p.order = s, append(p.order, s)
		}
	}
	return nil
}

// expires returns when the session of a client expires; the zero time means never. ends is true if
// the session ends with the connection. Such a session has ended already, because Mosquitto has
// stopped.
func (p *plan) expires(c *mosquittodb.Client) (at time.Time, ends bool) {
	interval := time.Duration(c.Expiry) * time.Second
	never := c.Expiry == mosquittodb.ExpiryNever
	switch {
	case c.Expiry == 0:
		return at, true
	case never && p.o.MaxExpiry == 0:
		return at, false
	case c.Expires != 0:
		return time.Unix(c.Expires, 0), false
	case never && c.Disconnect != 0:
		return time.Unix(c.Disconnect, 0).Add(p.o.MaxExpiry), false
	case never || p.o.MaxExpiry > 0 && p.o.MaxExpiry < interval:
		interval = p.o.MaxExpiry
	}
	return p.o.Now.Add(interval), false // the client was connected when the file was written
}

// session returns the session of a client, or nil if the client has none. The caller then skips the
// item that belongs to the session, and the report says so with the reason what.
func (p *plan) session(id string, what reason) *session {
	s := p.sessions[id]
	if s == nil && !p.skipped[id] {
		// if the session itself was skipped, only the session is reported
		p.report.skip(what, strconv.Quote(id))
	}
	return s
}

func (p *plan) readSubscriptions() error {
	for i := range p.db.Subscriptions {
		in := &p.db.Subscriptions[i]
		s := p.session(in.ClientID, subscriptionsWithoutSession)
		if s == nil {
			continue
		}
		if err := topic.ValidFilter(in.Filter); err != nil {
			p.report.skip(subscriptionsInvalid,
				fmt.Sprintf("%q of %q: %v", in.Filter, in.ClientID, err))
			continue
		}
		// Retain Handling only matters when the client subscribes, so it is removed from the
		// options.
		s.Subscriptions = append(s.Subscriptions,
			store.Subscription{Filter: in.Filter, Options: in.Options & 0x3F, ID: in.ID})
	}
	return nil
}

func (p *plan) readRetained() error {
	for i := range p.db.Retained {
		m := p.messages[p.db.Retained[i].Message]
		switch {
		case m == nil:
			p.report.skip(retainedMissing, fmt.Sprintf("offset %d", p.db.Retained[i].Offset))
		case m.Expired(p.o.Now):
			p.report.skip(retainedExpired, strconv.Quote(m.Topic))
		case len(m.Payload) > 0:
			p.retain(m)
		}
	}
	return nil
}

// retain makes m the retained message of its topic. If the payload is empty, it removes the
// retained message.
func (p *plan) retain(m *store.Message) {
	if len(m.Payload) == 0 {
		delete(p.retained, m.Topic)
		return
	}
	if !m.Retain {
		// Mosquitto can store a retained message without the flag, if no client published it
		kept := *m
		kept.Retain = true
		m = &kept
	}
	p.retained[m.Topic] = m
}

// content returns the sessions and retained messages that are taken over, and counts them in the
// report.
func (p *plan) content() *disk.Content {
	c := &disk.Content{}
	for _, s := range p.order {
		p.sortSent(s)
		s.Queue = append(s.sent, s.queued...)
		c.Sessions = append(c.Sessions, s.Session)
		p.report.count(s)
	}
	for _, name := range slices.Sorted(maps.Keys(p.retained)) {
		c.Retained = append(c.Retained, p.retained[name])
	}
	p.report.Retained = len(c.Retained)
	return c
}

// sortSent sorts the messages in flight by their packet identifiers, because Unio relies on this
// order. They are in this order already, unless Mosquitto was restarted while they were in flight.
func (p *plan) sortSent(s *session) {
	var first uint16
	// all messages in s.sent have an identifier; after 65535 they begin again at 1
	distance := func(i int) uint16 { return s.sent[i].PacketID - first }
	if len(s.sent) > 0 {
		first = s.sent[0].PacketID
	}
	less := func(i, j int) bool { return distance(i) < distance(j) }
	if !sort.SliceIsSorted(s.sent, less) {
		sort.SliceStable(s.sent, less)
		p.report.note("Messages in flight to %q are sent again in another order than before: their packet ids did not go up.", s.ClientID)
	}
}
