package routing

import (
	"encoding/binary"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// A frame begins with its kind. Each kind has a function that writes it, and a case in receive.go.
const (
	frameShard            = 'S' // all that others must know of a shard: see shardFeed
	frameLost             = 'L' // the sender does not own a shard any more: shard, epoch
	frameCleanFilters     = 'V' // all filters of the sessions that are not stored
	frameSubscribed       = 'U' // stored, shard, filter
	frameUnsubscribed     = 'D' // stored, shard, filter
	frameRetained         = 'R' // a retained message of a shard of the sender
	frameBarrier          = 'Q' // number: acknowledge when all earlier frames are handled
	frameSubscribeBarrier = 'W' // number: the same for new subscriptions; see pendingBarrier
	frameBarrierAck       = 'A' // number
	frameParcel           = 'P' // see parcelFrame
	frameOwn              = 'I' // number of an inflightFrame: frameParcel from a node to itself
	frameQoS0             = 'C' // a Parcel at QoS 0, which nobody answers
	frameClaim            = 'c' // stored, number, key: the sender is about to accept a client
	frameGrant            = 'g' // stored, number, key: the owner lets that connection go on
	frameEvict            = 'e' // stored, number, key: the client has connected to another node
	frameRelease          = 'r' // stored, number, key: the client has left
	frameConnected        = 'h' // stored, number, key: the sender has had the client for some time
	frameClientQuery      = 'w' // query, number: is a proxied client still connected?
	frameClientStatus     = 'y' // query, 1 if it is connected
	frameListeners        = 'O' // the listeners of the sender, for clients that are sent there
	frameAbsent           = 'a' // shards, a shared subscription: all its members there are away
	frameReply            = 'Y' // number of the frame, missing shards, taken

	framePaced     = 'p' // frameParcel for a message of a backlog: the reply may be delayed
	frameGap       = 'M' // the sender has left out the sessions of the receiver that are not stored
	frameOwnerless = 'N' // shard, its last known filters: the sender knows no owner
	frameOwned     = 'n' // shard: the sender knows an owner again
	frameRefeed    = 'F' // shard: the sender needs its feed again
	frameStamped   = 'Z' // a stamp, and then a frame with a retained message: see stamps.go

	// These are about wills: see willframes.go.
	frameWills    = 'B' // a newWill
	frameCopied   = 'b' // origin, number, 1: the sender has got this will
	frameDiscard  = 'X' // shard, number, position: a will has left the set of the sender
	framePosition = 'x' // origin, the highest position: the sender has a link to the origin
	framePublish  = 'T' // shard, origin, up to, wills: a request
	frameEntry    = 't' // shard, an entry of its ledger
	frameRecent   = 'J' // digests and claims: see recent
	frameReplaced = 'K' // claim, key: the sender has accepted a later connection
	frameTime     = 'k' // the cluster's time at the sender: see clock.go

	frameBatch = 'm' // a count, messages, and then the frameParcel that they follow: see batch.go

	framePartition = 's' // frameShard with the size of the retained messages instead of them
	frameSize      = 'z' // shard, the size of its retained messages: see partition.go
	frameDigest    = 'd' // frameRetained for such a shard: shard, the digest of the topic
	frameCall      = 'q' // number, a request for the broker: see calls.go
	frameReturn    = 'u' // number, its answer

	framePing    = 'i' // The receiver answers with framePong: see pulse.go.
	framePong    = 'o' // It has two dates, and whether the sender is busy.
	frameLeftOut = 'l' // It has the nodes that the sender leaves out: see leftout.go.

	// These are about the copies of wills: see keepers.go.
	frameReplicaOf = 'E' // It has the shards of which the sender is a replica.
	frameShardPart = 'H' // It has a shardPart.
	frameKeep      = 'G' // It has the shards of the sender's willSet that the receiver must keep.
	frameKept      = 'j' // It answers frameKeep.
	framePositions = 'v' // It has shardPositions.

	frameBacklog  = 'f' // It is frameParcel for a message that has waited: see backlog.go.
	frameBusyPing = '!' // It is framePing from a node that is busy.
)

// shardFeed is the feed of a shard: what its owner sends all other nodes, so that they can route
// messages to it and serve its retained messages.
type shardFeed struct {
	shard       byte
	epoch       uint64
	filters     []string
	retained    []*store.Message
	partitioned broker.RetainedSize // It is zero unless only the owner keeps these.
}

// shardFrame encodes the feed of a shard of this node: its epoch, the filters of its sessions, and
// its retained messages. If these are too many for all nodes to keep, it has only their size.
func (f *feeds) shardFrame(shard byte) []byte {
	// The epoch is higher for each later owner, so a receiver can ignore the feed of an earlier
	// one.
	b := binary.AppendUvarint([]byte{frameShard, shard}, f.view.shards[shard].epoch)
	b = appendFilters(b, f.stored[shard].list())
	if f.isPartitioned(shard) {
		b[0] = framePartition
		return appendSize(b, f.partitioned[shard])
	}
	for _, m := range f.view.broker.RetainedIn(shard) {
		b = wire.AppendSized(b, m)
	}
	return b
}

func appendFilters(b []byte, all []string) []byte {
	b = binary.AppendUvarint(b, uint64(len(all)))
	for _, filter := range all {
		b = wire.AppendText(b, filter)
	}
	return b
}

func readFilters(d *wire.Decoder) (all []string) {
	for n := d.Uint(); n > 0 && !d.Bad; n-- {
		all = append(all, d.Text())
	}
	return all
}

// readShard decodes the rest of a frameShard, which ends with the shard's retained messages, or of
// a framePartition, which has only their size.
func readShard(kind byte, d *wire.Decoder) *shardFeed {
	f := &shardFeed{shard: d.Byte(), epoch: d.Uint(), filters: readFilters(d)}
	if kind == framePartition {
		f.partitioned = readSize(d)
	}
	for len(d.P) > 0 {
		f.retained = append(f.retained, d.Sized())
	}
	return f
}

func cleanFiltersFrame(filters []string) []byte {
	return appendFilters([]byte{frameCleanFilters}, filters)
}

func lostFrame(shard byte, epoch uint64) []byte {
	return binary.AppendUvarint([]byte{frameLost, shard}, epoch)
}

func ownerlessFrame(shard byte, last []string) []byte {
	return appendFilters([]byte{frameOwnerless, shard}, last)
}

func filterFrame(kind byte, stored bool, shard byte, filter string) []byte {
	b := []byte{kind, 0, shard}
	if stored {
		b[1] = 1
	}
	return append(b, filter...)
}

func claimFrame(kind byte, key string, number uint64, stored bool) []byte {
	b := []byte{kind, 0}
	if stored {
		b[1] = 1
	}
	return append(binary.AppendUvarint(b, number), key...)
}

func retainedFrame(m *store.Message) []byte { return wire.AppendMessage([]byte{frameRetained}, m) }

func numberFrame(kind byte, number uint64) []byte {
	return binary.AppendUvarint(append(make([]byte, 0, 8), kind), number)
}

// messageFrame begins a frame with enough capacity for a Parcel.
func messageFrame(kind byte, m *store.Message) []byte {
	return append(make([]byte, 0, 160+m.Size()), kind)
}

// parcelFrame encodes a message for the destinations of one node. number is what the reply repeats.
// The source and the number of the transfer let a destination recognize a retry. The kind of the
// frame says whether the reply may be delayed, or the message is of a backlog.
func parcelFrame(number uint64, to *inflightFrame) []byte {
	// A transfer is a message on its way to all its destinations, and an inflightFrame is one
	// attempt to send it to those at one node. Its source is this node, or the outbox of a shard.
	t, p := to.transfer, to.parcel()
	b := binary.AppendUvarint(messageFrame(frameParcel, p.Message), number)
	if to.paced {
		// The receiver may hold its reply back while subscribers have much to take.
		b[0] = framePaced
	}
	if to.isBacklog {
		// The message has waited for a link or an owner, so queues may exceed their limits for it.
		b[0] = frameBacklog
	}
	b = binary.BigEndian.AppendUint64(b, t.source)
	// A shard that has refused a message refuses all later ones of the sender, to keep their order.
	// restarted has the shards that must stop that, because the sender begins again here.
	return p.Append(wire.AppendShards(binary.AppendUvarint(b, t.number), &to.restarted))
}

// parcel returns the Parcel with only the destinations of the frame.
func (f *inflightFrame) parcel() broker.Parcel {
	p := *f.transfer.parcel
	// Served lists the shared subscriptions that have got the message. Only the sender needs it, to
	// serve those of which it learns late.
	p.Shards, p.Nodes, p.Served = store.ShardSet{}, nil, nil
	// Each stream is the queue for one destination: a shard, or the clean sessions of the node.
	for _, s := range f.streams {
		if s.isShard() {
			p.Shards.Add(s.shard)
		} else {
			p.Nodes = []uint64{s.node}
		}
	}
	return p
}

func replyFrame(number uint64, missing *store.ShardSet, taken bool) []byte {
	b := append(make([]byte, 0, 48), frameReply)
	b = wire.AppendShards(binary.AppendUvarint(b, number), missing)
	if taken {
		return append(b, 1)
	}
	return append(b, 0)
}
