package session

import (
	"unsafe"

	"github.com/uniomq/unio/internal/lib/limits/metering"
)

const (
	// unchargedAlias is the length of the longest topic for which a session with a meter makes an
	// alias. So its aliases need no charge.
	unchargedAlias = 256
	// receivedCost is about how many bytes an entry of Received needs.
	receivedCost = 32
)

// Size returns about how many bytes the topic aliases and packet ids of the client need.
func (in *Inbound) Size() int64 {
	if in.learned == nil {
		return 0
	}
	return int64(in.learned.aliasBytes + receivedCost*len(in.learned.received))
}

// Size returns about how many bytes the messages need that wait or are kept, as if no other session
// had them. It is for a session with a meter.
func (o *Outbound) Size() int64 {
	return o.used.queuedBytes + int64(o.Waiting())*metering.DeliveryCost + o.used.keptCost
}

// chargeFlights charges the meter for the capacity of flights, which a client can make grow by
// leaving an old message unacknowledged. Up to metering.SmallBuffer, the connection has paid
// already.
func (u *used) chargeFlights() {
	cost := int64(cap(u.flights)) * int64(unsafe.Sizeof(flight{}))
	if cost > metering.SmallBuffer && cost != u.flightsCost {
		u.meter.Add(metering.Buffered, cost-u.flightsCost)
		u.flightsCost = cost
	}
}

// object returns what has the memory of the message, and its size.
func (k *kept) object() (object any, bytes int64) {
	if m := k.delivery.Message; m != nil {
		return m, metering.MessageCost(m)
	}
	return k, int64(unsafe.Sizeof(*k)) + int64(cap(k.body))
}

func (u *used) chargeKept(k *kept) {
	object, bytes := k.object()
	u.meter.Hold(metering.Buffered, object, bytes)
	u.keptCost += bytes
}

func (u *used) refundKept(k *kept) {
	object, bytes := k.object()
	u.meter.Release(metering.Buffered, object)
	u.keptCost -= bytes
}

// StopCharging gives back all that the meter of the session was charged. The messages stay.
func (o *Outbound) StopCharging() {
	u := o.used
	if u == nil || u.meter == nil {
		return
	}
	for i := range u.queue.Len() {
		u.meter.ReleaseMessage(metering.Buffered, u.queue.At(i).Message)
	}
	for _, k := range u.kept {
		u.refundKept(k)
	}
	u.meter.Add(metering.Buffered, -u.flightsCost)
	u.meter, u.flightsCost = nil, 0
}
