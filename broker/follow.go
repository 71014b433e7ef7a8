package broker

import (
	"slices"
	"time"

	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A Follower follows logins and messages on their way through the broker, for distributed tracing.
//
// The functions have the same restriction as those of [Events]: the lock of a connection may be
// held, and the goroutine may be an event loop. So a function must not wait for anything.
type Follower interface {
	// Connect is called for each CONNECT. If it returns a function, the broker calls that when it
	// has accepted the client (nil), or with the reason why it has not.
	Connect(c *Client, p *mqtt.Connect) (ended func(error))
	// Publish is called for each message that was accepted and is to be routed. It returns nil if
	// it does not follow the message.
	Publish(m *Passage) Journey
	// Delivered is called for each PUBLISH to a client, if its publisher or Passage.Properties gave
	// the message properties. They are in p.Forwarded, also for a client before 5.0. p may lack its
	// topic.
	Delivered(c *Client, p *mqtt.Publish)
}

// A Passage is a message that the broker is about to route. It is valid only during the call.
type Passage struct {
	ClientID string // the publisher; empty for a message of the program
	Origin   store.Origin
	Topic    []byte
	// Properties are what subscribers get unchanged, as mqtt.Properties.AppendForwarded writes
	// them. The Follower may set the field to memory of its own, which nothing may change later.
	Properties []byte
	Size       int // bytes of the payload
	QoS        byte
	Retain     bool
	Received   time.Time // when the broker began to handle what it had read
}

// A Journey is told what becomes of a message. The methods are called once, in this order.
type Journey interface {
	// Routed is called when each subscriber has its copy in an output or a queue.
	Routed(subscribers int)
	// Storing is called when the store gets a transaction with the message. It is not called if
	// nothing has to be stored.
	Storing()
	// Ended is called when the publisher may get its acknowledgement. If the store has failed, it
	// gets none, and err is not nil.
	Ended(err error)
}

// journey is a Journey in a batch or a commit.
type journey struct {
	Journey
	stored bool // the transaction has something about the message
}

// follow routes bt.message and tells the Follower, which may replace its properties first. It
// returns the number of subscribers.
func (r *messageRouter) follow(bt *batch) int {
	m, p := &bt.message, &bt.passage
	*p = Passage{
		ClientID: m.clientID, Origin: m.origin, Topic: m.topic, Properties: m.forwarded,
		Size: len(m.payload), QoS: m.qos, Retain: m.retain, Received: bt.now,
	}
	if m.origin == store.OriginReplay {
		p.Origin = store.OriginBridge
	}
	j := bt.o.Follower.Publish(p)
	if !slices.Equal(p.Properties, m.forwarded) {
		// The stored copy, and what mailboxes have matched, have the old properties.
		m.forwarded, m.stored, m.matched = p.Properties, nil, false
	}
	*p = Passage{} // it refers to the read buffer
	if j == nil {
		return r.route(bt)
	}
	staged := bt.commands()
	n := r.route(bt)
	j.Routed(n)
	bt.journeys = append(bt.journeys, journey{j, bt.commands() > staged})
	return n
}

// moveJourneys moves the journeys of the batch to the commit that they wait for.
func (bt *batch) moveJourneys(cm *commit) {
	for _, j := range bt.journeys {
		if j.stored {
			j.Storing()
		}
	}
	cm.journeys = append(cm.journeys, bt.journeys...)
	bt.journeys = clearJourneys(bt.journeys)
}

// endJourneys ends journeys, and returns the list without elements.
func endJourneys(all []journey, err error) []journey {
	for _, j := range all {
		j.Ended(err)
	}
	return clearJourneys(all)
}

func clearJourneys(all []journey) []journey {
	clear(all)
	return all[:0]
}

// delivered tells the Follower about a PUBLISH. The caller holds the lock of c.
func (o *Options) delivered(c *conn, p mqtt.Packet) {
	if m, ok := p.(*mqtt.Publish); ok && o.Follower != nil && len(m.Forwarded) > 0 {
		o.Follower.Delivered(c.client, m)
	}
}
