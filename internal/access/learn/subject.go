package learn

import (
	"strings"
	"sync/atomic"

	"github.com/uniomq/unio/broker"
)

const (
	// roomOfSubject is the cost of the requests that are kept of one Identity: see costOf. Each of
	// its further clients adds roomOfClient.
	roomOfSubject, roomOfClient = 1000, 20
	// maxClientIDs is how many client ids of a user are kept apart. Further ones are pooled.
	maxClientIDs = 1000
)

// A subject has what a recorder keeps of one Identity. The recorder's lock guards it.
type subject struct {
	Identity
	serial   int // It is higher for a subject that was added later.
	party    string
	clients  map[clientKey]*client
	requests map[requestKey]*request
	patterns []*request // the requests that may stand for several topics

	requestCost, clientCost int
	// pooled says that the requests of all client ids are kept together, to save room.
	pooled bool
	// saturated says that folding has not made enough room, and is not tried again.
	saturated bool
}

type clientKey struct {
	listener string
	id       string // or the prefix, if pooled
	pooled   bool
}

// A client becomes a Client in a Record. Its subject and key never change.
type client struct {
	clientKey
	subject *subject
	// connection is one for which includes is known to be true. It may be nil.
	connection atomic.Pointer[broker.Client]

	lastID   string
	facts    Connection
	connects int64
	// password is the fingerprint of the last password that nobody has checked. It is never saved.
	password    fingerprint
	hasPassword bool
	noPassword  bool // That password was empty. This is saved.
}

type requestKey struct {
	client *client
	Operation
	topic string
}

// A request becomes a Request in a Record. Without the lock, only its atomic fields change.
type request struct {
	requestKey
	fixed       int
	isPattern   bool
	widened     bool // This is Request.Widened.
	count, last atomic.Int64
	// retired says that the request was folded or evicted, though the cache may still have it.
	retired atomic.Bool
}

// costOf returns what a text counts against the limits. A usual topic or name costs 1.
func costOf(text string) int { return 1 + len(text)/256 + strings.Count(text, "/")/16 }

// includes reports whether a connection is one of those that the client stands for.
func (c *client) includes(conn *broker.Client) bool {
	who := &c.subject.Identity
	switch {
	case conn.Listener != c.listener, conn.HasUsername == who.Anonymous:
		return false
	case !who.Anonymous && conn.Username != who.Name:
		return false
	case conn.Tenant == nil && who.Tenant != "":
		return false
	case conn.Tenant != nil && (conn.Tenant.Name != who.Tenant || conn.Tenant.ID != who.TenantID):
		return false
	case c.pooled:
		return strings.HasPrefix(conn.ID, c.id) && (!who.Prefix || generatedPrefix(conn.ID) == c.id)
	}
	return conn.ID == c.id
}

// touch counts a use. now is in Unix seconds.
func (r *request) touch(now int64) {
	r.count.Add(1)
	if r.last.Load() != now {
		r.last.Store(now)
	}
}

func newSubject(who Identity, party string, serial int) *subject {
	return &subject{
		Identity: who, party: party, serial: serial,
		clients: map[clientKey]*client{}, requests: map[requestKey]*request{},
	}
}

func (s *subject) cost() int { return s.requestCost + s.clientCost }

// keyOf returns the key under which a connection is kept, or would be.
func (s *subject) keyOf(c *broker.Client) clientKey {
	key := clientKey{listener: c.Listener, id: c.ID}
	if s.clients[key] != nil {
		return key
	}
	if prefix := generatedPrefix(c.ID); prefix != "" {
		return clientKey{c.Listener, prefix, true}
	}
	if s.clientCost >= maxClientIDs && !s.Anonymous {
		return clientKey{listener: c.Listener, pooled: true}
	}
	return key
}

// addClient adds a client unless it exists, and returns it.
func (s *subject) addClient(key clientKey, id string, facts Connection) *client {
	c := s.clients[key]
	if c == nil {
		c = &client{clientKey: key, subject: s, lastID: id, facts: facts}
		s.clients[key] = c
		s.clientCost += costOf(s.Name + id)
	}
	return c
}

// poolOf returns the client that has the requests of all client ids at the listener of c.
func (s *subject) poolOf(c *client) *client {
	return s.addClient(clientKey{listener: c.listener, pooled: true}, c.lastID, c.facts)
}

// find returns the request that stands for what a connection does, or nil.
func (s *subject) find(c *broker.Client, op Operation, topic []byte) *request {
	key := s.keyOf(c)
	if s.pooled {
		key = clientKey{listener: c.Listener, pooled: true}
	}
	owner := s.clients[key]
	if r := s.requests[requestKey{owner, op, string(topic)}]; r != nil {
		return r
	}
	for _, r := range s.patterns {
		if r.client == owner && r.Operation == op && standsFor(r.topic, topic, c.ID) {
			return r
		}
	}
	return nil
}

// add adds uses to a request, which it creates if necessary.
func (s *subject) add(key requestKey, p *path, count, last int64) {
	r := s.requests[key]
	if r == nil {
		r = &request{requestKey: key, fixed: p.fixed, isPattern: isPattern(key.topic)}
		s.requests[key] = r
		s.requestCost += costOf(key.topic + key.Share)
		if r.isPattern {
			s.patterns = append(s.patterns, r)
		}
	}
	r.widened = r.widened || p.forced
	r.count.Add(count)
	r.last.Store(max(r.last.Load(), last))
}

// room returns the cost that the requests may have, in a recorder with some limits.
func (s *subject) room(l limits) int {
	return min(roomOfSubject+roomOfClient*(len(s.clients)-1), max(l.cost/5, roomOfSubject))
}

// makeRoom folds the requests of a full subject, until a quarter of its room is free. So one fold
// pays for many new requests. The steps that allow the least come first.
func (s *subject) makeRoom(room int) {
	goal := room * 3 / 4
	if !s.Anonymous && !s.pooled && len(s.clients) > 1 {
		s.pooled = true
		s.rewrite(func(all []*request, paths []*path) {
			for i, r := range all {
				if !r.client.pooled {
					paths[i].replaceLevels(r.fixed, r.client.id, ownID)
				}
			}
		})
	}
	steps := []func([]*path){
		widenVaried, widenCrowded, func(paths []*path) { widenSiblings(paths, minVariety) },
	}
	for _, widen := range steps {
		if s.requestCost > goal {
			s.rewrite(func(_ []*request, paths []*path) { widen(paths) })
		}
	}
	s.saturated = s.requestCost > goal
}

// rewrite replaces all requests by those with the topics that change makes of theirs.
func (s *subject) rewrite(change func(all []*request, paths []*path)) {
	all := make([]*request, 0, len(s.requests))
	paths := make([]*path, 0, len(s.requests))
	for _, r := range s.requests {
		r.retired.Store(true)
		all = append(all, r)
		p := pathOf(r.topic, r.fixed, r.Operation)
		p.forced = r.widened
		paths = append(paths, p)
	}
	change(all, paths)
	s.requests, s.patterns, s.requestCost = map[requestKey]*request{}, nil, 0
	for i, r := range all {
		key := requestKey{r.client, r.Operation, paths[i].String()}
		if s.pooled {
			key.client = s.poolOf(r.client)
		}
		s.add(key, paths[i], r.count.Load(), r.last.Load())
	}
}

// uses returns how often the subject has connected or done something.
func (s *subject) uses() (uses int64) {
	for _, c := range s.clients {
		uses += c.connects
	}
	for _, r := range s.requests {
		uses += r.count.Load()
	}
	return uses
}

// export returns the subject as a part of a Record.
func (s *subject) export() []Client {
	requests := map[*client][]Request{}
	for _, r := range s.requests {
		requests[r.client] = append(requests[r.client], Request{
			Operation: r.Operation, Topic: r.topic, Fixed: r.fixed, Widened: r.widened,
			Count: r.count.Load(), Last: r.last.Load(),
		})
	}
	all := make([]Client, 0, len(s.clients))
	for _, c := range s.clients {
		exported := Client{
			Identity: s.Identity, Listener: c.listener, ID: c.lastID, Pooled: c.pooled,
			Connection: c.facts, Connects: c.connects, Requests: requests[c],
			NoPassword: c.noPassword && !c.facts.LoggedIn,
		}
		if c.pooled {
			exported.IDPrefix = c.id
		}
		all = append(all, exported)
	}
	return all
}
