package routing

import (
	"slices"

	"github.com/uniomq/unio/store"
)

// confirmations says of which shards the node at the other end of a link knows that they are here.
//
// A message at QoS 0 does not name its shards. One that was sent before a shard came here has also
// gone to the former owner, so the sessions of that shard must not get it again. The new owner
// therefore asks for an answer after the shard's feed. A link keeps the order of its frames, so the
// messages that precede the answer are those of a sender that knew no better.
type confirmations struct {
	// unconfirmed also has the shards that are not here, because the broker opens the sessions of
	// a shard before the view learns of the gain.
	unconfirmed store.ShardSet
	barriers    [store.Shards]uint64 // These are the numbers of the open requests, or 0.
}

// newConfirmations returns the state of a new link, on which the other node has yet to confirm each
// shard that comes here later. The shards that are here already need no confirmation, because their
// former owners had lost them before anything was sent over this link.
func newConfirmations(v *view) confirmations {
	c := confirmations{unconfirmed: store.AllShards}
	for shard := range store.AllShards.All {
		if v.owns(shard) {
			c.unconfirmed.Remove(shard)
		}
	}
	return c
}

// request sends a barrier after the feed of a shard, unless the node has confirmed the shard or
// such a barrier is open. Its acknowledgement is the confirmation.
func (c *confirmations) request(v *view, to uint64, shard byte) {
	if c.unconfirmed.Has(shard) && c.barriers[shard] == 0 {
		c.barriers[shard] = v.lastBarrier.Add(1)
		v.send(to, numberFrame(frameBarrier, c.barriers[shard]))
	}
}

func (c *confirmations) learnBarrierAck(number uint64) {
	if shard := slices.Index(c.barriers[:], number); shard >= 0 {
		c.unconfirmed.Remove(byte(shard))
		c.barriers[shard] = 0
	}
}

// reset forgets the confirmation of a shard that has left.
func (c *confirmations) reset(shard byte) {
	c.unconfirmed.Add(shard)
	c.barriers[shard] = 0
}

// unconfirmedBy returns the shards of which a node does not know that they are here. The caller
// holds no lock.
func (f *feeds) unconfirmedBy(node uint64) (shards store.ShardSet) {
	f.locked(func() {
		if l := f.links[node]; l != nil {
			shards = l.confirmations.unconfirmed
		}
	})
	return shards
}
