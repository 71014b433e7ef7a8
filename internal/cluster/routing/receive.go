package routing

import (
	"bytes"
	"fmt"
	"net"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// The feed of a shard is its filters and retained messages, which its owner sends to all nodes. An
// epoch numbers the ownerships of a shard, and is higher for each later one. A stamp is the
// cluster's time when a retained message was first routed. A message replaces no value with a later
// stamp. A barrier is a frame that a node acknowledges when it has handled all frames before it. A
// claim is a node's request to the owner of a client's shard to let the client connect, and has the
// number of the connection. The origin of a will is its client's node, and the position of a copy
// of its wills counts their changes.

// flushBytes is the size of the frames whose messages are written to a client together.
const flushBytes = 16 << 10

// Receive handles frames from another node, or from this one. The Mesh calls it for the frames of a
// node in their order. After an error the Mesh must end the link. It is net.ErrClosed if the link
// is replaced, and otherwise means that a frame is not what this version of Unio expects.
func (n *Node) Receive(from uint64, frames ...[]byte) error {
	// The time spent on the frames of other nodes shows whether this one is busy.
	if from != n.view.id {
		defer n.pulse.noteHandling(time.Now())
	}
	// Messages for connected clients are collected, and written after each flushBytes of frames.
	var out broker.Flusher
	defer out.Flush()
	r := receiver{parts: &n.parts, coordinator: n.coordinator, from: from, out: &out}
	unflushed := 0
	for _, frame := range frames {
		unflushed += len(frame)
		if unflushed > flushBytes {
			out.Flush()
			unflushed = len(frame)
		}
		if err := r.receive(frame); err != nil {
			return err
		}
	}
	return nil
}

// receiver decodes the frames of one node, and passes each to the part that handles it.
type receiver struct {
	*parts
	coordinator *coordinator
	from        uint64
	out         *broker.Flusher
}

// A handler is a decoded frame: run handles it, within a call of lock.
type handler struct {
	lock func(func())
	run  func()
}

// receive decodes one frame, and handles it. Frames with messages and their replies take a direct
// path. Each other frame is decoded without locks into a handler, which then runs under the lock of
// its part, unless the link has ended meanwhile.
func (r receiver) receive(frame []byte) error {
	d := &wire.Decoder{P: frame}
	kind, stamp := d.Byte(), uint64(0)
	// The stamp of a retained value and the further messages of a batch precede the frame proper.
	if kind == frameStamped {
		stamp, kind = d.Uint(), d.Byte()
	}
	var more []*store.Message
	if kind == frameBatch {
		more, kind = readBatch(d), d.Byte()
	}
	var h handler
	switch kind {
	case frameParcel, framePaced, frameBacklog:
		// With framePaced, the reply may wait for slow subscribers. With frameBacklog, their queues
		// may exceed their limits.
		a := &arrival{in: r.inbound, from: r.from, paced: kind == framePaced}
		a.more, a.delivery.Flusher, a.delivery.IsBacklog = more, r.out, kind == frameBacklog
		return a.receive(d)
	// This node has sent a message to itself, and the frame has only its number.
	case frameOwn:
		r.inbound.receiveOwn(r.outbound, d.Uint())
		return d.Err()
	case frameQoS0:
		return r.inbound.receiveQoS0(r.from, d, r.out)
	case frameReply:
		return r.receiveReply(d)
	case frameShard, framePartition, frameLost, frameCleanFilters, frameListeners, frameOwnerless,
		frameOwned, frameLeftOut:
		// The next link is silent until Receive returns, and then repeats all that matters.
		if isReplaced := r.coordinator.isReplaced; isReplaced != nil && isReplaced(r.from) {
			return net.ErrClosed
		}
		h = handler{r.changeView, r.decodeViewChange(kind, d)}
	case frameSubscribed, frameUnsubscribed, frameAbsent, frameRefeed, frameSize, frameRetained,
		frameDigest, frameGap:
		h = r.decodeFeedChange(kind, stamp, d)
	case frameBarrier, frameSubscribeBarrier, frameBarrierAck:
		h = r.decodeAnnouncement(kind, d)
	case frameCall, frameReturn, frameClientQuery, frameClientStatus:
		h = handler{r.calls.locked, r.decodeCall(kind, d)}
	case frameClaim, frameGrant, frameEvict, frameRelease, frameConnected, frameReplaced,
		frameRecent:
		h = r.decodeClaim(kind, d)
	case frameWills, frameCopied, frameDiscard, framePosition, framePublish, frameEntry, frameTime:
		h = handler{r.wills.locked, r.decodeWills(kind, d)}
	case frameReplicaOf, frameShardPart, frameKeep, frameKept, framePositions:
		h = handler{r.wills.locked, r.decodeKeepers(kind, d)}
	case framePing, frameBusyPing:
		isBusy := kind == frameBusyPing
		h = handler{r.pulse.locked, func() { r.pulse.learnPing(r.from, isBusy) }}
	case framePong:
		answer := readPong(d)
		h = handler{r.pulse.locked, func() { r.pulse.learnPong(r.from, answer) }}
	default:
		return fmt.Errorf("a frame of the kind %q is not known here: it is from a newer version",
			kind)
	}
	if d.Bad {
		return d.Err()
	}
	// Each part's do takes its own lock, view.read only the read lock of the view, and
	// coordinator.locked the write lock, which stops all parts.
	h.lock(func() {
		if r.view.links[r.from] {
			h.run()
		}
	})
	return nil
}

// changeView is coordinator.locked for a frame, and notes its time at once. Each such frame may go
// through all waiting messages, so one call of Receive can last for seconds, in which the node must
// count as busy. Receive notes that time again, which suits a step that stops all parts.
func (r receiver) changeView(fn func()) {
	defer r.pulse.noteHandling(time.Now())
	r.coordinator.locked(fn)
}

// receiveReply needs no handler, which would allocate for each message: the frames that were
// inflight on a link are forgotten when it ends.
func (r receiver) receiveReply(d *wire.Decoder) error {
	number, missing, taken := d.Uint(), d.Shards(), d.Byte() != 0
	if d.Bad {
		return d.Err()
	}
	r.outbound.locked(func() { r.outbound.learnReply(number, &missing, taken) })
	return nil
}

// decodeViewChange decodes a frame that changes what this node knows of owners, filters or the
// sender itself. It returns the function that applies it, which needs the write lock of the view.
func (r receiver) decodeViewChange(kind byte, d *wire.Decoder) func() {
	switch kind {
	// The feed of a shard says that the sender owns it, and has its filters and retained messages.
	case frameShard, framePartition:
		feed := readShard(kind, d)
		// For a large shard this is most of the work, so it is done before all parts are locked.
		filters := prepareFilters(feed.filters)
		return func() { r.coordinator.learnFeed(r.from, feed, filters) }
	case frameLost:
		shard, epoch := d.Byte(), d.Uint()
		return func() { r.coordinator.learnLost(r.from, shard, epoch) }
	case frameCleanFilters:
		filters := prepareFilters(readFilters(d))
		return func() { r.coordinator.learnCleanFilters(r.from, filters) }
	case frameListeners:
		listeners := readListeners(d)
		return func() { r.view.peers[r.from].listeners = listeners }
	// The sender has lost these nodes. If it fails, this one tells them that they missed messages.
	case frameLeftOut:
		nodes := readLeftOut(d)
		return func() { r.view.peers[r.from].leavesOut = nodes }
	// The sender knows no owner of a shard, and sends its last filters. updateRecords counts these
	// records, and with a quorum of them only matching messages wait for the shard.
	case frameOwnerless:
		shard, filters := d.Byte(), readFilters(d)
		return func() {
			r.records.learn(r.from, shard, filters)
			r.coordinator.updateRecords()
		}
	// It is frameOwned: the sender knows an owner again, and withdraws its record.
	default:
		shard := d.Byte()
		return func() {
			delete(r.records.byNode[r.from], shard)
			r.coordinator.updateRecords()
		}
	}
}

// decodeFeedChange decodes a frame about the sender's subscriptions or retained messages, or its
// report that messages have left this node out. It returns the function that applies it, with the
// lock that this needs. stamp is that of a retained message, or 0.
func (r receiver) decodeFeedChange(kind byte, stamp uint64, d *wire.Decoder) handler {
	switch kind {
	case frameSubscribed, frameUnsubscribed:
		stored, shard := d.Byte() != 0, d.Byte()
		filter, to := string(d.P), nodeDestination(r.from)
		if stored {
			to = destination{shard: shard}
		}
		return handler{r.view.read, func() {
			r.routes.learnFilter(r.from, to, filter, kind == frameSubscribed)
		}}
	// In these shards of the sender, no member of a shared subscription is connected.
	case frameAbsent:
		absent := d.Shards()
		group := string(d.P)
		return handler{r.view.read, func() { r.routes.setAbsent(r.from, group, absent) }}
	// The sender asks for the filters and retained messages of a shard again.
	case frameRefeed:
		shard := d.Byte()
		return handler{r.feeds.locked, func() { r.feeds.sendTo(r.from, shard) }}
	// Only the sender keeps this shard's retained messages, and reports their size.
	case frameSize:
		shard, size := d.Byte(), readSize(d)
		return handler{r.feeds.locked, func() { r.feeds.learnSize(r.from, shard, size) }}
	case frameRetained:
		m := d.Message()
		return handler{r.inbound.locked, func() { r.inbound.learnRetained(r.from, m, stamp) }}
	// A retained message of such a shard has changed. Only its stamp is noted here.
	case frameDigest:
		shard, _ := d.Byte(), d.Fixed() // The digest of the topic is not needed.
		return handler{r.inbound.locked, func() { r.inbound.learnStamp(r.from, shard, stamp) }}
	// It is frameGap: clean subscribers here may have missed messages, and are disconnected.
	default:
		return handler{r.gaps.locked, r.gaps.disconnectSubscribers}
	}
}

// decodeAnnouncement decodes a barrier or its acknowledgement. A plain barrier is acknowledged at
// once, because all earlier frames of the link are handled. One for subscriptions first waits for
// the retained messages that are on their way.
func (r receiver) decodeAnnouncement(kind byte, d *wire.Decoder) handler {
	number := d.Uint()
	switch kind {
	case frameBarrier:
		answer := numberFrame(frameBarrierAck, number)
		return handler{r.view.read, func() { r.view.send(r.from, answer) }}
	case frameSubscribeBarrier:
		return handler{r.outbound.locked, func() {
			r.outbound.learnSubscribeBarrier(r.from, number)
		}}
	default: // It is frameBarrierAck.
		return handler{r.announcements.locked, func() {
			r.announcements.learnBarrierAck(r.from, number)
		}}
	}
}

// decodeCall decodes a request of another node's broker, a query whether a proxied client is still
// connected, or the answer to either. It returns the function that handles it, which needs the lock
// of calls.
func (r receiver) decodeCall(kind byte, d *wire.Decoder) func() {
	number := d.Uint()
	switch kind {
	case frameCall:
		// The bytes are copied, because they are used after Receive has returned. The broker serves
		// the request without a lock, and so in a goroutine.
		request := bytes.Clone(d.P)
		return func() { go r.calls.serve(r.from, number, request) }
	case frameReturn:
		answer := bytes.Clone(d.P)
		return func() { r.calls.end(number, answer) }
	// client is the number of a connection that this node proxies.
	case frameClientQuery:
		client := d.Uint()
		return func() { r.calls.learnClientQuery(r.from, number, client) }
	default: // It is frameClientStatus.
		connected := d.Byte() != 0
		return func() { r.calls.learnClientStatus(number, connected) }
	}
}

// decodeClaim decodes a frame about which node has the connection of a client id. It returns the
// function that applies it, with the lock that this needs: that of takeover if wills are involved,
// and otherwise only that of claims.
func (r receiver) decodeClaim(kind byte, d *wire.Decoder) handler {
	switch kind {
	// The sender has accepted a client, whose earlier connections and wills must end.
	case frameReplaced:
		claim, key := d.Uint(), d.Text()
		return handler{r.takeover.locked, func() { r.takeover.learnReplaced(key, claim) }}
	// A new link lists the same for all clients that the sender has accepted lately.
	case frameRecent:
		claims := readRecent(d)
		return handler{r.takeover.locked, func() { r.takeover.learnRecent(claims) }}
	}
	// The other frames share one layout. The owner of the client's shard gets a claim before a
	// CONNACK, and a release after the connection. It answers a claim with a grant, and evicts the
	// client from the node that had it.
	h := holder{node: r.from, stored: d.Byte() != 0, number: d.Uint()}
	key := string(d.P)
	switch kind {
	case frameClaim:
		return handler{r.takeover.locked, func() { r.takeover.learnClaim(key, h) }}
	case frameGrant:
		return handler{r.claims.locked, func() { r.claims.learnGrant(r.from, key, h.number) }}
	case frameEvict:
		return handler{r.claims.locked, func() { r.claims.learnEvict(key, h.number, h.stored) }}
	case frameRelease:
		return handler{r.claims.locked, func() { r.claims.learnRelease(key, h) }}
	// It is frameConnected: the sender reports a connection that it has accepted already.
	default:
		return handler{r.takeover.locked, func() { r.takeover.learnConnected(key, h) }}
	}
}

// decodeWills decodes a frame that copies, discards or publishes wills, or has the cluster's time.
// It returns the function that applies it, which needs the lock of wills. A will that cannot be
// decoded makes a request to publish it a bad frame.
func (r receiver) decodeWills(kind byte, d *wire.Decoder) func() {
	switch kind {
	// The will extends this node's copy of the sender's set.
	case frameWills:
		n := readNewWill(d)
		return func() { r.wills.learnNewWill(r.from, n) }
	// The sender confirms a frameWills, for which a CONNACK may wait.
	case frameCopied:
		_, number := d.Uint(), d.Uint() // The origin is this node.
		return func() { r.wills.learnCopied(r.from, number) }
	case frameDiscard:
		shard, number, position := d.Byte(), d.Uint(), d.Uint()
		return func() { r.wills.learnDiscard(r.from, shard, number, position) }
	// The sender objects to the publication of a node's wills, because it has a link to that node.
	case framePosition:
		origin := d.Uint()
		return func() { r.wills.learnOriginLinked(origin) }
	// The sender asks this node, as the owner of a shard, to publish wills.
	case framePublish:
		req := &publishRequest{
			from: r.from, shard: d.Byte(), origin: d.Uint(), upTo: d.Uint(), wills: readWills(d),
		}
		for _, w := range req.wills {
			m, err := decodeWill(w.data)
			req.messages, d.Bad = append(req.messages, m), d.Bad || err != nil
		}
		return func() { r.wills.ledgers.learnRequest(req) }
	// An owner answers such a request with the wills that are published or revoked.
	case frameEntry:
		shard, e := d.Byte(), readEntry(d)
		return func() { r.wills.learnEntry(r.from, shard, e) }
	default: // It is frameTime.
		now := d.Uint()
		return func() { r.view.learnTime(now) }
	}
}

// decodeKeepers decodes a frame about which shards of a node's wills another node keeps copies of.
// It returns the function that applies it, which needs the lock of wills.
func (r receiver) decodeKeepers(kind byte, d *wire.Decoder) func() {
	switch kind {
	// The sender is a replica of these shards, and so is chosen to keep their wills.
	case frameReplicaOf:
		shards := d.Shards()
		return func() { r.wills.learnReplicaOf(r.from, shards) }
	// The parts of a shard together replace the copy of its wills here.
	case frameShardPart:
		p := readShardPart(d)
		return func() { r.wills.learnShardPart(r.from, p) }
	// This ends a batch of parts. Only the listed shards are kept, and frameKept confirms it.
	case frameKeep:
		shards := d.Shards()
		return func() { r.wills.learnKeep(r.from, shards) }
	case frameKept:
		return func() { r.wills.learnKept(r.from) }
	// It is framePositions: how recent the sender's copy of a lost node's wills is, by shard.
	default:
		positions := readPositions(d)
		return func() { r.wills.learnPositions(r.from, positions) }
	}
}
