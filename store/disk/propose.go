package disk

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/lib/clusterlevel"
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

// proposeTx adds the commands of a transaction to the next proposals of their shards.
func (s *Store) proposeTx(g *group, tx *store.Tx) error {
	p := &parted{tx: tx, left: 1} // this call
	defer g.finish(p)
	for i := range tx.Commands {
		c := &tx.Commands[i]
		own := s.owned[c.Shard()]
		if own == nil || !own.open {
			p.err = store.ErrNotOwner
			continue
		}
		if resolves(c.Op) {
			if changes, err := s.machine.resolve(c); err != nil {
				return err
			} else if !changes {
				continue
			}
		}
		own.unit(p).add(tx.Commands, i)
		if tx.Wait || !mayWait(c) || own.held == sizes.Choose("held commands", maxHeld, 1) {
			s.due.Add(c.Shard())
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

func (s *Store) proposeAttach(g *group, a *attach) {
	a.KnowsUser = a.KnowsUser && s.level.Load() >= clusterlevel.StoredUsernames
	shard := store.ShardOf(store.Key(a.ClientID, a.MountPoint))
	own := s.owned[shard]
	switch {
	case a.ctx.Err() != nil:
		a.late = context.Cause(a.ctx)
	case own == nil || !own.open:
		a.late = store.ErrNotOwner
	default:
		own.units = append(own.units, unit{attach: a})
		s.due.Add(shard)
		return
	}
	g.works = append(g.works, work{attach: a})
}

// propose proposes what the group has added, in one entry for each shard. Shards whose large units
// must wait stay due, and take turns.
func (s *Store) propose() {
	due, first := s.due, s.nextProposer
	s.due = store.ShardSet{}
	for shard := range due.All {
		if shard >= first {
			s.proposeShard(shard)
		}
	}
	for shard := range due.All {
		if shard < first {
			s.proposeShard(shard)
		}
	}
}

func (s *Store) proposeShard(shard byte) {
	own := s.owned[shard]
	if own == nil {
		return
	}
	n := s.proposable(own)
	if n < len(own.units) {
		if s.due.Empty() {
			s.nextProposer = shard
		}
		s.due.Add(shard)
	}
	if n == 0 {
		return
	}
	p := proposal{number: own.last, units: own.units[:n:n]}
	own.last++
	own.units, own.held = append([]unit(nil), own.units[n:]...), 0
	b := append(s.machine.scratch[1][:0], byte(max(1, s.level.Load())))
	b = binary.AppendUvarint(binary.AppendUvarint(b, own.epoch), p.number)
	for i := range p.units {
		if u := &p.units[i]; u.attach != nil {
			b = wire.AppendAttach(append(b, unitAttach), &u.attach.Attach)
		} else {
			b = wire.AppendCommands(append(b, unitCommands), u.commands)
		}
	}
	p.entry = slices.Clone(b)
	if len(b) < 1<<20 {
		s.machine.scratch[1] = b
	}
	s.proposedBytes += len(p.entry)
	own.proposed = append(own.proposed, p)
	s.o.Replicator.Propose(shard, p.entry)
}

// repeat proposes again what has not come back for some time, and what was held long enough.
func (s *Store) repeat() {
	d, knows := s.o.Replicator.(Dropper)
	for shard, own := range s.owned {
		if own != nil && own.held > 0 && time.Since(own.heldAt) >= holdTime {
			s.due.Add(byte(shard))
		}
		if own == nil || len(own.proposed) == 0 {
			continue
		}
		if own.stuck && (!knows || d.Dropped(byte(shard))) {
			for i := range own.proposed {
				s.o.Replicator.Propose(byte(shard), own.proposed[i].entry)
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
				if s.repeat(); passed%writeBackEvery == 0 {
					s.machine.changeAll()
				}
				return nil
			}})
		case <-s.stop:
			return
		}
	}
}
