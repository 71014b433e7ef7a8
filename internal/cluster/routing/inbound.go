package routing

import (
	"slices"
	"sync"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// The sender keeps each message at QoS 1 or 2 until a reply says that its destinations have it.
// These are shards, for their stored sessions, and this node, for its clean ones (Here). The source
// of a message is the node or the outbox that has numbered it. A stamp is the cluster's time when a
// retained message was first routed. A message replaces no value with a later stamp. The feed of a
// shard is its filters and retained messages, which its owner sends to all nodes.

// inbound gives the messages of all nodes to the broker, and replies when they are durable.
type inbound struct {
	// Its methods locked and nested run a function under this part's lock. What afterUnlock gets
	// runs when all locks are released.
	guard
	feeds         *feeds
	announcements *announcements
	wills         *wills

	// refusing has, for each link, the shards that refuse its messages until the sender restarts.
	refusing map[uint64]*store.ShardSet
	// lastNumber has the last message of each source that the clean sessions here have got.
	lastNumber     map[uint64]uint64
	delayedReplies []*arrival              // These wait for subscribers with much to take.
	topics         [store.Shards]*register // Only the shards of this node have one.
	// needsFeed has the shards whose retained messages this node has changed as a former owner.
	needsFeed store.ShardSet

	// arriving is held from the comparison of a stamp until the store has the command, so that both
	// have the same order. It is taken before all other locks.
	arriving [store.Shards]sync.Mutex
}

// arrival is a message from a node, which may be this one, from its frame until the reply. Its
// methods are called without locks, unless they say otherwise.
type arrival struct {
	in        *inbound
	from      uint64
	frame     uint64 // This is the number of the frame.
	delivery  broker.Arrival
	more      []*store.Message // These are the further messages of delivery.
	addressed store.ShardSet   // These are all shards that the frame is for.
	paced     bool             // The reply may wait for subscribers with much to take.
	stamp     uint64           // It is 0 unless the message is retained.

	mu           sync.Mutex
	pendingSteps int // Deliver must return, and the store must have everything.
	missing      store.ShardSet
	taken        bool
	err          error
}

func newInbound(v *view, f *feeds, as *announcements, ws *wills) *inbound {
	return &inbound{
		guard: guard{view: v}, feeds: f, announcements: as, wills: ws,
		refusing: make(map[uint64]*store.ShardSet), lastNumber: make(map[uint64]uint64),
	}
}

// linkUp makes all shards refuse the messages of a new link, until the sender says that it begins
// at its first one without a reply.
func (in *inbound) linkUp(to uint64) { in.refusing[to] = new(store.AllShards) }

func (in *inbound) linkDown(to uint64) { delete(in.refusing, to) }

// receive decodes the rest of a frame with a message, and delivers it. The frame has its own
// number, the source and number by which a retry is recognized, the shards for which the sender
// begins again after a refusal, and the Parcel.
func (a *arrival) receive(d *wire.Decoder) error {
	a.frame, a.delivery.Source, a.delivery.Number = d.Uint(), d.Fixed(), d.Uint()
	restarted := d.Shards()
	if d.Bad {
		return d.Err()
	}
	p, err := broker.DecodeParcel(d.P)
	if err != nil {
		return err
	}
	for _, m := range a.more {
		m.Origin = p.Message.Origin // The further messages of a batch are encoded without it.
	}
	a.deliver(p, &restarted)
	return nil
}

// receiveOwn delivers a message that this node has sent to itself. The frame has only a number,
// under which outbound still has the Parcel, so nothing is encoded. The caller holds no lock.
func (in *inbound) receiveOwn(o *outbound, number uint64) {
	var frame *inflightFrame
	o.locked(func() { frame = o.inflight[number] })
	if frame == nil { // The link has ended.
		return
	}
	// The arrival gets the fields that receive would have decoded from a frame.
	t, p := frame.transfer, frame.parcel()
	a := &arrival{in: in, from: in.view.id, frame: number, paced: frame.paced, more: t.more}
	a.delivery.Source, a.delivery.Number, a.delivery.IsBacklog = t.source, t.number, frame.isBacklog
	a.deliver(&p, &frame.restarted)
}

// receiveQoS0 gives a message at QoS 0 to the broker, without a reply. It drops a will whose client
// has connected again. If this node retains the message as the owner of its topic, it sends it to
// all others. The caller holds no lock.
func (in *inbound) receiveQoS0(from uint64, d *wire.Decoder, out *broker.Flusher) error {
	p, err := broker.DecodeParcel(d.P)
	if err != nil {
		return err
	}
	if in.wills.isOutdatedWill(p) {
		return nil
	}
	// At QoS 0, Here stands for all sessions of this node, and Shards has at most the shard that
	// retains the topic. out collects the writes to clients.
	a := &broker.Arrival{
		Message: p.Message, Shards: p.Shards, Here: slices.Contains(p.Nodes, in.view.id),
		Group: p.Group, Retain: p.Retain, Flusher: out,
	}
	// The sender has also sent the message to the former owners of shards that it does not know to
	// be here yet, so their sessions are left out. A shared subscription has only one destination.
	if p.Group == "" {
		a.Except = in.feeds.unconfirmedBy(from)
	}
	in.view.broker.Deliver(a, func(err error) {
		if err == nil && a.Retain && a.Shards.Has(store.ShardOf(a.Message.Topic)) {
			in.feeds.broadcastRetained(a.Message.Topic)
		}
	})
	return nil
}

// deliver gives the message of a Parcel to the broker, for those of its destinations here that may
// take it now. The reply follows when the broker has stored it. restarted has the shards for which
// the sender begins again at its first message without a reply.
func (a *arrival) deliver(p *broker.Parcel, restarted *store.ShardSet) {
	in, d := a.in, &a.delivery
	// The reply waits for two steps: the return of Deliver, and its callback.
	a.addressed, a.pendingSteps, a.taken = p.Shards, 2, true
	// Group names the shared subscription for one of whose members the message is, if any.
	d.Message, d.More, d.Shards, d.Group, d.Retain = p.Message, &a.more, p.Shards, p.Group, p.Retain
	d.Here = slices.Contains(p.Nodes, in.view.id)
	shard := store.ShardOf(p.Message.Topic)
	// The stamp says when a retained message was first routed. A stored Parcel of version 1 has
	// none.
	if p.Birth != nil && p.Retain {
		a.stamp = p.Birth.Stamp
	}
	// This takes the lock of wills, so it comes before that of inbound.
	isOutdatedWill := in.wills.isOutdatedWill(p)
	// The store must get the retained messages of a shard in the order in which their stamps are
	// compared.
	if a.stamp != 0 && p.Shards.Has(shard) {
		in.arriving[shard].Lock()
		defer in.arriving[shard].Unlock()
	}
	in.locked(func() {
		a.dropRefusedAndRepeated(restarted)
		switch {
		case isOutdatedWill: // Its client has connected again, so nobody gets it.
			d.Here, d.Shards = false, store.ShardSet{}
		// There is no stamp to compare, or the message is not to be retained here.
		case a.stamp == 0 || !d.Shards.Has(shard):
		case !in.view.owns(shard): // The broker may have the shard before its register is in use.
			a.postpone(shard)
		default: // It is to be retained here, unless its topic has a later value.
			// This marks d as superseded if so, and it is then delivered but not retained.
			in.compareStamp(d, p.Birth)
		}
	})
	if !d.Here && d.Shards.Empty() { // No destination is left, so only the reply remains.
		a.pendingSteps, a.paced = 1, false
		a.finishStep(nil)
		return
	}
	// missing has the shards that the broker does not own for sure. taken is false if no member of
	// the shared subscription has got the message. The callback may run concurrently.
	missing, taken := in.view.broker.Deliver(d, a.finishStep)
	a.mu.Lock()
	for i := range missing {
		a.missing[i] |= missing[i]
	}
	a.taken = taken
	a.mu.Unlock()
	a.refuse(&missing)
	a.finishStep(nil)
}

// dropRefusedAndRepeated removes the destinations that must not get the message. A shard that has
// refused an earlier message of the sender refuses this one too, which keeps their order, unless it
// is in restarted. The clean sessions are removed if the message is a retry that they have got
// already. It needs the lock of inbound.
func (a *arrival) dropRefusedAndRepeated(restarted *store.ShardSet) {
	d, refusing := &a.delivery, a.in.refusing[a.from]
	if refusing == nil { // The link has ended.
		a.missing, d.Shards, d.Here = d.Shards, store.ShardSet{}, false
		return
	}
	// The sets are arrays of bits. Refusing shards move from d.Shards to a.missing.
	for i := range refusing {
		refusing[i] &^= restarted[i]
		a.missing[i] = d.Shards[i] & refusing[i]
		d.Shards[i] &^= a.missing[i]
	}
	// The numbers of a source rise, so one that is not above the last is a retry. For stored
	// sessions the store checks that.
	if d.Here {
		last := a.in.lastNumber[d.Source]
		d.Here = d.Number > last
		a.in.lastNumber[d.Source] = max(d.Number, last)
	}
}

// postpone refuses the message for one shard before its delivery. It needs the lock of inbound.
func (a *arrival) postpone(shard byte) {
	a.delivery.Shards.Remove(shard)
	a.missing.Add(shard)
	a.in.refusing[a.from].Add(shard)
}

// refuse notes that shards have not accepted the message. They then refuse all later ones of the
// same sender until that begins again with this one, so that none overtakes it.
func (a *arrival) refuse(missing *store.ShardSet) {
	if missing.Empty() {
		return
	}
	a.in.locked(func() {
		if refusing := a.in.refusing[a.from]; refusing != nil {
			for i := range refusing {
				refusing[i] |= missing[i]
			}
		}
	})
}

// finishStep notes the end of one of the steps that the reply waits for: Broker.Deliver has
// returned, or the store has the message or has failed with err. After the last step it replies. An
// error makes all shards count as missing, so that the sender retries.
func (a *arrival) finishStep(err error) {
	if err != nil {
		a.refuse(&a.delivery.Shards)
	}
	a.mu.Lock()
	if err != nil {
		a.err = err
	}
	a.pendingSteps--
	pending := a.pendingSteps
	a.mu.Unlock()
	if pending > 0 {
		return
	}
	if a.err != nil { // A shard that has the message recognizes it if it comes again.
		a.missing = a.addressed
	}
	if a.delivery.Retain && a.addressed.Has(store.ShardOf(a.delivery.Message.Topic)) {
		a.replyRetained()
	} else {
		a.reply()
	}
}

// replyRetained replies to a message that this node was to retain as the owner of its topic. If the
// store has taken it, the reply waits until all other nodes have it, so that a subscriber finds it
// on any node once the publisher has its acknowledgement.
func (a *arrival) replyRetained() {
	in, topic := a.in, a.delivery.Message.Topic
	shard := store.ShardOf(topic)
	attempted, failed := a.delivery.Shards.Has(shard), a.missing.Has(shard)
	if attempted {
		// If the shard has left meanwhile, this write may have undone the next owner's feed, so the
		// next tick requests that again.
		in.locked(func() { in.noteRetainedChange(shard) })
	}
	switch {
	case !attempted: // The shard has refused it before the store was asked.
		a.reply()
	case failed: // The store may have it nevertheless, and the sender may be gone.
		// So the other nodes get whatever is retained now, and the reply does not wait for them.
		in.feeds.broadcastRetained(topic)
		a.reply()
	default:
		// This sends all other nodes the topic's value, and calls a.reply when they have handled
		// it.
		in.announcements.announceRetained(topic, a.stamp, a.reply)
	}
}

// reply tells the sender which shards have not accepted the message. If the sender allows it, the
// reply is put off while a subscriber has much to take, and each tick tries again.
func (a *arrival) reply() {
	in := a.in
	if a.paced && in.view.broker.Crowded(&a.delivery) {
		in.locked(func() { in.delayedReplies = append(in.delayedReplies, a) })
		return
	}
	in.view.read(func() { in.view.send(a.from, replyFrame(a.frame, &a.missing, a.taken)) })
}
