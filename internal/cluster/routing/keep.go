package routing

import "time"

// A node keeps its records of ownerless shards across a restart. Otherwise most records would be
// gone after the restart of a few nodes, and these shards would hold up all messages again.

// Records are the last known filters of the shards that a node has recorded as ownerless.
type Records map[byte][]string

// keeping says how far Options.Keep is behind. The numbers count changes of the records.
type keeping struct {
	changed, kept uint64
	lifted        uint64 // the last change that has removed a record
	busy          bool
}

// resumeRecords takes the records of an earlier run.
func (n *Node) resumeRecords(self *link) {
	for shard, all := range n.o.Kept {
		v := &n.shards[shard]
		if n.keeping.changed++; n.fed.Has(shard) {
			n.keeping.lifted = n.keeping.changed
			continue
		}
		n.replace(v, all)
		n.fed.Remove(shard)
		v.unowned, self.records[shard] = time.Now(), nil
		n.tell(ownerlessFrame(shard, all))
	}
	n.o.Kept = nil
}

// keep stores the records if they have changed. Each tick calls it.
func (n *Node) keep() {
	k, self := &n.keeping, n.links[n.id]
	if n.o.Keep == nil {
		k.kept = k.changed
	}
	if k.busy || k.kept == k.changed || self == nil {
		return
	}
	all, changed := make(Records), k.changed
	for shard := range self.records {
		all[shard] = n.routesTo(&n.shards[shard].place)
	}
	k.busy = true
	n.stopped.Go(func() {
		err := n.o.Keep(all)
		n.do(func() {
			if k.busy = false; err == nil {
				k.kept = changed
			}
		})
	})
}

// Blocking returns how many shards have had no owner for some time, and hold up all messages at QoS
// 1 and 2 because too few nodes know their filters.
func (n *Node) Blocking() (shards int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for i := range n.shards {
		since := n.shards[i].unowned
		if since.IsZero() {
			since = n.began
		}
		if !n.knows(byte(i)) && time.Since(since) > 4*n.o.Grace {
			shards++
		}
	}
	return shards
}
