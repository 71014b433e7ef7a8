package routing

import (
	"fmt"
	"slices"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// flight is a Parcel on its way. It is in the stream of each place that does not have it yet.
type flight struct {
	parcel         *broker.Parcel
	more           []*store.Message // that follow its message: see batch.go
	source, number uint64           // as in broker.Arrival
	left           int              // places
	// the outbox that has the Parcel
	relayed bool
	shard   byte
	done    func(error) // called at the end; may be nil
	until   time.Time   // when done is called in any case
	holds   time.Time   // until when questions wait for it
	launch  uint64      // number of the flight among all of this node
	stamp   uint64      // of a retained message: see retained.go
}

// stream has the flights to one place, in order. The first ones were sent, and are not answered
// yet. If one of them is lost or refused, or if the shard gets another owner, all are sent again
// from the first one on.
type stream struct {
	flights []*flight
	sent    int
	since   uint64 // the frame that began the series; 0: the next frame begins it
	refused bool   // wait for the next owner, or for the next retry
	// until then the flights are a backlog: see pace.go; zero: they are none
	paced time.Time
}

// sentFrame is a frame with a message that is not answered yet.
type sentFrame struct {
	to     uint64
	flight *flight
	places []*place
	first  [1]*place      // memory for places
	fresh  store.ShardSet // for which it begins a series: see stream
	paced  bool
}

// Send implements broker.Cluster.
func (n *Node) Send(p *broker.Parcel, done func(error)) {
	if p.Message.QoS == 0 && !p.Retain {
		n.mu.RLock()
		defer n.mu.RUnlock()
		n.cast(p)
		return
	}
	n.do(func() {
		if p.Message.QoS > 0 {
			n.dispatch(&flight{parcel: p, source: n.id}, done)
			return
		}
		if n.retainUnacked(p.Message, done) {
			p.Shards = store.ShardSet{}
		}
		n.cast(p)
	})
}

// dispatch launches a flight that is in no outbox. done is as for Send.
func (n *Node) dispatch(f *flight, done func(error)) {
	// A number at QoS 1, too: a flow could not tell a repeated Parcel from a new message.
	n.flights++
	f.number, f.done, f.until = n.flights, done, time.Now().Add(n.o.Timeout)
	if done != nil {
		n.waiting[f] = struct{}{}
	}
	n.launch(f)
}

// cast sends a message at QoS 0, whose frames nobody answers.
func (n *Node) cast(p *broker.Parcel) {
	nodes := slices.Clone(p.Nodes)
	p.Shards.All(func(shard byte) bool { // that of a retained message
		if node := n.shards[shard].owner; node != 0 && !slices.Contains(nodes, node) {
			nodes = append(nodes, node)
		}
		return true
	})
	frame := p.Append(messageFrame(frameCast, p.Message))
	for _, node := range nodes {
		if n.links[node] != nil {
			n.o.Mesh.Send(node, frame)
		}
	}
}

// launch puts a flight into the streams of its places, and sends one frame to each node that has
// some of them.
func (n *Node) launch(f *flight) {
	if f.launch == 0 { // otherwise it has waited in unacked
		n.launches++
		if f.launch = n.launches; f.parcel.Retain {
			// What an earlier owner has left in an outbox may be old, or retained already.
			if !f.relayed || n.shards[f.shard].owner == n.id {
				f.stamp = n.stamp(f.parcel.Message)
			}
			n.retain(f)
		}
	}
	places := make([]*place, 0, 4)
	f.parcel.Shards.All(func(shard byte) bool {
		if !n.ownerless.Has(shard) || !n.spares(shard, f) {
			places = append(places, &n.shards[shard].place)
		}
		return true
	})
	for _, node := range f.parcel.Nodes {
		if v := n.nodes[node]; v != nil {
			places = append(places, &v.place)
		} else {
			n.gaps.last = time.Now()
		}
	}
	f.left = len(places)
	if f.left == 0 {
		n.finish(f)
		return
	}
	frames := make([]*sentFrame, 0, 4)
	for _, to := range places {
		st := &to.stream
		st.flights = append(st.flights, f)
		if f.relayed && n.shards[f.shard].owner != n.id { // an earlier owner has left it
			st.pace()
		}
		if !st.paced.IsZero() {
			n.resume(to)
			continue
		}
		node := n.nodeOf(to)
		if n.links[node] == nil || st.refused || st.sent < len(st.flights)-1 {
			continue // it has to wait
		}
		i := slices.IndexFunc(frames, func(s *sentFrame) bool { return s.to == node })
		if i < 0 {
			i, frames = len(frames), append(frames, &sentFrame{to: node, flight: f})
			frames[i].places = frames[i].first[:0]
		}
		frames[i].places = append(frames[i].places, to)
	}
	for _, frame := range frames {
		n.send(frame)
	}
}

// nodeOf returns the node that has a place; 0: none.
func (n *Node) nodeOf(to *place) uint64 {
	if to.node != 0 {
		return to.node
	}
	return n.shards[to.shard].owner
}

// send sends a flight to places of one node. They must be next in the streams of all of them.
func (n *Node) send(frame *sentFrame) {
	n.frames++
	for _, to := range frame.places {
		if to.stream.since == 0 {
			to.stream.since = n.frames
			if to.node == 0 {
				frame.fresh.Add(to.shard)
			}
		}
		to.stream.sent++
	}
	n.sent[n.frames] = frame
	if frame.to == n.id {
		n.o.Mesh.Send(n.id, numberFrame(frameOwn, n.frames))
	} else {
		f := frame.flight
		n.o.Mesh.Send(frame.to, stamped(f.stamp, batched(f.more, parcelFrame(n.frames, frame))))
	}
}

// restart sends everything of a stream again, if its place has a node.
func (n *Node) restart(to *place) {
	st := &to.stream
	st.sent, st.since, st.refused = 0, 0, false
	if len(st.flights) > 0 {
		st.pace()
		n.resume(to)
	}
}

// retry sends again what was refused, and the backlogs whose time is over.
func (n *Node) retry() {
	for i := range n.shards {
		if to := &n.shards[i].place; to.stream.refused {
			n.restart(to)
		} else {
			n.resume(to)
		}
	}
	for _, v := range n.nodes {
		n.resume(&v.place)
	}
}

// reply handles the answer to a frame with a message. missing are the shards that have not accepted
// it.
func (n *Node) reply(number uint64, missing *store.ShardSet, taken bool) {
	frame := n.sent[number]
	if frame == nil {
		return // it was sent again, over another link
	}
	delete(n.sent, number)
	for _, to := range frame.places {
		switch st := &to.stream; {
		case to.node == 0 && missing.Has(to.shard):
			if st.since != 0 && number >= st.since {
				st.refused = true
			}
		case !taken:
			n.passOn(frame.flight, to)
		default:
			n.landed(frame.flight, to)
		}
		n.resume(to)
	}
}

// landed notes that a place has a flight.
func (n *Node) landed(f *flight, to *place) {
	if !to.stream.remove(f) {
		return // an earlier answer has said so
	}
	if !to.stream.paced.IsZero() {
		n.drained = time.Now()
	}
	if f.left--; f.left == 0 {
		n.finish(f)
	}
}

// remove removes a flight, and reports whether it was there.
func (st *stream) remove(f *flight) bool {
	i := slices.Index(st.flights, f)
	if i < 0 {
		return false
	}
	if i == 0 && len(st.flights) > 32 { // a short one is moved, and so keeps its memory
		st.flights[0], st.flights = nil, st.flights[1:]
	} else {
		st.flights = slices.Delete(st.flights, i, i+1)
	}
	if i < st.sent {
		st.sent--
	}
	return true
}

// finish ends a flight that has arrived everywhere.
func (n *Node) finish(f *flight) {
	n.retained(f)
	if f.relayed {
		delete(n.outbox, parcelID{f.shard, f.number})
		tx := &store.Tx{Done: func(error) {}} // if it fails, the next owner sends the Parcel again
		tx.Unsend(f.shard, f.number)
		n.after = append(n.after, func() { n.b.Store().Commit(tx) })
	}
	n.release(f, nil)
}

// release lets the publisher go on that waits for a flight, if there is one.
func (n *Node) release(f *flight, err error) {
	delete(n.waiting, f)
	if done := f.done; done != nil {
		f.done = nil
		n.after = append(n.after, func() { done(err) })
	}
}

// passOn looks for another member of a shared subscription: the one that was chosen has left. If
// there is none, nobody gets the message.
func (n *Node) passOn(f *flight, to *place) {
	var next *broker.Parcel
	if g := n.routes.Group(f.parcel.Group); g != nil {
		next = n.member(g, f.parcel.Message.QoS)
	}
	if next == nil {
		n.landed(f, to)
		return
	}
	if !to.stream.remove(f) {
		return
	}
	next.Message = f.parcel.Message
	if !f.relayed {
		delete(n.waiting, f)
		n.after = append(n.after, func() { n.Send(next, f.done) })
		return
	}
	delete(n.outbox, parcelID{f.shard, f.number})
	n.release(f, nil)
	tx := new(store.Tx)
	tx.Unsend(f.shard, f.number)
	tx.Send(f.shard, next.Append(nil))
	tx.Done = func(error) {} // if it fails, the next owner sends the first Parcel again
	n.after = append(n.after, func() { n.b.Store().Commit(tx) })
}

// removeAll removes flights from all streams.
func (n *Node) removeAll(which func(*flight) bool) {
	n.eachPlace(func(to *place) {
		for _, f := range slices.Clone(to.stream.flights) {
			if which(f) {
				to.stream.remove(f)
			}
		}
	})
}

// errTimeout is the error if the owner of a shard does not answer.
var errTimeout = fmt.Errorf("a node that owns some of the sessions is not responding: %w",
	mqtt.ServerUnavailable)

// giveUp stops what publishers have waited for too long. They may send the message again. What an
// outbox has is safe, so it goes on. While a backlog drains, publishers wait longer, because their
// repetitions would make it grow.
func (n *Node) giveUp(now time.Time) {
	if now.Sub(n.drained) < 2*n.o.Grace {
		now = now.Add(-paceTime)
	}
	n.abandon(func(f *flight) bool { return !now.Before(f.until) })
}

// abandon ends the wait for some flights.
func (n *Node) abandon(which func(*flight) bool) {
	late := make(map[*flight]bool)
	for f := range n.waiting {
		switch {
		case !which(f):
		case f.relayed:
			n.release(f, nil)
		default:
			late[f] = true
			n.retained(f)
			n.release(f, errTimeout)
		}
	}
	if len(late) > 0 {
		n.removeAll(func(f *flight) bool { return late[f] })
	}
}
