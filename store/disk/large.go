package disk

import (
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// A message is written once for each shard that has a receiver, so one transaction can be hundreds
// of times as large as its messages. This file keeps such writes from being in memory at once:
//   - A group ends when its batch is full.
//   - Without a Replicator, the large messages that do not fit into the batch are written ahead of
//     it, as bodies. The transaction stays atomic, because only its entries refer to them. After a
//     crash, countBodies deletes them.
//   - With a Replicator, large entries wait while too many bytes are proposed and not applied.

// largeWrite is the size in bytes from which a message is written ahead, or an entry waits.
func largeWrite() int64 { return sizes.Choose[int64]("large write", 8<<10, 64) }

// batchLimit returns the size in bytes at which a batch is full.
func batchLimit(m resources.Memory) int { return int(m.MemTable()) }

// proposalLimit returns how many bytes may be proposed and not applied before large entries wait.
func proposalLimit(m resources.Memory) int {
	if m <= 0 {
		return int(resources.Available().MemTable())
	}
	return int(m.MemTable())
}

// postpone removes the works from first up to end from the group, and returns them.
func (g *group) postpone(first, end int) []work {
	rest := slices.Clone(g.works[first:end])
	g.works = slices.Delete(g.works, first, end)
	return rest
}

// writesAhead reports whether a message must not be added to a batch.
func (m *machine) writesAhead(b *pebble.Batch, msg *store.Message) bool {
	return m.aheadFrom > 0 && b.Len() >= m.aheadFrom && msg.Size() >= largeWrite()
}

// writeAhead writes a body in a batch of its own. That also has the counter of the shard, so that
// the number of the body is not given out again after a crash.
func (m *machine) writeAhead(id store.Ref, msg *store.Message) error {
	b := m.db.NewBatch()
	m.scratch[1] = wire.AppendMessage(m.scratch[1][:0], msg)
	if err := b.Set(refKey(m.scratch[0], kindBody, id), m.scratch[1], nil); err != nil {
		return err
	}
	m.scratch[1] = m.shards[id.Shard()].state.append(m.scratch[1][:0])
	if err := b.Set(stateKey(id.Shard()), m.scratch[1], nil); err != nil {
		return err
	}
	m.aheadBytes += b.Len()
	return errors.Join(m.db.Apply(b, pebble.NoSync), b.Close())
}

// size returns about how many bytes the messages of a unit add to an entry.
func (u *unit) size() (bytes int) {
	var last *store.Message
	for i := range u.commands {
		if c := &u.commands[i]; c.Op == store.Enqueue && c.Delivery.Message != last {
			last = c.Delivery.Message
			bytes += int(last.Size())
		}
	}
	return bytes
}

// proposable returns how many units of a shard may be proposed now. The others keep their order.
func (p *proposer) proposable(own *ownership) int {
	room := proposalLimit(p.memory) - p.proposedBytes
	for i := range own.units {
		size := own.units[i].size()
		if int64(size) >= largeWrite() && room <= 0 {
			return i
		}
		room -= size
	}
	return len(own.units)
}
