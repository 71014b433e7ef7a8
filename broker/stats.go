package broker

import (
	"sync/atomic"

	"github.com/uniomq/unio/broker/internal/link"
	"github.com/uniomq/unio/broker/internal/systopic"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// DropCause says why a message did not reach a subscriber or was not accepted from a publisher.
type DropCause uint8

// The causes of drops.
const (
	// MaxQueuedMessages or MaxQueuedBytes is reached; the newest message is dropped
	DropQueueFull DropCause = iota
	// a message at QoS 0, while MaxBufferedBytes wait for the client's socket; or one that a Link
	// does not queue, while it is not connected
	DropBufferFull
	DropTooLarge // larger than the client's Maximum Packet Size [MQTT-3.1.2-25]
	DropExpired  // its Message Expiry Interval passed while it waited
	// the Authorizer forbids publishing it, or delivering it to this client
	DropUnauthorized
	// an Interceptor, a DeliveryFunc or an Allowance refused it, or its topic is too long after the
	// mount point
	DropRefused
	DropOversize  // the publisher's payload is over MaxMessageSize
	DropStoreFull // the message must be stored, and there is no room
	dropCauses
)

var dropNames = [dropCauses]string{
	"queue full", "buffer full", "too large for the client", "expired", "not authorized", "refused",
	link.OversizeReason, "store full",
}

// String returns the cause in a few words.
func (d DropCause) String() string {
	if d < dropCauses {
		return dropNames[d]
	}
	return "unknown"
}

// DropCauses is the number of causes. Each cause is less than it.
const DropCauses = int(dropCauses)

// Stats is a snapshot of the broker's counters.
type Stats struct {
	// These are the numbers at this moment.
	Connections         int64 // connected clients
	Sessions            int64 // connected or not
	Mailboxes           int64 // those of them that a Consumer or a Link has open
	Subscriptions       int64 // including shared ones
	SharedSubscriptions int64
	Retained            int64 // messages
	RetainedBytes       int64 // their payloads
	RetainedSys         int64 // those of them below $SYS
	RetainedPending     int64 // subscriptions whose retained messages have not all been sent
	Unaccepted          int64 // connections whose CONNECT is not accepted yet
	InFlight            int64 // messages that were sent to clients, and are not acknowledged yet
	// packets that wait for full sockets; up to 32 KiB of packets for each socket may count
	// although they are written
	PacketsWaiting int64
	BytesWaiting   int64 // bytes that wait for full sockets
	StoreFull      bool  // what would have to be stored is refused, see store.Store

	// These numbers only grow.
	ConnectionsMax int64 // largest number of clients connected at once
	Accepted       int64 // connections
	Connects       int64 // connections whose CONNECT was accepted
	Refused        int64 // connections that got no session
	// connections that only checked the listener, see ListenerOptions.Harmless
	Probes                int64
	RefusedBy             [RefuseCauses]int64
	EndedBy               [EndCauses]int64 // connections that had a session
	Expired               int64            // sessions
	PacketsReceived       int64            // of all types
	PacketsSent           int64
	PacketsReceivedByType [PacketTypes]int64 // by mqtt.Type
	PacketsSentByType     [PacketTypes]int64
	Received              int64 // PUBLISH from clients
	Sent                  int64 // PUBLISH to clients
	ReceivedByQoS         [3]int64
	SentByQoS             [3]int64
	Unrouted              int64 // PUBLISH from clients that no subscription matched
	BytesReceived         int64 // of all packets
	BytesSent             int64
	PublishBytesReceived  int64 // payloads
	PublishBytesSent      int64
	Allowed               [Actions]int64 // what the Authorizer was asked and has allowed, by Action
	Denied                [Actions]int64
	Authenticated         [AuthenticationOutcomes]int64 // what the Authenticator has answered
	Panics                int64                         // each ended at most one connection
	Dropped               [DropCauses]int64
	TapLost               int64 // messages that operators did not see, because a Tap had no room

	Latencies [Latencies]Histogram
}

// PacketTypes is the number of packet types that a mqtt.Type can have.
const PacketTypes = 16

type counters struct {
	connections, connectionsMax, sessions, unaccepted atomic.Int64
	mailboxes                                         atomic.Int64
	accepted, connects, refused, probes               atomic.Int64
	expired, panics, tapLost                          atomic.Int64
	retainedSys                                       atomic.Int64
	retainedBytes, retainedPending                    atomic.Int64
	dropped                                           [dropCauses]atomic.Int64
	refusedBy                                         [refuseCauses]atomic.Int64
	endedBy                                           [endCauses]atomic.Int64
	authenticated                                     [authenticationOutcomes]atomic.Int64
	latencies                                         [latencies]histogram
	traffic                                           [stripes]stripe
}

// countRetained counts a retained message that comes (1) or goes (-1).
func (n *counters) countRetained(m *store.Message, sign int64) {
	n.retainedBytes.Add(sign * int64(len(m.Payload)))
	if len(m.Payload) > 0 && systopic.IsSys([]byte(m.Topic)) {
		n.retainedSys.Add(sign)
	}
}

// peak updates connectionsMax from the current number of clients.
func (n *counters) peak() {
	now := n.connections.Load()
	for {
		m := n.connectionsMax.Load()
		if now <= m || n.connectionsMax.CompareAndSwap(m, now) {
			return
		}
	}
}

// Stats returns the counters.
func (b *Broker) Stats() Stats {
	n := &b.counters
	s := Stats{
		Connections:         n.connections.Load(),
		Sessions:            n.sessions.Load(),
		Mailboxes:           n.mailboxes.Load(),
		Subscriptions:       int64(b.router.Index().Len()),
		SharedSubscriptions: b.router.CountShared(),
		Retained:            int64(b.retained.Len()) + b.retained.shards.Elsewhere().Messages,
		RetainedBytes:       n.retainedBytes.Load() + b.retained.shards.Elsewhere().Payloads,
		RetainedSys:         n.retainedSys.Load(),
		RetainedPending:     n.retainedPending.Load(),
		Unaccepted:          n.unaccepted.Load(),
		ConnectionsMax:      n.connectionsMax.Load(),
		Accepted:            n.accepted.Load(),
		Connects:            n.connects.Load(),
		Refused:             n.refused.Load(),
		Probes:              n.probes.Load(),
		Expired:             n.expired.Load(),
		Panics:              n.panics.Load(),
		TapLost:             n.tapLost.Load(),
	}
	s.PacketsWaiting, s.BytesWaiting = b.engine.Waiting()
	s.StoreFull = b.store != nil && b.store.Full() // there is none before Start
	load(s.Dropped[:], n.dropped[:])
	load(s.RefusedBy[:], n.refusedBy[:])
	load(s.EndedBy[:], n.endedBy[:])
	load(s.Authenticated[:], n.authenticated[:])
	for i := range n.latencies {
		n.latencies[i].read(&s.Latencies[i])
	}
	n.readTraffic(&s)
	return s
}

func load(dst []int64, src []atomic.Int64) {
	for i := range src {
		dst[i] = src[i].Load()
	}
}

// ListenerStats has the connected clients of one listener.
type ListenerStats struct {
	Name    string               // see ListenerOptions
	Clients [len(Versions)]int64 // by version, in the order of Versions
}

// Versions are the versions of MQTT that clients can have.
var Versions = [...]mqtt.Version{mqtt.V31, mqtt.V311, mqtt.V5}

// ListenerStats returns the clients of each listener that Serve or ServeListener uses, in no order.
func (b *Broker) ListenerStats() []ListenerStats {
	listeners := b.connections.allListeners()
	all := make([]ListenerStats, 0, len(listeners))
	for _, ln := range listeners {
		s := ListenerStats{Name: ln.namespace.Load().Name}
		for i, v := range Versions {
			s.Clients[i] = ln.versions[v-mqtt.V31].Load()
		}
		all = append(all, s)
	}
	return all
}

// readTraffic sets the fields of s that traffic counts.
func (n *counters) readTraffic(s *Stats) {
	var t [metrics]int64
	for i := range n.traffic {
		for j := range t {
			t[j] += n.traffic[i].n[j].Load()
		}
	}
	copy(s.PacketsReceivedByType[:], t[packetsReceived:])
	copy(s.PacketsSentByType[:], t[packetsSent:])
	copy(s.ReceivedByQoS[:], t[publishReceived:])
	copy(s.SentByQoS[:], t[publishSent:])
	for i := range PacketTypes {
		s.PacketsReceived += s.PacketsReceivedByType[i]
		s.PacketsSent += s.PacketsSentByType[i]
	}
	for qos := range s.ReceivedByQoS {
		s.Received += s.ReceivedByQoS[qos]
		s.Sent += s.SentByQoS[qos]
	}
	for a := ActionPublish; a <= ActionConnect; a++ {
		s.Allowed[a], s.Denied[a] = t[judgement(a, true)], t[judgement(a, false)]
	}
	s.BytesReceived, s.BytesSent = t[bytesReceived], t[bytesSent]
	s.PublishBytesReceived, s.PublishBytesSent = t[payloadReceived], t[payloadSent]
	s.Unrouted, s.InFlight = t[unrouted], max(t[inFlight], 0)
}

// dropIncoming counts and reports a message from the client of c that the broker has not accepted.
func (c *conn) dropIncoming(cause DropCause, topic []byte) {
	c.sess.Count().In.Dropped.Add(1)
	c.b.lose(c.sessionKey(), cause, string(topic))
}
