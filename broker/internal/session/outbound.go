package session

import (
	"fmt"
	"math"
	"sort"

	"github.com/uniomq/unio/internal/lib/fifo"
	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/internal/lib/limits/queueroom"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// Outbound is the state of the messages to the client. The window is the number of QoS 1 and 2
// messages that may be in flight: they were sent, and the client has not acknowledged them.
type Outbound struct {
	windowBytes  int64 // payload bytes that may be in flight; 0: no limit
	window       int32
	lastID       uint16
	aliasMaximum uint16
	// nil until a message is sent at QoS 1 or 2, has to wait, or gets a topic alias; most clients
	// get only QoS 0
	used *used
}

// used holds the messages in flight, the messages that wait, and the topic aliases.
//
// flights holds the QoS 1 and 2 messages in flight, in the order in which they were sent. This is
// also the order of their packet ids, which start again at 1 after 65535. When a message is
// acknowledged before an older one, its entry stays as a gap, until all older messages are
// acknowledged. The entries, including gaps, never span more than 65535 ids, so no packet id is
// used twice.
type used struct {
	flights []flight
	head    int   // flights[:head] are acknowledged
	count   int   // number of flights that are not gaps
	bytes   int64 // payload bytes of these
	// uncertain is how often CountUncertain has returned true.
	uncertain int32
	wide      *wideWindow // It is nil unless Config.WidestWindow is above the window.

	// deliveries that wait until the window is open; only for sessions that are not stored
	queue       fifo.Queue[store.Delivery]
	queuedBytes int64
	pool        *queueroom.Pool // It counts the queue, and is nil before Push and after LeavePool.

	aliases []string // by alias-1

	kept  map[uint16]*kept // by packet id, see Keep
	spare []*kept          // can be used again

	meter *metering.Meter // may be nil
	// These are the bytes that meter was charged for flights, and for the messages in kept.
	flightsCost, keptCost int64
}

// use returns o.used, and makes it if necessary.
func (o *Outbound) use() *used {
	if o.used == nil {
		o.used = new(used)
	}
	return o.used
}

type flight struct {
	ordinal uint64
	size    uint32 // payload, bytes
	id      uint16
	qos     byte
	state   store.State // Queued: this is a gap
}

// Room returns how many more QoS 1 and 2 messages may be sent now.
func (o *Outbound) Room() int { return max(o.size()-o.InFlight(), 0) }

// InFlight returns the number of messages that were sent and are not acknowledged.
func (o *Outbound) InFlight() int {
	if o.used == nil {
		return 0
	}
	return o.used.count
}

// InFlightQoS2 returns how many of them have QoS 2. It looks at each one.
func (o *Outbound) InFlightQoS2() (n int) {
	if u := o.used; u != nil {
		for _, f := range u.flights[u.head:] {
			if f.qos == 2 && f.state != store.Queued {
				n++
			}
		}
	}
	return n
}

// CanSend reports whether a QoS 1 or 2 delivery with the packet id may be sent now. For this the
// window must be open, in messages and in bytes, and the id must not be between the ids that are
// still in flight. The window in bytes is open as long as less than windowBytes is in flight, so
// that a message of any size can be sent.
// [MQTT-4.9.0-1, -2]
func (o *Outbound) CanSend(id uint16) bool {
	u := o.used
	if u == nil {
		return o.window > 0
	}
	if u.count >= o.size() || o.windowBytes > 0 && u.bytes >= o.windowBytes {
		return false
	}
	if u.head == len(u.flights) {
		return true
	}
	last := u.flights[len(u.flights)-1].id
	return u.distance(id) > u.distance(last)
}

// distance returns how far a packet id is after the oldest one in flight.
func (u *used) distance(id uint16) int {
	d := int(id) - int(u.flights[u.head].id)
	if d < 0 {
		d += math.MaxUint16
	}
	return d
}

// NextID returns the packet id for the next QoS 1 or 2 message. It is for sessions that are not
// stored. The ids start at 1 and have no gaps. NextID returns the same id until Sent or Skip is
// called.
// [MQTT-2.2.1-4, MQTT-2.3.1-4, MQTT-4.3.2-1, MQTT-4.3.3-1]
func (o *Outbound) NextID() uint16 { return sizes.LastPacketID(o.lastID)%math.MaxUint16 + 1 }

// Sent records that a QoS 1 or 2 delivery is in flight. size is the size of its payload in bytes,
// and state is Sent or Released. CanSend must have returned true for its packet id.
// [MQTT-4.3.2-3, MQTT-4.3.3-3]
func (o *Outbound) Sent(d *store.Delivery, size int, state store.State) {
	u := o.use()
	u.flights = append(u.flights,
		flight{ordinal: d.Ordinal, size: uint32(size), id: d.PacketID, qos: d.QoS, state: state})
	u.count++
	u.bytes += int64(size)
	o.lastID = d.PacketID
	if u.meter != nil {
		u.chargeFlights()
	}
}

// CountUncertain counts a delivery that may have left before a crash. It returns false if a whole
// window of such deliveries has come before it.
func (o *Outbound) CountUncertain() bool {
	u := o.use()
	if int(u.uncertain) >= o.widestSize() {
		return false
	}
	u.uncertain++
	return true
}

// Skip is called for a delivery that is dropped instead of sent. Its packet id is not used for the
// next message, as in Mosquitto.
func (o *Outbound) Skip(d *store.Delivery) {
	if d.QoS > 0 {
		o.lastID = d.PacketID
	}
}

// Outcome is the result of an acknowledgement.
type Outcome struct {
	Ordinal uint64 // of the delivery; see store.Delivery
	Known   bool   // a message in flight has the packet id
	Done    bool   // the delivery is complete
	Pubrel  bool   // the broker must send PUBREL
}

// Acknowledge handles a PUBACK, PUBREC or PUBCOMP from the client. A reason code from 0x80 on is an
// error, with which a PUBREC ends the delivery.
// [MQTT-4.3.3-1, MQTT-4.4.0-2, MQTT-4.8.2-6]
func (o *Outbound) Acknowledge(a *mqtt.Ack) (Outcome, error) {
	f := o.used.find(a.PacketID)
	if f == nil {
		// The packet id is unknown. A PUBREC is answered with PUBREL, unless its reason code is an
		// error. The others are ignored.
		return Outcome{Pubrel: a.Kind == mqtt.PUBREC && a.Reason < 0x80}, nil
	}
	out := Outcome{Ordinal: f.ordinal, Known: true}
	switch {
	case a.Kind == mqtt.PUBACK && f.qos == 1, // [MQTT-4.3.2-4]
		// [MQTT-4.3.3-4]
		a.Kind == mqtt.PUBREC && f.qos == 2 && f.state == store.Sent && a.Reason >= 0x80,
		a.Kind == mqtt.PUBCOMP && f.state == store.Released:
		out.Done = true
		o.used.done(f)
	case a.Kind == mqtt.PUBREC && f.qos == 2 && a.Reason < 0x80:
		f.state = store.Released // [MQTT-4.3.3-7] the message itself must not be sent again
		out.Pubrel = true
	default:
		return out, fmt.Errorf("%v for a message at QoS %d: %w", a.Kind, f.qos, mqtt.ProtocolError)
	}
	return out, nil
}

// find returns the message in flight with a packet id, or nil. u may be nil.
func (u *used) find(id uint16) *flight {
	if u == nil || u.head == len(u.flights) || id == 0 {
		return nil
	}
	live := u.flights[u.head:]
	i := 0
	if live[0].id != id { // clients acknowledge in order [MQTT-4.6.0-2]
		want := u.distance(id)
		i = sort.Search(len(live), func(i int) bool { return u.distance(live[i].id) >= want })
	}
	if i == len(live) || live[i].id != id || live[i].state == store.Queued {
		return nil
	}
	return &live[i]
}

// done makes an acknowledged flight a gap, and forgets its kept delivery. It removes the gaps at
// the front, and reuses their memory once they are more than half of flights.
func (u *used) done(f *flight) {
	u.unkeep(f.id)
	f.state = store.Queued
	u.count--
	u.bytes -= int64(f.size)
	for u.head < len(u.flights) && u.flights[u.head].state == store.Queued {
		u.head++
	}
	switch {
	case u.head == len(u.flights):
		u.flights, u.head = u.flights[:0], 0
	case u.head >= 64 && u.head > len(u.flights)/2:
		u.flights, u.head = u.flights[:copy(u.flights, u.flights[u.head:])], 0
	}
}

// Push adds a delivery at the end of the queue. The pool counts the queue until LeavePool, and must
// be the same in each call.
func (o *Outbound) Push(d *store.Delivery, pool *queueroom.Pool) {
	u := o.use()
	before := u.waiting()
	u.queue.Push(*d)
	u.queuedBytes += d.Message.Size()
	u.pool = pool
	pool.Change(before, u.waiting())
	if u.meter != nil {
		u.meter.HoldMessage(metering.Buffered, d.Message)
	}
}

// LeavePool gives the room of the queue back. The messages stay, and no Push may follow.
func (o *Outbound) LeavePool() {
	if u := o.used; u != nil && u.pool != nil {
		u.pool.Change(u.waiting(), store.Waiting{})
		u.pool = nil
	}
}

func (u *used) waiting() store.Waiting {
	return store.Waiting{Messages: u.queue.Len(), Bytes: u.queuedBytes}
}

// Waiting returns the number of deliveries in the queue.
func (o *Outbound) Waiting() int {
	if o.used == nil {
		return 0
	}
	return o.used.queue.Len()
}

// WaitingBytes returns the size of the messages in the queue.
func (o *Outbound) WaitingBytes() int64 {
	if o.used == nil {
		return 0
	}
	return o.used.queuedBytes
}

// DropWaiting removes the deliveries from the queue, and returns how many there were.
func (o *Outbound) DropWaiting() int {
	n := o.Waiting()
	for range n {
		o.Pop()
	}
	return n
}

// Front returns the delivery that has waited longest, or nil if none waits. The result is valid
// until the next Pop or Push.
func (o *Outbound) Front() *store.Delivery {
	if o.Waiting() == 0 {
		return nil
	}
	return o.used.queue.At(0)
}

// Pop removes the delivery that Front returned.
func (o *Outbound) Pop() {
	u := o.used
	before := u.waiting()
	u.queuedBytes -= u.queue.At(0).Message.Size()
	if u.meter != nil {
		u.meter.ReleaseMessage(metering.Buffered, u.queue.At(0).Message)
	}
	u.queue.Pop()
	if u.pool != nil {
		u.pool.Change(before, u.waiting())
	}
	if u.queue.Len() == 0 {
		// most queues stay empty after this, so free the memory
		u.queue = fifo.Queue[store.Delivery]{}
	}
}

// Alias returns the topic alias for a topic, and whether the client knows it already. The first
// topics get the aliases. Alias returns 0 if none is left for the topic.
func (o *Outbound) Alias(topic []byte) (alias uint16, known bool) {
	if o.aliasMaximum == 0 {
		return 0, false
	}
	u := o.use()
	for i, t := range u.aliases {
		if t == string(topic) {
			return uint16(i + 1), true
		}
	}
	// The meter is not charged for aliases, so a session with one makes them only for short topics.
	if len(u.aliases) >= int(o.aliasMaximum) || u.meter != nil && len(topic) > unchargedAlias {
		return 0, false
	}
	u.aliases = append(u.aliases, string(topic))
	return uint16(len(u.aliases)), false
}

// Aliased returns the topic of an alias that Alias has returned.
func (o *Outbound) Aliased(alias uint16) []byte { return []byte(o.use().aliases[alias-1]) }

// UsesAliases reports whether the broker may use topic aliases for this client.
func (o *Outbound) UsesAliases() bool { return o.aliasMaximum > 0 }
