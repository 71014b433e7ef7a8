package broker

import (
	"time"

	"github.com/uniomq/unio/store"
)

// In a cluster, each connection, will and retained message gets a number where it begins. The
// number moves with it, so whoever applies it can tell which of two is the later one, however long
// either has waited on the way. The numbers are microseconds of a clock that all brokers share: see
// ADR 139.

// Birth has the numbers of a retained message or a will in a [Parcel].
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
type Birth struct {
	Stamp uint64 // It is when a broker first routed the message.
	// Client is a digest of the publisher's session, and Connection is the number of its
	// connection. Both are 0 if that is not known.
	Client, Connection uint64
}

// numberer is a Cluster that gives out these numbers. Only Gaining may wait.
type numberer interface {
	// NumberConnection returns the number for a CONNECT that was just read from a client's socket,
	// in which it has waited for some time. isKnown is false if the system cannot tell for how
	// long.
	NumberConnection(waited time.Duration, isKnown bool) uint64
	// NextNumber returns a number that is higher than all so far.
	NextNumber() uint64
	// BirthOf returns the Birth of a message that is routed now. connection is 0 if the message
	// is of no known connection.
	BirthOf(origin store.Origin, key string, connection uint64) *Birth
	// DateDoubt returns how much later than this broker's date that of the cluster may be.
	DateDoubt() time.Duration
	// Gaining is called before Gained, and may read the store.
	Gaining(shard byte)
}

// author is the connection that a message is from. It is zero if that is not known.
type author struct {
	key        string
	connection uint64
}

// number gives a connection its number, unless it has brought one from the broker with its socket.
func (m *member) number(c *conn) {
	if f, ok := c.Net().(*forwardedConn); ok {
		c.withExtra().born = f.born
	} else {
		c.withExtra().born = m.NumberConnection(c.SinceRequest())
	}
}

// lateConnect is the age from which a forwarded CONNECT may be older than a connection that the
// Cluster has forgotten.
const lateConnect = 2 * time.Second

// numberSuffices reports whether a forwarded connection cannot displace a later one. Then nobody
// needs to ask whether its client is still there.
func (m *member) numberSuffices(f *forwardedConn) bool {
	if f.born == 0 {
		return false
	}
	return f.moved || m.NextNumber() < f.born+uint64(lateConnect.Microseconds())
}

// serialOf returns Client.Serial for a connection that is being accepted, or 0 without a cluster. A
// connection that has followed its session keeps its claim, but counts as a new one here.
func (m *member) serialOf(c *conn) uint64 {
	if m.mode.inCluster() && c.sub.Ref() != 0 && c.claim() != 0 {
		return m.NextNumber()
	}
	return c.claim()
}

// birthOf returns the Birth of bt.message, which is retained or a will.
func (m *member) birthOf(bt *batch) *Birth {
	// bt.author is about this message only if that is a will, or is from a session.
	var by author
	if bt.message.from != nil || bt.message.origin == store.OriginWill {
		by = bt.author
	}
	return m.BirthOf(bt.message.origin, by.key, by.connection)
}

// allowForUncertainDate makes bt.message expire later while the cluster has had to guess its date.
// The date may then step forward, and brokers that come later would not know of that step.
func (m *member) allowForUncertainDate(bt *batch) {
	if !bt.message.hasExpiry {
		return
	}
	if uncertainty := m.DateDoubt(); uncertainty > 0 {
		later := *bt.kept()
		later.Expires += uncertainty.Milliseconds()
		bt.message.stored = &later
	}
}

// A will keeps the number of its connection in Message.Accepted, which has no other use before the
// will is published. So it is stored and copied with the will. It is rounded up to milliseconds,
// because a will must never seem older than its own connection.
const microsPerMilli = 1000

func (w *will) setConnection(number uint64) {
	w.Message.Accepted = int64((number + microsPerMilli - 1) / microsPerMilli)
}

func (w *will) connection() uint64 { return uint64(w.Message.Accepted) * microsPerMilli }
