package routing

import (
	"slices"
	"sync"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// arrival is a frame with a message that is being delivered.
type arrival struct {
	n      *Node
	from   uint64
	number uint64 // of the frame
	a      broker.Arrival
	more   []*store.Message // of a
	asked  store.ShardSet   // all shards that the frame is for
	paced  bool             // the message is of a backlog
	stamp  uint64           // of a retained message; 0: it has none
	topic  uint64           // digest, if stamps has the stamp

	mu      sync.Mutex
	left    int // Deliver must return, and the store must have everything
	missing store.ShardSet
	taken   bool
	err     error
}

// arrive gives a message to the broker, and replies when that is durable.
func (in *arrival) arrive(d *wire.Decoder) error {
	in.number, in.a.Source, in.a.Number = d.Uint(), d.Fixed(), d.Uint()
	fresh := d.Shards()
	if d.Bad {
		return d.Err()
	}
	p, err := broker.DecodeParcel(d.P)
	if err != nil {
		return err
	}
	for _, m := range in.more {
		m.Origin = p.Message.Origin
	}
	in.deliver(p, &fresh)
	return nil
}

// arriveOwn is arrive for a frame of this node, which needs no encoding.
func (n *Node) arriveOwn(number uint64) {
	n.mu.Lock()
	s := n.sent[number]
	n.mu.Unlock()
	if s == nil { // the link has ended
		return
	}
	p, in := s.parcel(), &arrival{n: n, from: n.id, number: number, paced: s.paced}
	in.stamp, in.a.Source, in.a.Number = s.flight.stamp, s.flight.source, s.flight.number
	in.more = s.flight.more
	in.deliver(&p, &s.fresh)
}

func (in *arrival) deliver(p *broker.Parcel, fresh *store.ShardSet) {
	n, stamp := in.n, in.stamp
	in.a.More = &in.more
	in.asked, in.left, in.taken = p.Shards, 2, true
	in.a.Message, in.a.Shards, in.a.Group, in.a.Retain = p.Message, p.Shards, p.Group, p.Retain
	in.a.Here = slices.Contains(p.Nodes, n.id)
	shard := store.ShardOf(p.Message.Topic)
	if stamp != 0 && p.Shards.Has(shard) {
		n.stamps.arriving[shard].Lock()
		defer n.stamps.arriving[shard].Unlock()
	}
	n.do(func() {
		if in.accept(fresh); stamp != 0 && in.a.Shards.Has(shard) {
			n.clock.observe(stamp)
			in.topic = digest(p.Message.Topic)
			in.a.Superseded = !n.stamps.note(in.topic, stamp)
		}
	})
	if !in.a.Here && in.a.Shards.Empty() {
		in.left, in.paced = 1, false
		in.event(nil)
		return
	}
	missing, taken := n.b.Deliver(&in.a, in.event)
	in.mu.Lock()
	missing.All(func(shard byte) bool {
		in.missing.Add(shard)
		return true
	})
	in.taken = taken
	in.mu.Unlock()
	in.refuse(&missing)
	in.event(nil)
}

// arriveCast gives a message at QoS 0 to the broker.
func (n *Node) arriveCast(d *wire.Decoder, out *broker.Flusher) error {
	p, err := broker.DecodeParcel(d.P)
	if err != nil {
		return err
	}
	a := &broker.Arrival{
		Message: p.Message, Shards: p.Shards, Here: slices.Contains(p.Nodes, n.id), Group: p.Group,
		Retain: p.Retain, Flusher: out,
	}
	n.b.Deliver(a, func(err error) {
		if err == nil && a.Retain && a.Shards.Has(store.ShardOf(a.Message.Topic)) {
			n.tellRetained(a.Message.Topic, 0)
		}
	})
	return nil
}

// accept removes the places that must not get the message: shards whose earlier messages were
// refused, and the sessions that are not stored if they have it already.
func (in *arrival) accept(fresh *store.ShardSet) {
	l := in.n.links[in.from]
	if l == nil {
		in.missing, in.a.Shards, in.a.Here = in.a.Shards, store.ShardSet{}, false
		return
	}
	for i := range l.broken {
		l.broken[i] &^= fresh[i]
		in.missing[i] = in.a.Shards[i] & l.broken[i]
		in.a.Shards[i] &^= in.missing[i]
	}
	if source := in.a.Source; in.a.Here && source != 0 {
		in.a.Here = in.a.Number > in.n.arrived[source]
		in.n.arrived[source] = max(in.a.Number, in.n.arrived[source])
	}
}

// refuse notes that shards have not accepted a message, so that they accept no later one before it.
func (in *arrival) refuse(missing *store.ShardSet) {
	if missing.Empty() {
		return
	}
	in.n.do(func() {
		if l := in.n.links[in.from]; l != nil {
			for i := range l.broken {
				l.broken[i] |= missing[i]
			}
		}
	})
}

// event notes that Deliver has returned, or that the store has everything or has failed.
func (in *arrival) event(err error) {
	if err != nil {
		in.refuse(&in.a.Shards)
	}
	in.mu.Lock()
	if err != nil {
		in.err = err
	}
	in.left--
	left := in.left
	in.mu.Unlock()
	if left > 0 {
		return
	}
	if in.err != nil { // a shard that has the message recognizes it if it comes again
		in.missing = in.asked
	}
	topic := store.ShardOf(in.a.Message.Topic)
	if in.a.Retain && in.asked.Has(topic) {
		in.n.do(func() {
			if in.missing.Has(topic) {
				in.n.stamps.withdraw(in.topic, in.stamp)
			}
			if in.a.Shards.Has(topic) {
				in.n.noteOutdated(topic)
			}
		})
	}
	if in.a.Retain && in.a.Shards.Has(topic) && !in.missing.Has(topic) {
		in.n.tellRetained(in.a.Message.Topic, in.stamp)
		in.n.announce(frameAsk, func(int) { in.reply() })
		return
	}
	if in.a.Retain && in.a.Shards.Has(topic) { // the store may have it, and the sender may be gone
		in.n.tellRetained(in.a.Message.Topic, 0)
	}
	in.reply()
}

func (in *arrival) reply() {
	if in.paced && in.n.b.Crowded(&in.a) {
		in.n.do(func() { in.n.held = append(in.n.held, in) })
		return
	}
	in.n.do(func() {
		if in.n.links[in.from] != nil {
			in.n.o.Mesh.Send(in.from, replyFrame(in.number, &in.missing, in.taken))
		}
	})
}
