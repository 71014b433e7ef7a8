package broker

import (
	"hash/crc32"
	"strings"

	"github.com/uniomq/unio/broker/internal/systopic"
	"github.com/uniomq/unio/store"
)

// logRoute has those options of a Log that routing needs while the log is closed, too: at a start,
// and during a failover. It is stored as the identifier of the log's subscriptions, so it is a
// format: bits 0 to 3 have the partition, bits 4 to 7 the highest partition, bit 8 is
// DropOnFullStore, and bit 9 is hidesDollar. A release that does not know a bit ignores it.
type logRoute uint32

const (
	dropsOnFullStore logRoute = 1 << 8
	// hidesDollar is set for a filter of a tenant that does not begin with $ for that tenant.
	hidesDollar logRoute = 1 << 9
)

func routeOf(o LogOptions, filter string) logRoute {
	r := logRoute(o.Partition | (max(o.Partitions, 1)-1)<<4)
	if o.DropOnFullStore {
		r |= dropsOnFullStore
	}
	tenant, rest := SplitTenant(filter)
	if o.OfTenant && tenant != "" && !strings.HasPrefix(rest, "$") {
		r |= hidesDollar
	}
	return r
}

// has reports whether the log takes a topic name that the filter of the subscription matches.
func (r logRoute) has(name []byte) bool {
	if r&hidesDollar != 0 {
		tenant, rest := SplitTenant(name)
		if len(tenant) == 0 || len(rest) == 0 || rest[0] == '$' {
			return false
		}
	}
	partition, partitions := int(r&15), int(r>>4&15)+1
	return PartitionOf(name, partitions) == partition
}

// PartitionOf returns which of several logs gets the messages of a topic name. It is the same in
// all releases.
func PartitionOf(name []byte, partitions int) int {
	if partitions <= 1 {
		return 0
	}
	return int(crc32.ChecksumIEEE(name) % uint32(partitions))
}

// isLog reports whether a subscription belongs to a Log. All of these have the flag storesQoS0,
// which is cheaper to test than the id.
func isLog(s match) bool {
	return s.Options&storesQoS0 != 0 && strings.HasPrefix(s.Key.key, LogIDs)
}

// logNeedsCapacity reports whether bt.message must be refused for a log if the store has no room.
func (bt *batch) logNeedsCapacity(s match) bool {
	route := logRoute(s.ID)
	return bt.isRefusable() && route&dropsOnFullStore == 0 && route.has(bt.message.topic)
}

// isRefusable reports whether a log without room may make the broker refuse bt.message. Nobody
// would send a message at QoS 0 again, and a log must not keep $SYS from its subscribers.
func (bt *batch) isRefusable() bool {
	return bt.message.qos > 0 && !systopic.IsSys(bt.message.topic)
}

// appendToLog stages bt.message for the Log of a subscription, or returns why it does not. The log
// gets one copy, and only of the topics of its partition. While it is closed it has no mailbox, and
// only the store limits it.
func (bt *batch) appendToLog(s match) DropCause {
	m, sub := &bt.message, s.Key
	box := sub.mailbox.Load()
	switch {
	case !logRoute(s.ID).has(m.topic) || bt.isStagedFor(sub):
		return skipped
	case box != nil && box.log != nil && box.log.isTooLarge(m.size()):
		return DropOversize
	// If the log needs capacity, that was checked before the message was accepted.
	case m.unstored || !bt.logNeedsCapacity(s) && !bt.env.hasCapacity():
		return DropStoreFull
	case box != nil && box.full.Load() && !box.mustTake(bt):
		return DropQueueFull
	case box != nil && box.log != nil && !box.log.spendRation(m.size()):
		return DropStoreFull
	}
	bt.enqueueWithin(sub, store.Delivery{Message: bt.kept(), QoS: 1}, store.Limit{})
	bt.commit.mailboxes = true // The log may be opened before the commit has finished.
	bt.commit.forLogs++
	return delivered
}

// mustTake reports whether a full log takes bt.message. It does if the message is exempt, or if it
// would have refused the message, which was then accepted just before the log became full, or by
// another broker. It never refuses one at QoS 0, one below $SYS, or one from outside its tenant.
func (m *mailbox) mustTake(bt *batch) bool {
	switch {
	case m.exempts(bt):
		return true
	case !bt.isRefusable():
		return false
	case !m.isForeign(bt):
		return true
	}
	// A message that a program of another broker has published does not say whether that program
	// works for the tenant. So the log takes it, unless it is far beyond its limits.
	isUnknown := bt.arrival != nil && bt.message.origin != store.OriginClient
	return isUnknown && m.log != nil && !m.log.isFarBeyondLimits()
}

// isStagedFor reports whether another filter has already staged bt.message for a session.
func (bt *batch) isStagedFor(sub *subscriber) bool {
	if bt.matches.Filters <= 1 || bt.commit == nil {
		return false
	}
	// The deliveries of bt.message are the last ones, so the search ends at another message.
	commands := bt.commit.tx.Commands
	for i := len(commands) - 1; i >= 0; i-- {
		switch c := &commands[i]; {
		case c.Op != store.Enqueue:
		case c.Delivery.Message != bt.message.stored:
			return false
		case c.Ref == sub.Ref():
			return true
		}
	}
	return false
}
