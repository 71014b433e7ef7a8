package backlog

import (
	"slices"

	"github.com/uniomq/unio/broker/internal/lookup"
	"github.com/uniomq/unio/broker/internal/retained"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// A Subscription says which retained messages a client gets, and how.
type Subscription struct {
	Filter  string
	Options mqtt.SubscribeOptions
	ID      uint32
	// Serial is the number of the newest retained message that the client has not got live.
	Serial uint64
}

// Delivery returns the delivery of a retained message to the subscription [MQTT-3.3.1-8].
func (s *Subscription) Delivery(m *store.Message, qos byte) store.Delivery {
	return store.Delivery{Message: m, SubscriptionID: s.ID, QoS: qos, Retain: true}
}

// A Cursor is the position of a subscription in the search for its retained messages.
type Cursor struct {
	Subscription
	position topic.Cursor
	number   int   // This is Backlog.begun, with this search.
	isEnding bool  // The client has unsubscribed, and has not got UNSUBACK yet.
	page     *page // It has the next messages, from position on, and may be nil.
}

// page has messages of other brokers.
type page struct {
	found []*retained.Entry
	used  int // This many of found have been returned.
	more  bool
	next  string // With more, this is the position of the next page.
}

// A Source has the retained messages of this broker. partition.Index is one.
type Source interface {
	Next(
		filter string, cursor *topic.Cursor, buffer []*retained.Entry, steps *int,
	) (found []*retained.Entry, more, isLocal bool)
	IfComplete(func(*retained.Set)) bool
}

// Work is the memory and the effort that searches may use.
type Work struct {
	Buffer []*retained.Entry // Its capacity is how many messages are found at once.
	Steps  int               // This many more topic names may be examined.
}

// Next returns the next retained messages of the search: from its page while that lasts, and
// otherwise from source. ok is false if other brokers have some of them, and a page must be fetched
// first. The caller clears found when it has used it.
func (c *Cursor) Next(source Source, w *Work) (found []*retained.Entry, more, ok bool) {
	if p := c.page; p != nil && (p.used < len(p.found) || !p.more) {
		found = w.Buffer[:copy(w.Buffer[:cap(w.Buffer)], p.found[p.used:])]
		p.used += len(found)
		w.Steps -= len(found)
		return found, p.more || p.used < len(p.found), true
	}
	c.DropPage()
	found, more, isLocal := source.Next(c.Filter, &c.position, w.Buffer[:0], &w.Steps)
	if !isLocal {
		// A search that has reached its end needs no page.
		_, more = c.position.Position()
		return nil, more, !more
	}
	return found, more, true
}

// PageRequest returns the request for the next page.
func (c *Cursor) PageRequest() lookup.Request {
	from, _ := c.position.Position()
	return lookup.Request{Op: lookup.Match, Name: c.Filter, From: from}
}

// SetPage takes the answer to PageRequest.
func (c *Cursor) SetPage(answer lookup.Page) {
	c.page = &page{more: answer.More, next: answer.Next}
	for _, e := range answer.Entries {
		// An entry has no message if its topic was cleared during the lookup.
		if e.Message != nil {
			c.page.found = append(c.page.found, &retained.Entry{Message: e.Message})
		}
	}
}

// DropPage makes the cursor search again for what is left of its page.
func (c *Cursor) DropPage() {
	switch p := c.page; {
	case p == nil:
	case p.used < len(p.found):
		c.position.Back(p.found[p.used].Message.Topic)
		c.page = nil
	case p.more:
		c.position.Back(p.next)
		c.page = nil
	default:
		c.page = new(page) // An empty page marks the end.
	}
}

// back makes Next return the message of a topic again, and all after it.
func (c *Cursor) back(name string) {
	if p := c.page; p != nil {
		for p.used > 0 {
			p.used--
			if p.found[p.used].Message.Topic == name {
				return
			}
		}
	}
	c.page = nil
	c.position.Back(name)
}

// A Fetch is a request for a page that is on its way.
type Fetch struct {
	Request lookup.Request
	cursor  *Cursor
	// If one of these has changed when the answer comes, the answer is outdated.
	number, newerResets int
}

// BeginFetch returns the request for the next page of a cursor. ok is false if one is on its way.
func (b *Backlog) BeginFetch(c *Cursor) (f Fetch, ok bool) {
	if b.isFetching {
		return f, false
	}
	b.isFetching = true
	return Fetch{c.PageRequest(), c, c.number, b.newerResets}, true
}

// Postpone lets the other subscriptions go first, because an owner does not answer.
func (b *Backlog) Postpone(f Fetch) {
	if i := slices.Index(b.cursors, f.cursor); i >= 0 {
		b.cursors = append(slices.Delete(b.cursors, i, i+1), f.cursor)
	}
}

// EndFetch gives the answer to a Fetch to its cursor. It discards the answer after an error, and if
// the search has moved or started again, or Supersede has forgotten its topics meanwhile. A search
// that still needs a page then requests it again.
func (b *Backlog) EndFetch(f Fetch, answer lookup.Page, err error) {
	b.isFetching = false
	from, more := f.cursor.position.Position()
	isCurrent := from == f.Request.From && f.cursor.number == f.number &&
		b.newerResets == f.newerResets
	if err == nil && more && isCurrent {
		f.cursor.SetPage(answer)
	}
}
