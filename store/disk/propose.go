package disk

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// repeatAfter is the time after which the store proposes again what has not come back.
const repeatAfter = 100 * time.Millisecond

// ownership is what the committer knows of a shard that this process owns.
type ownership struct {
	epoch    uint64
	open     bool       // the broker has all sessions of the shard, so the shard can be used
	last     uint64     // number of the last proposal
	proposed []proposal // that have not come back, in order
	units    []unit     // of the next proposal
	held     int        // commands in units that may wait
	heldAt   time.Time  // of the first one
	stuck    bool       // nothing has come back since the last look: see repeat
}

type proposal struct {
	number uint64
	entry  []byte
	units  []unit
}

// unit is the part of a transaction that belongs to one shard, or a request for a session.
type unit struct {
	part     *parted
	commands []store.Command
	at       []int // where the results go in the transaction; nil: commands is a part of it
	attach   *attach
}

// parted is a transaction that waits for its units.
type parted struct {
	tx   *store.Tx
	left int
	err  error
}

// proposer turns the work for the shards that this process owns into entries for the Replicator,
// and keeps each entry until it has come back. Only the committer uses it, except for level.
type proposer struct {
	replicator Replicator
	memory     resources.Memory // This is the limit of the process.
	// resolve completes a command about a delivery. It returns false if it would change nothing.
	resolve func(*store.Command) (bool, error)
	scratch *[]byte // The committer lends this buffer for the encoding.

	level atomic.Int32 // Entries are written at this level of the cluster.

	owned [store.Shards]*ownership
	// lostEpochs has the last epoch in which this process has owned each shard.
	lostEpochs    [store.Shards]uint64
	due           store.ShardSet // The units of these shards are proposed with this group.
	proposedBytes int            // The entries that have not come back have so many bytes.
	firstShard    byte           // Its large entries go first next time.
}

// gain begins the ownership of a shard. Its first entry begins the epoch in all stores.
func (p *proposer) gain(shard byte, epoch uint64, at time.Time) {
	begin := store.Command{Op: store.Begin, Ref: store.RefOf(shard, 0), Ordinal: epoch, At: at}
	p.owned[shard] = &ownership{epoch: epoch, units: []unit{{commands: []store.Command{begin}}}}
	p.due.Add(shard)
}

// lose ends the ownership of a shard that this process owns. What waits for it gets the error.
func (p *proposer) lose(g *group, shard byte, err error) {
	own := p.owned[shard]
	p.owned[shard], p.lostEpochs[shard] = nil, own.epoch
	for _, sent := range own.proposed {
		p.proposedBytes -= len(sent.entry)
		failUnits(g, sent.units, err)
	}
	failUnits(g, own.units, err)
}

// confirm forgets the oldest proposal of a shard, which has come back and is applied.
func (p *proposer) confirm(own *ownership) {
	p.proposedBytes -= len(own.proposed[0].entry)
	own.proposed, own.stuck = slices.Delete(own.proposed, 0, 1), false
}

// addTx adds the commands of a transaction to the next proposals of their shards.
func (p *proposer) addTx(g *group, tx *store.Tx) error {
	part := &parted{tx: tx, left: 1} // this call
	defer g.finish(part)
	for i := range tx.Commands {
		c := &tx.Commands[i]
		own := p.owned[c.Shard()]
		if own == nil || !own.open {
			part.err = store.ErrNotOwner
			continue
		}
		if resolves(c.Op) {
			if changes, err := p.resolve(c); err != nil {
				return err
			} else if !changes {
				continue
			}
		}
		own.unit(part).add(tx.Commands, i)
		if tx.Wait || !mayWait(c) || own.held == sizes.Choose("held commands", maxHeld, 1) {
			p.due.Add(c.Shard())
		} else if own.held++; own.held == 1 {
			own.heldAt = time.Now()
		}
	}
	return nil
}

// Commands that nobody waits for ride on the next entry of their shard, within these limits.
const (
	maxHeld  = 64
	holdTime = 150 * time.Millisecond // and until the next call of repeat
)

// mayWait reports whether the loss of a command only repeats a packet that may be repeated.
func mayWait(c *store.Command) bool {
	return (c.Op == store.SetSent || c.Op == store.Settle) && c.Delivery.QoS > 0
}

// add adds a command of a transaction. The usual unit has all of them, and needs no copy.
func (u *unit) add(all []store.Command, i int) {
	if u.at == nil && len(u.commands) == i {
		u.commands = all[: i+1 : i+1]
		return
	}
	for len(u.at) < len(u.commands) {
		u.at = append(u.at, len(u.at))
	}
	u.commands, u.at = append(u.commands, all[i]), append(u.at, i)
}

// unit returns the unit of a transaction in the next proposal.
func (own *ownership) unit(p *parted) *unit {
	if n := len(own.units); n > 0 && own.units[n-1].part == p {
		return &own.units[n-1]
	}
	p.left++
	own.units = append(own.units, unit{part: p})
	return &own.units[len(own.units)-1]
}

// finish notes that a unit of a transaction is applied or has failed.
func (g *group) finish(p *parted) {
	if p == nil {
		return
	}
	if p.left--; p.left == 0 {
		g.works = append(g.works, work{tx: p.tx, err: p.err})
	}
}

// addAttach adds a request for a session to the next proposal of its shard, or makes it fail.
func (p *proposer) addAttach(g *group, a *attach) {
	shard := store.ShardOf(store.Key(a.ClientID, a.MountPoint))
	own := p.owned[shard]
	switch {
	case a.ctx.Err() != nil:
		a.late = context.Cause(a.ctx)
	case own == nil || !own.open:
		a.late = store.ErrNotOwner
	default:
		own.units = append(own.units, unit{attach: a})
		p.due.Add(shard)
		return
	}
	g.works = append(g.works, work{attach: a})
}

// proposeDue proposes what the group has added, in one entry for each shard. Shards whose large
// units must wait stay due, and take turns.
func (p *proposer) proposeDue() {
	due, first := p.due, p.firstShard
	p.due = store.ShardSet{}
	for shard := range due.All {
		if shard >= first {
			p.proposeShard(shard)
		}
	}
	for shard := range due.All {
		if shard < first {
			p.proposeShard(shard)
		}
	}
}

// proposeShard proposes those units of a shard that need not wait, as one entry. An entry has the
// level, the epoch, its number in the epoch, and then the units.
func (p *proposer) proposeShard(shard byte) {
	own := p.owned[shard]
	if own == nil {
		return
	}
	n := p.proposable(own)
	if n < len(own.units) {
		if p.due.Empty() {
			p.firstShard = shard
		}
		p.due.Add(shard)
	}
	if n == 0 {
		return
	}
	next := proposal{number: own.last, units: own.units[:n:n]}
	own.last++
	own.units, own.held = append([]unit(nil), own.units[n:]...), 0
	b := append((*p.scratch)[:0], byte(cmp.Or(p.level.Load(), clusterlevel.Oldest)))
	b = binary.AppendUvarint(binary.AppendUvarint(b, own.epoch), next.number)
	for i := range next.units {
		if u := &next.units[i]; u.attach != nil {
			b = wire.AppendAttach(append(b, unitAttach), &u.attach.Attach)
		} else {
			b = wire.AppendCommands(append(b, unitCommands), u.commands)
		}
	}
	next.entry = slices.Clone(b)
	if len(b) < 1<<20 {
		*p.scratch = b
	}
	p.proposedBytes += len(next.entry)
	own.proposed = append(own.proposed, next)
	p.replicator.Propose(shard, next.entry)
}

// repeat proposes again what has not come back for some time, and what was held long enough.
func (p *proposer) repeat() {
	d, knows := p.replicator.(Dropper)
	for shard, own := range p.owned {
		if own != nil && own.held > 0 && time.Since(own.heldAt) >= holdTime {
			p.due.Add(byte(shard))
		}
		if own == nil || len(own.proposed) == 0 {
			continue
		}
		if own.stuck && (!knows || d.Dropped(byte(shard))) {
			for i := range own.proposed {
				p.replicator.Propose(byte(shard), own.proposed[i].entry)
			}
		}
		own.stuck = true
	}
}

// repeatAll calls repeat at regular times, and has the cache written back.
func (s *Store) repeatAll() {
	t := time.NewTicker(repeatAfter)
	defer t.Stop()
	for passed := repeatAfter; ; passed += repeatAfter {
		select {
		case <-t.C:
			s.work.Put(work{apply: func(*group) error {
				s.proposer.repeat()
				if passed%writeBackEvery == 0 {
					s.machine.changeAll()
				}
				return nil
			}})
		case <-s.stop:
			return
		}
	}
}
