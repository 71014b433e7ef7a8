package routing

import (
	"encoding/binary"
	"fmt"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// A frame begins with its kind. Each kind has a function that writes it, and a case in Receive.
const (
	frameShard        = 'S' // all that others must know of a shard: see shardFeed
	frameLost         = 'L' // the sender does not own a shard any more: shard, epoch
	frameLive         = 'V' // all filters of the sessions that are not stored
	frameSubscribed   = 'U' // stored, shard, filter
	frameUnsubscribed = 'D' // stored, shard, filter
	frameRetained     = 'R' // a retained message of a shard of the sender
	frameAsk          = 'Q' // number: answer when everything before is known
	frameAskAll       = 'W' // number: the same for new subscriptions; see question
	frameAnswer       = 'A' // number
	frameParcel       = 'P' // see parcelFrame
	frameOwn          = 'I' // number of a sentFrame: frameParcel from a node to itself
	frameCast         = 'C' // a Parcel at QoS 0, which nobody answers
	frameClaim        = 'c' // stored, number, key: the sender is about to accept a client
	frameGrant        = 'g' // stored, number, key: the sender knows that
	frameEvict        = 'e' // stored, number, key: the client has connected to another node
	frameRelease      = 'r' // stored, number, key: the client has left
	frameHave         = 'h' // stored, number, key: the sender has had the client for some time
	frameWaits        = 'w' // question, number: is a client still there that was passed on?
	frameWaiting      = 'y' // question, 1 if it is there
	frameDoors        = 'O' // the listeners of the sender, for clients that are sent there
	frameAbsent       = 'a' // shards, a shared subscription: all its members there are away
	frameReply        = 'Y' // number of the frame, missing shards, taken

	// from level 2 on
	framePaced     = 'p' // frameParcel for a message of a backlog: the reply waits for room
	frameGap       = 'M' // the sender has left out the sessions of the receiver that are not stored
	frameOwnerless = 'N' // shard, its last known filters: the sender knows no owner
	frameOwned     = 'n' // shard: the sender knows an owner again
	frameRefeed    = 'F' // shard: the sender needs its feed again
	frameStamped   = 'Z' // a stamp, and then a frame with a retained message: see retained.go

	// of wills, from level 2 on: see willframes.go
	frameWills    = 'B' // a part of a book
	frameCopied   = 'b' // origin, highest, last: the sender has got this part
	frameDiscard  = 'X' // shard, number, position: a will has left the book of the sender
	framePosition = 'x' // origin, position: how late the sender's copy of a book is
	framePublish  = 'T' // shard, origin, up to, wills: a request
	frameEntry    = 't' // shard, an entry of its ledger
	frameRecent   = 'J' // digests and claims: see recent
	frameReplaced = 'K' // claim, key: the sender has accepted a later connection
	frameTime     = 'k' // the cluster's time at the sender: see order.go

	// from level 3 on
	frameBatch = 'm' // a count, messages, and then the frameParcel that they follow: see batch.go

	// from level 4 on
	framePartition = 's' // frameShard with the size of the retained messages in their place
	frameSize      = 'z' // shard, the size of its retained messages: see partition.go
	frameDigest    = 'd' // frameRetained for such a shard: shard, the digest of the topic
	frameCall      = 'q' // number, a request for the broker: see calls.go
	frameReturn    = 'u' // number, its answer
)

// shardFeed is what the owner of a shard tells all others.
type shardFeed struct {
	shard       byte
	epoch       uint64
	filters     []string
	retained    []*store.Message
	partitioned broker.RetainedSize // as in shardView
}

func (n *Node) shardFrame(shard byte) []byte {
	b := binary.AppendUvarint([]byte{frameShard, shard}, n.shards[shard].epoch)
	b = appendFilters(b, n.mine[shard].list())
	if v := &n.shards[shard]; v.isPartitioned() {
		b[0] = framePartition
		return appendSize(b, v.partitioned)
	}
	for _, m := range n.b.RetainedIn(shard) {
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

func (n *Node) liveFrame() []byte { return appendFilters([]byte{frameLive}, n.live.list()) }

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

// messageFrame begins a frame that has room for a Parcel.
func messageFrame(kind byte, m *store.Message) []byte {
	return append(make([]byte, 0, 160+m.Size()), kind)
}

// parcelFrame returns a message for places of one node.
func parcelFrame(number uint64, to *sentFrame) []byte {
	f, p := to.flight, to.parcel()
	b := binary.AppendUvarint(messageFrame(frameParcel, p.Message), number)
	if to.paced {
		b[0] = framePaced
	}
	b = binary.BigEndian.AppendUint64(b, f.source)
	return p.Append(wire.AppendShards(binary.AppendUvarint(b, f.number), &to.fresh))
}

// parcel returns the Parcel with only the places of the frame.
func (s *sentFrame) parcel() broker.Parcel {
	p := *s.flight.parcel
	p.Shards, p.Nodes = store.ShardSet{}, nil
	for _, at := range s.places {
		if at.node == 0 {
			p.Shards.Add(at.shard)
		} else {
			p.Nodes = []uint64{at.node}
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

// Receive handles frames from another node, or from this one. The Mesh calls it for the frames of a
// node in their order. An error means that a frame is not what this version of Unio expects, and
// that the Mesh must end the link.
func (n *Node) Receive(from uint64, frames ...[]byte) error {
	var out broker.Flusher
	defer out.Flush()
	unflushed := 0
	for _, frame := range frames {
		if unflushed += len(frame); unflushed > flushBytes {
			out.Flush()
			unflushed = len(frame)
		}
		if err := n.receive(from, frame, &out); err != nil {
			return err
		}
	}
	return nil
}

// flushBytes is the size of the frames whose messages are written to a client together.
const flushBytes = 16 << 10

func (n *Node) receive(from uint64, frame []byte, out *broker.Flusher) error {
	d := &wire.Decoder{P: frame}
	var learn func()
	kind, stamp := d.Byte(), uint64(0)
	if kind == frameStamped {
		stamp, kind = d.Uint(), d.Byte()
	}
	var more []*store.Message
	if kind == frameBatch {
		more, kind = readBatch(d), d.Byte()
	}
	switch kind {
	case frameParcel, framePaced:
		in := &arrival{n: n, from: from, paced: kind == framePaced, stamp: stamp}
		in.more, in.a.Flusher = more, out
		return in.arrive(d)
	case frameOwn:
		n.arriveOwn(d.Uint())
		return d.Err()
	case frameGap:
		learn = n.endGaps
	case frameOwnerless:
		shard, all := d.Byte(), readFilters(d)
		learn = func() { n.links[from].records[shard] = all }
	case frameRefeed:
		shard := d.Byte()
		learn = func() {
			n.links[from].unfed.Add(shard)
			n.feed(n.links[from])
		}
	case frameOwned:
		shard := d.Byte()
		learn = func() {
			delete(n.links[from].records, shard)
			n.count()
		}
	case frameCast:
		return n.arriveCast(d, out)
	case frameSize, frameDigest, frameCall, frameReturn:
		learn = n.readPartitionFrame(from, kind, stamp, d)
	case frameShard, framePartition:
		f := readShard(kind, d)
		learn = func() { n.learnShard(from, f) }
	case frameLost:
		shard, epoch := d.Byte(), d.Uint()
		learn = func() { n.learnLost(from, shard, epoch) }
	case frameLive:
		all := readFilters(d)
		learn = func() { n.learnLive(from, all) }
	case frameSubscribed, frameUnsubscribed:
		stored, shard := d.Byte() != 0, d.Byte()
		filter := string(d.P)
		learn = func() { n.learnFilter(from, stored, shard, filter, kind == frameSubscribed) }
	case frameClaim, frameGrant, frameEvict, frameRelease, frameHave:
		learn = n.readClaim(from, kind, d)
	case frameWaits:
		question, number := d.Uint(), d.Uint()
		learn = func() { n.learnWaits(from, question, number) }
	case frameWaiting:
		question, there := d.Uint(), d.Byte() != 0
		learn = func() { n.learnWaiting(question, there) }
	case frameAbsent:
		absent := d.Shards()
		group := string(d.P)
		learn = func() { n.nodes[from].learnAbsent(group, absent) }
	case frameDoors:
		all := readDoors(d)
		learn = func() { n.nodes[from].doors = all }
	case frameRetained:
		m := d.Message()
		learn = func() { n.learnRetained(from, m, stamp) }
	case frameAsk:
		number := d.Uint()
		learn = func() { n.o.Mesh.Send(from, numberFrame(frameAnswer, number)) }
	case frameAskAll:
		number := d.Uint()
		learn = func() { n.learnQuestion(from, number) }
	case frameAnswer:
		number := d.Uint()
		learn = func() { n.answered(from, number) }
	case frameReply:
		number, missing, taken := d.Uint(), d.Shards(), d.Byte() != 0
		learn = func() { n.reply(number, &missing, taken) }
	case frameWills, frameCopied, frameDiscard, framePosition, framePublish, frameEntry,
		frameRecent, frameReplaced, frameTime:
		learn = n.readWillFrame(from, kind, d)
	default:
		return fmt.Errorf("a frame of the kind %q is not known here: it is from a newer version", kind)
	}
	if d.Bad {
		return d.Err()
	}
	n.do(func() {
		if n.links[from] != nil {
			learn()
		}
	})
	return nil
}

// readClaim reads a claimFrame, and returns what handles it.
func (n *Node) readClaim(from uint64, kind byte, d *wire.Decoder) (learn func()) {
	stored, number := d.Byte() != 0, d.Uint()
	key := string(d.P)
	return func() {
		switch kind {
		case frameClaim:
			n.learnClaim(from, number, key, stored)
		case frameGrant:
			n.learnGrant(number, key)
		case frameEvict:
			n.learnEvict(number, key, stored)
		case frameRelease:
			n.learnRelease(from, number, key)
		case frameHave:
			n.learnHave(from, number, key, stored)
		}
	}
}
