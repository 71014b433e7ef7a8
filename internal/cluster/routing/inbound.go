package routing

import (
	"slices"
	"sync"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// inbound gives the messages of all nodes to the broker, and replies when they are durable.
type inbound struct {
	guard
	feeds         *feeds
	announcements *announcements
	wills         *wills

	// refusing has, for each link, the shards that refuse its messages until a new series begins.
	refusing map[uint64]*store.ShardSet
	// lastNumber has the last message of each source that the clean sessions here have got.
	lastNumber     map[uint64]uint64
	delayedReplies []*arrival // Their replies wait until queues have room: see pace.go.
	stamps         recentStamps
	topics         [store.Shards]*register // Only the shards of this node have one.
	// needsFeed has the shards whose retained messages this node has changed as a former owner.
	needsFeed store.ShardSet

	// arriving is held from the comparison of a stamp until the store has the command, so that both
	// have the same order. It is taken before all other locks.
	arriving [store.Shards]sync.Mutex
}

// arrival is a frame with a message that is being delivered. Its methods are called without locks,
// but for accept.
type arrival struct {
	in        *inbound
	from      uint64
	frame     uint64 // This is the number of the frame.
	delivery  broker.Arrival
	more      []*store.Message // These are the further messages of delivery.
	addressed store.ShardSet   // These are all shards that the frame is for.
	paced     bool             // The message is of a backlog.
	stamp     uint64           // It is 0 unless the message is retained.
	topic     uint64           // This is the digest of the topic, if stamps has the stamp.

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

func (in *inbound) linkUp(to uint64) { in.refusing[to] = new(store.AllShards) }

func (in *inbound) linkDown(to uint64) { delete(in.refusing, to) }

// receive decodes the rest of a parcelFrame, and delivers its message.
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
		m.Origin = p.Message.Origin
	}
	a.deliver(p, &restarted)
	return nil
}

// receiveOwn delivers a frame of this node, which needs no encoding. The caller holds no lock.
func (in *inbound) receiveOwn(o *outbound, number uint64) {
	var frame *inflightFrame
	o.do(func() { frame = o.inflight[number] })
	if frame == nil { // The link has ended.
		return
	}
	t, p := frame.transfer, frame.parcel()
	a := &arrival{
		in: in, from: in.view.id, frame: number, paced: frame.paced, stamp: t.stamp, more: t.more,
	}
	a.delivery.Source, a.delivery.Number, a.delivery.IsBacklog = t.source, t.number, frame.isBacklog
	a.deliver(&p, &frame.restarted)
}

// receiveQoS0 gives a message at QoS 0 to the broker. The caller holds no lock.
func (in *inbound) receiveQoS0(from uint64, d *wire.Decoder, out *broker.Flusher) error {
	p, err := broker.DecodeParcel(d.P)
	if err != nil {
		return err
	}
	if in.wills.isOutdatedWill(p) {
		return nil
	}
	a := &broker.Arrival{
		Message: p.Message, Shards: p.Shards, Here: slices.Contains(p.Nodes, in.view.id),
		Group: p.Group, Retain: p.Retain, Flusher: out,
	}
	if p.Group == "" { // A shared subscription has only one destination.
		a.Except = in.feeds.unconfirmedBy(from)
	}
	in.view.broker.Deliver(a, func(err error) {
		if err == nil && a.Retain && a.Shards.Has(store.ShardOf(a.Message.Topic)) {
			in.feeds.broadcastRetained(a.Message.Topic)
		}
	})
	return nil
}

func (a *arrival) deliver(p *broker.Parcel, restarted *store.ShardSet) {
	in, d := a.in, &a.delivery
	a.addressed, a.pendingSteps, a.taken = p.Shards, 2, true
	d.Message, d.More, d.Shards, d.Group, d.Retain = p.Message, &a.more, p.Shards, p.Group, p.Retain
	d.Here = slices.Contains(p.Nodes, in.view.id)
	shard := store.ShardOf(p.Message.Topic)
	if p.Birth != nil && p.Retain {
		a.stamp = p.Birth.Stamp
	}
	isOutdatedWill := in.wills.isOutdatedWill(p)
	if a.stamp != 0 && p.Shards.Has(shard) {
		in.arriving[shard].Lock()
		defer in.arriving[shard].Unlock()
	}
	in.do(func() {
		a.dropRefusedAndRepeated(restarted)
		switch {
		case isOutdatedWill:
			d.Here, d.Shards = false, store.ShardSet{}
		case a.stamp == 0 || !d.Shards.Has(shard):
		default:
			in.view.retainedOrder.compare(a, p.Birth)
		}
	})
	if !d.Here && d.Shards.Empty() {
		a.pendingSteps, a.paced = 1, false
		a.finishStep(nil)
		return
	}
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

// dropRefusedAndRepeated removes the destinations that must not get the message: shards whose
// earlier messages were refused, and the clean sessions if they have it already. It needs the lock
// of inbound.
func (a *arrival) dropRefusedAndRepeated(restarted *store.ShardSet) {
	d, refusing := &a.delivery, a.in.refusing[a.from]
	if refusing == nil { // The link has ended.
		a.missing, d.Shards, d.Here = d.Shards, store.ShardSet{}, false
		return
	}
	for i := range refusing {
		refusing[i] &^= restarted[i]
		a.missing[i] = d.Shards[i] & refusing[i]
		d.Shards[i] &^= a.missing[i]
	}
	if d.Here && d.Source != 0 {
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

// refuse notes that shards have not accepted a message, so that they accept no later one before it.
func (a *arrival) refuse(missing *store.ShardSet) {
	if missing.Empty() {
		return
	}
	a.in.do(func() {
		if refusing := a.in.refusing[a.from]; refusing != nil {
			for i := range refusing {
				refusing[i] |= missing[i]
			}
		}
	})
}

// finishStep notes that Deliver has returned, or that the store has everything or has failed.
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

// replyRetained is reply at the owner of a retained message's topic. It first waits until all other
// nodes have the message.
func (a *arrival) replyRetained() {
	in, topic := a.in, a.delivery.Message.Topic
	shard := store.ShardOf(topic)
	attempted, failed := a.delivery.Shards.Has(shard), a.missing.Has(shard)
	in.do(func() {
		if failed {
			in.stamps.withdraw(a.topic, a.stamp)
		}
		if attempted {
			in.noteRetainedChange(shard)
		}
	})
	switch {
	case !attempted:
		a.reply()
	case failed: // The store may have it nevertheless, and the sender may be gone.
		in.feeds.broadcastRetained(topic)
		a.reply()
	default:
		in.announcements.announceRetained(topic, a.stamp, a.reply)
	}
}

func (a *arrival) reply() {
	in := a.in
	if a.paced && in.view.broker.Crowded(&a.delivery) {
		in.do(func() { in.delayedReplies = append(in.delayedReplies, a) })
		return
	}
	in.view.read(func() { in.view.send(a.from, replyFrame(a.frame, &a.missing, a.taken)) })
}
