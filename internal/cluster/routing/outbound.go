package routing

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/fifo"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A destination is a shard, for its stored sessions, or a node, for its clean ones. An outbox is
// the durable list of the messages that a shard has yet to deliver. A backlog is a stream whose
// transfers have waited, and of which only a growing window is in flight. Parcel.Group names the
// shared subscription for one of whose members a Parcel is.
//
// A retained message has a stamp, the cluster's time when it was first routed, so that it replaces
// no later one. The stamp is in Parcel.Birth. While such a message is on its way, SUBACKs wait, or
// a new subscription could miss it both as a live and as a retained one.

// outbound sends Parcels to their destinations, and retries until each one has accepted them.
type outbound struct {
	// Its methods locked and nested run a function under this part's lock. What afterUnlock gets
	// runs when all locks are released.
	guard
	routes  *routes
	records *ownerlessRecords
	gaps    *gaps

	shardStreams [store.Shards]stream
	nodeStreams  map[uint64]*stream // There is one for each of view.peers.

	lastNumber   uint64 // This is transfer.number of the last transfer that is in no outbox.
	lastSequence uint64 // This is transfer.sequence of the last transfer.
	lastFrame    uint64 // This is the number of the last frame with a message.
	inflight     map[uint64]*inflightFrame
	awaited      map[*transfer]struct{} // Publishers wait for these.

	// outbox has the Parcels of the outboxes here. A publisher may wait for one before Relay.
	outbox      map[parcelID]*transfer
	lastRelayed [store.Shards]uint64 // These are the last numbers that Relay has got.
	// Until these times, what the program puts into the outbox of a shard is a backlog.
	pacedOutbox [store.Shards]time.Time

	retaining    fifo.Queue[*pendingRetain] // These are in the order of their sequence numbers.
	barriers     []pendingBarrier           // These wait for some of retaining.
	retainedQoS0 retainedQoS0
	closed       bool // The node has stopped, so nothing is retried.
}

// transfer is a Parcel on its way. It is in the stream of each destination that lacks it.
type transfer struct {
	parcel         *broker.Parcel
	more           []*store.Message // These follow the message of the Parcel: see batch.go.
	source, number uint64           // By these a destination recognizes a retry.
	sequence       uint64           // It orders all transfers of this node, of any source.
	remaining      int              // This many destinations lack it.
	parent         *transfer        // It counts this transfer as a destination: see lategroups.go.

	inOutbox    bool
	outboxShard byte

	done      func(error)    // It is called at the end, and may be nil.
	deadline  time.Time      // Then done is called in any case.
	retaining *pendingRetain // It is nil unless the message is about to be retained.
}

// stream has the transfers to one destination, in order. The first ones were sent, and have no
// reply yet. If one of them is lost or refused, or if the shard gets another owner, all are sent
// again from the first one on.
type stream struct {
	destination
	transfers  []*transfer
	sent       int
	firstFrame uint64 // This is the first frame since the last restart, or 0.
	refused    bool   // The stream waits for the next owner, or for the next retry.
	window     int    // It is 0, or how many transfers of a backlog may be in flight.
}

// inflightFrame is a frame with a message that has no reply yet.
type inflightFrame struct {
	to        uint64
	transfer  *transfer
	streams   []*stream
	first     [1]*stream     // This is the memory for streams, if there is only one.
	restarted store.ShardSet // For these shards it is the first frame after a restart.
	paced     bool           // The reply may wait for the subscribers: see pace.go.
	isBacklog bool
}

// errTimeout is the error if the owner of a shard does not answer.
var errTimeout = fmt.Errorf("a node that owns some of the sessions is not responding: %w",
	mqtt.ServerUnavailable)

// errClosed is the error for a message that has not arrived when the node stops.
var errClosed = fmt.Errorf("the node has stopped: %w", mqtt.ServerShuttingDown)

// newOutbound begins with a stream for each shard, and one for the clean sessions of this node,
// which is linked with itself. linkUp adds those of other nodes.
func newOutbound(v *view, routes *routes, records *ownerlessRecords, gaps *gaps) *outbound {
	o := &outbound{
		guard: guard{view: v}, routes: routes, records: records, gaps: gaps,
		nodeStreams:  map[uint64]*stream{v.id: {destination: nodeDestination(v.id)}},
		inflight:     make(map[uint64]*inflightFrame),
		awaited:      make(map[*transfer]struct{}),
		outbox:       make(map[parcelID]*transfer),
		retainedQoS0: retainedQoS0{next: make(map[string]*transfer)},
	}
	for i := range o.shardStreams {
		o.shardStreams[i].shard = byte(i)
	}
	return o
}

// Send delivers a Parcel, and retries until all its destinations have it. It then calls done, or
// with an error after Options.Timeout. done may be nil, and at QoS 0 it need not be called.
func (n *Node) Send(p *broker.Parcel, done func(error)) { n.outbound.send(p, done) }

// send sends a Parcel. At QoS 1 or 2 it is retried until all destinations have it, and then done is
// called. At QoS 0 it is sent once, except that a retained message is retried for the owner of its
// topic. The caller holds no lock.
func (o *outbound) send(p *broker.Parcel, done func(error)) {
	if p.Message.QoS == 0 && !p.Retain {
		o.view.mu.RLock()
		defer o.view.mu.RUnlock()
		o.sendQoS0(p)
		return
	}
	o.locked(func() {
		if p.Message.QoS > 0 {
			o.dispatch(&transfer{parcel: p, source: o.view.id}, done)
			return
		}
		// The shard of the topic, the only one in p at QoS 0, gets a transfer of its own, which is
		// retried. If too many of these wait, the shard stays in p, and gets the message once.
		if o.retainQoS0(p, done) {
			p.Shards = store.ShardSet{}
		}
		o.sendQoS0(p)
	})
}

// sendQoS0 sends a message once to each node that has some of its destinations, and expects no
// reply. It needs only the lock of the view.
func (o *outbound) sendQoS0(p *broker.Parcel) {
	nodes := slices.Clone(p.Nodes)
	for shard := range p.Shards.All { // This is the shard of a retained message.
		if node := o.view.owner(shard); node != 0 && !slices.Contains(nodes, node) {
			nodes = append(nodes, node)
		}
	}
	frame := p.Append(messageFrame(frameQoS0, p.Message))
	for _, node := range nodes {
		o.view.send(node, frame)
	}
}

// dispatch numbers a transfer that is in no outbox, and begins to send it. done, which may be nil,
// is called when all destinations have it, or with an error at its deadline or if the node has
// stopped.
func (o *outbound) dispatch(t *transfer, done func(error)) {
	// It has a number at QoS 1, too: a flow could not tell a repeated Parcel from a new message.
	o.lastNumber++
	t.number = o.lastNumber
	o.awaitTransfer(t, done)
	if o.closed {
		// A retained message at QoS 0 holds up SUBACKs before it is dispatched, which must end.
		o.endRetaining(t)
		o.notify(t, errClosed)
		return
	}
	o.enqueue(t)
}

// awaitTransfer makes a transfer call done at its end or at its deadline. done may be nil.
func (o *outbound) awaitTransfer(t *transfer, done func(error)) {
	t.done, t.deadline = done, time.Now().Add(o.view.timeouts.ack)
	if done != nil {
		o.awaited[t] = struct{}{}
	}
}

func (o *outbound) nextSequence() uint64 {
	o.lastSequence++
	return o.lastSequence
}

// isInherited reports whether an earlier owner has left a transfer in the outbox of a shard. Relay
// gets those before Gained. So the view does not have this node as the owner yet.
func (o *outbound) isInherited(t *transfer) bool {
	return t.inOutbox && !o.view.owns(t.outboxShard)
}

// enqueue puts a transfer into the stream of each destination, which keeps it until that has
// accepted it, and sends one frame to each node that has some of them. A retained message holds up
// the SUBACKs of new subscriptions until it is retained.
func (o *outbound) enqueue(t *transfer) {
	// A retained message at QoS 0 has got its sequence number in retainQoS0.
	if t.sequence == 0 {
		t.sequence = o.nextSequence()
		if t.parcel.Retain {
			o.beginRetaining(t)
		}
	}
	streams := o.appendStreams(make([]*stream, 0, 4), t)
	// The extra count keeps the transfer from completing before the countDown below.
	t.remaining = len(streams) + 1
	o.addTo(streams, t)
	// A shared subscription that has become known since the message was routed gets it, too.
	o.serveLateGroups(t)
	o.countDown(t)
}

// addTo appends a transfer to the streams of its destinations. It sends it at once in those that
// have a link and have sent all earlier transfers, in one frame for each node. In a stream with a
// backlog it takes its turn.
func (o *outbound) addTo(streams []*stream, t *transfer) {
	frames := make([]*inflightFrame, 0, 4)
	for _, s := range streams {
		s.transfers = append(s.transfers, t)
		// A transfer that has waited in the outbox of a shard that is coming here makes the stream
		// a backlog, which limits how many are in flight.
		if o.isInherited(t) {
			s.beginBacklog()
		}
		if s.hasBacklog() {
			o.sendBacklog(s)
			continue
		}
		node := o.view.nodeOf(s.destination)
		// Without a link, after a refusal, or behind unsent transfers, it waits for restartStream.
		if !o.view.links[node] || s.refused || s.sent < len(s.transfers)-1 {
			continue
		}
		i := slices.IndexFunc(frames, func(f *inflightFrame) bool { return f.to == node })
		if i < 0 {
			i, frames = len(frames), append(frames, &inflightFrame{to: node, transfer: t})
			// The array in the frame saves an allocation. paced lets the receiver delay its reply,
			// which slows down a flow or a replay while subscribers have much to take.
			frames[i].streams, frames[i].paced = frames[i].first[:0], o.isProgramBacklog(t)
		}
		frames[i].streams = append(frames[i].streams, s)
	}
	for _, frame := range frames {
		o.transmit(frame)
	}
}

// appendStreams appends the streams to the shards and nodes that a transfer is addressed to. It
// leaves out a shard without an owner whose last filters are known and do not match, so that the
// message does not wait for it.
func (o *outbound) appendStreams(streams []*stream, t *transfer) []*stream {
	for shard := range t.parcel.Shards.All {
		// usesLastFilters is true only for an ownerless shard whose filters a quorum has recorded.
		if !o.view.usesLastFilters(shard) || o.wants(shard, t) {
			streams = append(streams, &o.shardStreams[shard])
		}
	}
	for _, node := range t.parcel.Nodes {
		if s := o.nodeStreams[node]; s != nil {
			streams = append(streams, s)
		} else {
			// The node was given up. If it returns, it is told that it has missed messages.
			o.gaps.noteOmission()
		}
	}
	return streams
}

// wants reports whether a shard has a use for a transfer: it has the chosen member of a shared
// subscription, retains the topic, has a matching filter, or serves the request that the message
// is. The shard's filters must be in the routes.
func (o *outbound) wants(shard byte, t *transfer) bool {
	p := t.parcel
	if p.Group != "" || p.Retain && store.ShardOf(p.Message.Topic) == shard {
		return true
	}
	matches := func(m *store.Message) bool {
		return o.routes.hasMatchingFilter(destination{shard: shard}, m.Topic) ||
			o.view.broker.IsRequest(m.Topic, shard)
	}
	return matches(p.Message) || slices.ContainsFunc(t.more, matches)
}

// dropUnwanted removes the transfers that wait for a shard only because its filters were unknown. A
// backlog has a frame for each destination, so it would carry each message for all shards of a lost
// node.
func (o *outbound) dropUnwanted(shard byte) {
	s := &o.shardStreams[shard]
	// A catch-up does this for each shard with all messages that wait, while all parts are locked.
	// So it matches no shared subscriptions unless the shard has brought some.
	hasGroups := len(s.transfers) > 0 && o.routes.hasSharedFilter(shard)
	for _, t := range slices.Clone(s.transfers) {
		if hasGroups {
			o.serveLateGroups(t)
		}
		if !o.wants(shard, t) {
			o.delivered(t, s)
		}
	}
}

// transmit numbers a frame, sends it, and keeps it until its reply. Its transfer must be the next
// unsent one in all its streams.
func (o *outbound) transmit(frame *inflightFrame) {
	o.lastFrame++
	number := o.lastFrame
	for _, s := range frame.streams {
		// The first frame after a restart of the stream tells a shard that has refused messages to
		// accept them again.
		if s.firstFrame == 0 {
			s.firstFrame = number
			if s.isShard() {
				frame.restarted.Add(s.shard)
			}
		}
		s.sent++
	}
	o.inflight[number] = frame
	if frame.to == o.view.id { // This node looks the frame up by its number.
		o.view.send(frame.to, numberFrame(frameOwn, number))
		return
	}
	// The further messages of a batch are a prefix, if the transfer has any.
	o.view.send(frame.to, batched(frame.transfer.more, parcelFrame(number, frame)))
}

// restartStream sends all transfers of a stream again from the first one, as a backlog, once its
// destination can be reached. A destination recognizes those that it has got already.
func (o *outbound) restartStream(s *stream) {
	s.sent, s.firstFrame, s.refused = 0, 0, false
	if len(s.transfers) > 0 {
		s.beginBacklog()
		o.sendBacklog(s)
	}
}

// retry restarts the streams whose destination has refused a transfer, and goes on with the
// backlogs of the others. Each tick calls it.
func (o *outbound) retry() {
	for s := range o.streams {
		if s.refused {
			o.restartStream(s)
		} else {
			o.sendBacklog(s)
		}
	}
}

// streams yields the streams to all shards and nodes.
func (o *outbound) streams(yield func(*stream) bool) {
	for i := range o.shardStreams {
		if !yield(&o.shardStreams[i]) {
			return
		}
	}
	maps.Values(o.nodeStreams)(yield)
}

func (o *outbound) linkUp(to uint64) {
	if o.nodeStreams[to] == nil {
		o.nodeStreams[to] = &stream{destination: nodeDestination(to)}
	}
	o.restartStream(o.nodeStreams[to])
}

func (o *outbound) linkDown(to uint64) {
	o.barriers = slices.DeleteFunc(o.barriers, func(q pendingBarrier) bool { return q.from == to })
	maps.DeleteFunc(o.inflight, func(_ uint64, f *inflightFrame) bool { return f.to == to })
	o.restartStream(o.nodeStreams[to])
}

func (o *outbound) hasTransfersTo(node uint64) bool {
	return len(o.nodeStreams[node].transfers) > 0
}

// removeNode ends the transfers to the clean sessions of a lost node, so that their publishers wait
// no longer. A message at QoS 1 for a shared subscription goes to another member. One at QoS 2 must
// not, because the first member may have it [MQTT-4.8.2-5], and the result counts those.
func (o *outbound) removeNode(node uint64) (unconfirmed int64) {
	s := o.nodeStreams[node]
	// The list is copied, because each case removes the transfer from it.
	for _, t := range slices.Clone(s.transfers) {
		switch {
		case t.parcel.Group == "":
			o.delivered(t, s)
		case t.parcel.Message.QoS == 1:
			o.reassign(t, s)
		default:
			unconfirmed++
			o.delivered(t, s)
		}
	}
	delete(o.nodeStreams, node)
	return unconfirmed
}

// learnReply handles the reply to a frame with a message. missing are the shards that have not
// accepted it, whose streams stop until the next retry. taken is false if the chosen member of a
// shared subscription has left, and then another one gets the message. All other destinations have
// it now.
func (o *outbound) learnReply(number uint64, missing *store.ShardSet, taken bool) {
	frame := o.inflight[number]
	if frame == nil {
		return // It was sent again, over another link.
	}
	delete(o.inflight, number)
	for _, s := range frame.streams {
		switch {
		case s.isShard() && missing.Has(s.shard):
			// The refusal of a frame from before the stream's last restart is out of date.
			if s.firstFrame != 0 && number >= s.firstFrame {
				s.refused = true
			}
		case !taken:
			o.reassign(frame.transfer, s)
		default:
			o.delivered(frame.transfer, s)
		}
		// If the stream has a backlog, the reply has made room for its next transfers.
		o.sendBacklog(s)
	}
}

// delivered removes a transfer from a stream whose destination has it, or does not need it. The
// transfer is complete if that was its last destination.
func (o *outbound) delivered(t *transfer, s *stream) {
	if !s.remove(t) {
		return // An earlier reply has said so.
	}
	if s.hasBacklog() {
		s.window++ // A backlog speeds up with each transfer that arrives.
	}
	o.countDown(t)
}

// countDown notes that one destination less lacks a transfer.
func (o *outbound) countDown(t *transfer) {
	t.remaining--
	if t.remaining == 0 {
		o.complete(t)
	}
}

// remove removes a transfer from a stream, and reports whether it was there. It keeps the count of
// the sent ones right.
func (s *stream) remove(t *transfer) bool {
	i := slices.Index(s.transfers, t)
	if i < 0 {
		return false
	}
	// A long list is cut at its front, which copies nothing. A short one is moved, and so keeps its
	// memory.
	if i == 0 && len(s.transfers) > 32 {
		s.transfers[0], s.transfers = nil, s.transfers[1:]
	} else {
		s.transfers = slices.Delete(s.transfers, i, i+1)
	}
	if i < s.sent {
		s.sent--
	}
	return true
}

// complete ends a transfer that all destinations have. It removes it from its outbox, if it is in
// one, and notifies its publisher. A transfer for a shared subscription that was found late counts
// as one destination of its parent.
func (o *outbound) complete(t *transfer) {
	// A retained message no longer holds up the SUBACKs of new subscriptions.
	o.endRetaining(t)
	// The client's next CONNACK waits for a will until no later owner can send it again. So
	// removeWill notifies only when the removal is durable.
	if t.inOutbox && t.isWill() {
		o.removeWill(t)
		return
	}
	if t.inOutbox {
		o.removeFromOutbox(t, nil)
	}
	o.notify(t, nil)
	if t.parent != nil {
		o.countDown(t.parent)
	}
}

// notify ends the wait of the publisher of a transfer, if there is one.
func (o *outbound) notify(t *transfer, err error) {
	delete(o.awaited, t)
	if done := t.done; done != nil {
		t.done = nil
		o.afterUnlock(func() { done(err) })
	}
}

// reassign sends a message to another member of its shared subscription, because the chosen one has
// left. The new transfer takes the place of the old one: for its parent, in its outbox, or for its
// publisher. If there is no member, nobody gets the message.
func (o *outbound) reassign(t *transfer, s *stream) {
	next := o.routes.pickMember(t.parcel.Group, t.parcel.Message.QoS)
	if next == nil {
		o.delivered(t, s)
		return
	}
	// An earlier reply has handled the transfer if the stream no longer has it.
	if !s.remove(t) {
		return
	}
	next.Message, next.Birth = t.parcel.Message, t.parcel.Birth
	if t.parent != nil {
		o.dispatch(&transfer{parcel: next, source: o.view.id, parent: t.parent}, nil)
		return
	}
	if t.inOutbox {
		// The message stays durable, so its publisher need not wait. One transaction replaces the
		// Parcel in the outbox, from which the new one is relayed.
		o.notify(t, nil)
		o.removeFromOutbox(t, next)
		return
	}
	// The publisher now waits for the new transfer. send takes the lock itself.
	delete(o.awaited, t)
	o.afterUnlock(func() { o.send(next, t.done) })
}

// removeAll removes transfers from all streams.
func (o *outbound) removeAll(which func(*transfer) bool) {
	for s := range o.streams {
		for _, t := range slices.Clone(s.transfers) {
			if which(t) || t.parent != nil && which(t.parent) {
				s.remove(t)
			}
		}
	}
}

// expire fails the transfers whose publishers have waited past their deadline. They may send the
// message again. A transfer in an outbox is durable, so only the wait for it ends, and it is still
// retried. Each tick calls it.
func (o *outbound) expire(now time.Time) {
	// The later messages of a publisher fail with the first, or they would overtake its retry.
	var publishers map[string]bool
	for t := range o.awaited {
		if !now.Before(t.deadline) && t.publisher() != "" {
			if publishers == nil {
				publishers = make(map[string]bool)
			}
			publishers[t.publisher()] = true
		}
	}
	o.abandon(func(t *transfer) bool {
		return !now.Before(t.deadline) || publishers != nil && publishers[t.publisher()]
	}, errTimeout)
}

// publisher returns the key of the client that sends the message of a transfer again if it fails.
// It is empty if there is none.
func (t *transfer) publisher() string {
	if t.inOutbox || t.parcel.Message.QoS == 0 || t.parcel.Message.ClientID == "" {
		return ""
	}
	tenant, _ := broker.SplitTenant(t.parcel.Message.Topic)
	return store.Key(t.parcel.Message.ClientID, tenant)
}

// Flush waits until the messages that this node has sent so far have arrived, or until ctx ends. It
// does not wait for an outbox, which its next owner continues.
func (n *Node) Flush(ctx context.Context) {
	o := n.outbound
	var last uint64
	// Transfers are numbered in order, so those that begin later are not waited for.
	o.locked(func() { last = o.lastSequence })
	for o.awaitsUpTo(last) {
		select {
		case <-time.After(flushPoll):
		case <-ctx.Done():
			return
		}
	}
}

// flushPoll is how often Flush looks for messages that have not arrived.
const flushPoll = 10 * time.Millisecond

// awaitsUpTo reports whether a transfer up to a sequence number is awaited, and in no outbox. The
// caller holds no lock.
func (o *outbound) awaitsUpTo(sequence uint64) (awaits bool) {
	o.locked(func() {
		for t := range o.awaited {
			awaits = awaits || !t.inOutbox && t.sequence <= sequence
		}
	})
	return awaits
}

// close fails the transfers that are awaited and all later ones, so that the broker counts them.
func (o *outbound) close() {
	o.closed = true
	o.abandon(func(t *transfer) bool { return !t.inOutbox }, errClosed)
}

// abandon ends the wait of the publishers of the transfers that which selects. One in an outbox is
// durable, so its publisher gets no error, and it is still retried. The others fail with err, and
// leave all streams.
func (o *outbound) abandon(which func(*transfer) bool, err error) {
	failed := make(map[*transfer]bool)
	for t := range o.awaited {
		switch {
		case !which(t):
		case t.inOutbox:
			o.notify(t, nil)
		default:
			failed[t] = true
			// A retained message that has failed no longer holds up the SUBACKs of new
			// subscriptions.
			o.endRetaining(t)
			o.notify(t, err)
		}
	}
	if len(failed) > 0 {
		o.removeAll(func(t *transfer) bool { return failed[t] })
	}
}

// oldestAwaited returns, by client id, the sequence number of the oldest transfer that the client
// has published and that has not arrived yet. The client's will must not overtake these. A transfer
// from the outbox of a shard does not count: it is stored there, and no connection waits for it.
func (o *outbound) oldestAwaited() map[string]uint64 {
	oldest := make(map[string]uint64)
	for t := range o.awaited {
		if t.inOutbox {
			continue
		}
		if id := t.parcel.Message.ClientID; oldest[id] == 0 || t.sequence < oldest[id] {
			oldest[id] = t.sequence
		}
	}
	return oldest
}
