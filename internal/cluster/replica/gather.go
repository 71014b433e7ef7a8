package replica

import (
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"time"

	"go.etcd.io/raft/v3"

	"github.com/uniomq/unio/store/disk"
)

var _ disk.Gatherer = (*Replica)(nil)

// reading is somebody who waits until this machine has applied what a group had committed when he
// asked. A machine that is no leader, or not any more, asks the others for that.
type reading struct {
	number uint64 // no other machine has a reading with the same one
	index  uint64 // that must be applied; 0: nobody has answered yet
	// done gets nil at the end, or the group if it has left this machine meanwhile
	done chan<- *group
}

// readTime is how long a group may take to say what it has committed.
const readTime = 30 * time.Second

// errSilent is the error if a group has no leader.
var errSilent = errors.New("the cluster has no quorum")

// current waits until this machine has applied what some groups have committed until now. It
// returns the groups that have left this machine meanwhile.
func (r *Replica) current(all ...*group) (gone []*group, err error) {
	done := make(chan *group, len(all))
	if !r.call(func() {
		for _, g := range all {
			r.readings++
			g.readings = append(g.readings, &reading{number: r.readings, done: done})
			g.ask(r.o.ID)
		}
	}) {
		return nil, r.stop.Err()
	}
	defer r.call(func() { // after an error some are left
		for _, g := range all {
			g.readings = slices.DeleteFunc(g.readings, func(rd *reading) bool {
				return rd.done == done
			})
		}
	})
	late := time.NewTimer(readTime)
	defer late.Stop()
	for range all {
		select {
		case g := <-done:
			if g != nil {
				gone = append(gone, g)
			}
		case <-late.C:
			return nil, errSilent
		case <-r.stop.Done():
			return nil, r.stop.Err()
		}
	}
	return gone, nil
}

// ask asks the group what it has committed, for all readings that have no answer. Questions may get
// lost: then care asks again.
func (g *group) ask(id uint64) {
	g.readings = slices.DeleteFunc(g.readings, func(rd *reading) bool {
		if g.number != meta && !g.complete(id) { // nobody would answer
			rd.done <- g
			return true
		}
		if rd.index == 0 {
			g.node.ReadIndex(binary.BigEndian.AppendUint64(nil, rd.number))
		}
		return false
	})
}

// answer ends the readings whose index is applied.
func (g *group) answer(all []raft.ReadState) {
	for _, s := range all {
		for _, rd := range g.readings {
			if binary.BigEndian.Uint64(s.RequestCtx) == rd.number {
				rd.index = s.Index
			}
		}
	}
	g.readings = slices.DeleteFunc(g.readings, func(rd *reading) bool {
		ends := rd.index > 0 && g.applied >= rd.index
		if ends {
			rd.done <- nil
		}
		return ends
	})
}

// Gather implements disk.Gatherer.
func (r *Replica) Gather() (absent []byte, err error) {
	// a machine that has just joined does not know the others yet
	if _, err := r.current(r.groups[meta]); err != nil {
		return nil, err
	}
	gone, err := r.current(r.groups[:Groups]...)
	if err != nil {
		return nil, err
	}
	for _, g := range gone {
		absent = append(absent, g.shards()...)
	}
	return absent, r.store.Settle()
}

// Copy implements disk.Gatherer. While groups move, it may have to ask again.
func (r *Replica) Copy(shard byte, read func(io.Reader) error) error {
	for end := time.Now().Add(copyTime); ; {
		err := r.copyOnce(shard, read)
		if err == nil || time.Now().After(end) {
			return err
		}
		select {
		case <-time.After(loadRetry):
		case <-r.stop.Done():
			return r.stop.Err()
		}
	}
}

// copyTime is for how long Copy asks other machines again.
const copyTime = 30 * time.Second

// copyOnce asks each machine once.
func (r *Replica) copyOnce(shard byte, read func(io.Reader) error) error {
	var from []uint64
	r.call(func() {
		from = slices.Clone(r.wanted(r.groups[shard%Groups]))
		for id := range r.members { // the group may be moving
			if !slices.Contains(from, id) {
				from = append(from, id)
			}
		}
	})
	last := errSilent
	for _, id := range from {
		if id == r.o.ID {
			continue
		}
		in, err := r.o.Fetch(r.stop, id, shard, true)
		if err == nil {
			err = errors.Join(read(in), in.Close())
		}
		if err == nil {
			return nil
		}
		last = err
	}
	return last
}
