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

// A backup of the store needs all shards, also those that this node does not have. A replica is
// complete if the node has the shards of the group, and a vote in it. The meta group has the
// members of the cluster instead of shards, and all nodes follow it, with or without a vote.

var _ disk.Gatherer = (*Replica)(nil)

// pendingRead is a caller who waits until this node has applied all that a group had committed at
// the time of the call. Raft's ReadIndex finds out how much that is.
type pendingRead struct {
	number uint64 // No other node has a read with the same one.
	index  uint64 // This entry must be applied. It is 0 until the leader has answered.
	// done gets nil at the end, or the group if this node has no complete replica of it.
	done chan<- *group
}

// readTimeout is how long a group may take to say what it has committed.
const readTimeout = 30 * time.Second

// errNoQuorum is the error if a group has no leader.
var errNoQuorum = errors.New("the cluster has no quorum")

// awaitCommitted waits until this node has applied all that some groups have committed until now.
// It returns those of which this node has no complete replica, and does not wait for them. It fails
// if a group does not answer within readTimeout.
func (r *Replica) awaitCommitted(all ...*group) (gone []*group, err error) {
	done := make(chan *group, len(all)) // The Raft loop never waits to send.
	// call runs the function in the Raft loop. It returns false if the Replica is closed.
	if !r.inbox.call(func() {
		for _, g := range all {
			r.lastReadID++
			g.reads = append(g.reads, &pendingRead{number: r.lastReadID, done: done})
			g.requestReadIndexes(r.o.ID)
		}
	}) {
		return nil, r.stop.Err()
	}
	defer r.inbox.call(func() { // After an error, some reads are still pending.
		for _, g := range all {
			g.reads = slices.DeleteFunc(g.reads, func(read *pendingRead) bool {
				return read.done == done
			})
		}
	})
	timeout := time.NewTimer(readTimeout)
	defer timeout.Stop()
	for range all {
		select {
		case g := <-done:
			if g != nil {
				gone = append(gone, g)
			}
		case <-timeout.C:
			return nil, errNoQuorum
		case <-r.stop.Done():
			return nil, r.stop.Err()
		}
	}
	return gone, nil
}

// requestReadIndexes asks the leader for its commit index, for each pending read that has no
// answer. Requests may be lost, so it is called at intervals. If this node, whose ID is given, has
// no complete replica, the reads end instead.
func (g *group) requestReadIndexes(id uint64) {
	g.reads = slices.DeleteFunc(g.reads, func(read *pendingRead) bool {
		if g.number != metaGroup && !g.isCompleteVoter(id) { // Nobody would answer.
			read.done <- g
			return true
		}
		if read.index == 0 {
			g.node.ReadIndex(binary.BigEndian.AppendUint64(nil, read.number))
		}
		return false
	})
}

// completeReads notes the commit indexes with which Raft has answered, and ends the pending reads
// whose index is applied.
func (g *group) completeReads(all []raft.ReadState) {
	for _, s := range all {
		for _, read := range g.reads {
			if binary.BigEndian.Uint64(s.RequestCtx) == read.number {
				read.index = s.Index
			}
		}
	}
	g.reads = slices.DeleteFunc(g.reads, func(read *pendingRead) bool {
		ends := read.index > 0 && g.applied >= read.index
		if ends {
			read.done <- nil
		}
		return ends
	})
}

// Gather implements disk.Gatherer. It waits until the store has everything that the cluster has
// committed, and returns the shards of which this node has no complete replica.
func (r *Replica) Gather() (absent []byte, err error) {
	// A node that has just joined does not know the others yet.
	if _, err := r.awaitCommitted(r.groups[metaGroup]); err != nil {
		return nil, err
	}
	gone, err := r.awaitCommitted(r.groups[:Groups]...)
	if err != nil {
		return nil, err
	}
	for _, g := range gone {
		absent = append(absent, g.shards()...)
	}
	// The store only queues the entries that it gets. Settle waits until its database has them.
	return absent, r.store.Settle()
}

// Copy implements disk.Gatherer. It calls read with the export of a shard from another node. The
// group may be moving, so it retries for copyTimeout.
func (r *Replica) Copy(shard byte, read func(io.Reader) error) error {
	for end := time.Now().Add(copyTimeout); ; {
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

// copyTimeout is for how long Copy asks other nodes again.
const copyTimeout = 30 * time.Second

// copyOnce asks the other members for a shard until one delivers it, beginning with those that
// should have it. It returns the last error.
func (r *Replica) copyOnce(shard byte, read func(io.Reader) error) error {
	var from []uint64
	r.inbox.call(func() {
		from = slices.Clone(r.members.wanted(shard % Groups))
		for id := range r.members.byID { // The group may be moving.
			if !slices.Contains(from, id) {
				from = append(from, id)
			}
		}
	})
	lastErr := errNoQuorum // This is the result if there is no other member.
	for _, id := range from {
		if id == r.o.ID {
			continue
		}
		in, err := r.o.Fetch(r.stop, id, shard, true) // true asks for all that is acknowledged.
		if err == nil {
			err = errors.Join(read(in), in.Close())
		}
		if err == nil {
			return nil
		}
		lastErr = err
	}
	return lastErr
}
