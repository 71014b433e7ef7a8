package broker

import (
	"bytes"
	"math"
	"net/netip"

	"github.com/uniomq/unio/store"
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
	// On a broker that is alone, isRetained says that the message has become the retained one of
	// its topic, and replaced is the one before it.
	isRetained bool
	replaced   *store.Message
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

// resetFrames forgets the encoded frames of the message that was routed before.
func (bt *batch) resetFrames() {
	for i := range bt.frames {
		bt.frames[i].ok = false
	}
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
	left := bt.env.calendar.Expires(m, bt.date) - bt.date
	if m.Accepted != 0 {
		left = min(left, m.Expires-m.Accepted) // the message may be younger than the batch
	}
	return uint32(min(max(left+999, 0)/1000, math.MaxUint32)) // somebody may set the clock back
}
