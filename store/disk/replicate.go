package disk

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// A Replicator gives the stores of several processes the same commands in the same order. It has a
// log for each shard. Raft is such a Replicator.
//
// A store without one applies its commands itself. Otherwise Commit and Attach turn the commands
// into entries, one for each shard, and propose them. They take effect when the entry comes back by
// Store.Apply, in this process and in all others. So a transaction takes effect as a whole only
// within a shard.
//
// An entry begins with its level: see wire.Newest. A store that does not know it fails before it
// changes anything.
//
// Only the owner of a shard proposes entries for it. The Replicator says who that is, by Store.Gain
// and Store.Lose. Each owner begins a new epoch. An entry has the epoch and a number in it. So the
// stores ignore what an earlier owner has proposed too late, and what comes twice or in another
// order.
type Replicator interface {
	// Propose asks for an entry at the end of the log of a shard. It must not wait. It may lose,
	// repeat and reorder entries: the store proposes again what does not come back. It may keep the
	// entry, but not change it.
	Propose(shard byte, entry []byte)
}

// A Dropper is a Replicator that knows when it has lost an entry. The store then repeats no entry
// that is only slow, which would slow the log down further.
type Dropper interface {
	// Dropped reports whether an entry of a shard was lost since the last call. It must not wait.
	Dropped(shard byte) bool
}

// What an entry has after its epoch and its number.
const (
	unitCommands = iota // of a transaction
	unitAttach          // a request for a session
)

// Gain says that this process owns a shard from now on. Each owner has a higher epoch than all
// before it. Sessions that were attached count as detached since the time at. The store gives the
// sessions of the shard to the Recovery, and then calls Recovery.Gained.
func (s *Store) Gain(shard byte, epoch uint64, at time.Time) {
	s.work.Put(work{apply: func(g *group) error {
		s.lose(g, shard, store.ErrNotOwner)
		s.proposer.gain(shard, epoch, at)
		return nil
	}})
}

// Lose says that another process owns the shard, or none. Everything that waits for it fails.
func (s *Store) Lose(shard byte) {
	s.work.Put(work{apply: func(g *group) error {
		s.lose(g, shard, store.ErrNotOwner)
		return nil
	}})
}

// Apply gives the store the next entry of a shard's log. The store ignores entries that it has
// applied already. An empty entry only has an index.
func (s *Store) Apply(shard byte, index uint64, entry []byte) {
	s.work.Put(work{apply: func(g *group) error {
		keys := g.batch.Count()
		if err := s.applyEntry(g, shard, index, entry); err != nil {
			return fmt.Errorf("entry %d in the log of shard %d: %w", index, shard, err)
		}
		if g.batch.Count() != keys {
			s.machine.change(shard)
		}
		return nil
	}})
}

// Applied returns the index of the last entry that a shard had when the store was opened, or that
// it got by Import. The log continues after it.
func (s *Store) Applied(shard byte) uint64 { return s.applied[shard].Load() }

// Epoch returns the epoch that a shard had when the store was started.
func (s *Store) Epoch(shard byte) uint64 { return s.epochs[shard] }

// SetLevel says at which level of the format the store writes entries: see wire.Newest. Before that
// it is the oldest one at which a cluster serves.
func (s *Store) SetLevel(level int) { s.proposer.level.Store(int32(level)) }

// Settle waits until everything that Apply has got before is in the database, and everything that
// was committed before is proposed, unless it waits behind large messages.
func (s *Store) Settle() error {
	return s.onCommitter(func(*group) error {
		s.proposer.due = store.AllShards
		return nil
	})
}

func (s *Store) applyEntry(g *group, shard byte, index uint64, entry []byte) error {
	if index <= s.machine.shards[shard].state.index {
		return nil
	}
	s.machine.cache.shards[shard].stale.Store(true)
	st := &s.machine.shards[shard].state
	st.index = index
	if len(entry) == 0 {
		return nil
	}
	d := wire.Decoder{P: entry}
	s.machine.entryLevel = int(d.Byte())
	if err := wire.CheckLevel(s.machine.entryLevel); err != nil {
		return err
	}
	epoch, number := d.Uint(), d.Uint()
	if d.Bad {
		return unreadable(0, d.Err())
	}
	if (number != 0 || epoch <= st.epoch) && (epoch != st.epoch || number != st.proposal+1) {
		return nil // of an earlier owner; repeated; or too early, and then the owner repeats it
	}
	st.proposal = number
	own := s.proposer.owned[shard]
	if own == nil || own.epoch != epoch {
		return s.applyUnits(g, &d, len(entry), epoch == s.proposer.lostEpochs[shard])
	}
	// It is the first one: only this process proposes in this epoch. After an error, lose finds the
	// units that are left.
	for p := &own.proposed[0]; len(p.units) > 0; p.units = p.units[1:] {
		if err := s.applyOwn(g, &p.units[0]); err != nil {
			return err
		}
	}
	s.proposer.confirm(own)
	if number == 0 {
		s.open(g, shard, epoch)
	}
	return nil
}

// applyOwn applies a unit that this process has proposed.
func (s *Store) applyOwn(g *group, u *unit) error {
	if u.attach != nil {
		err := s.machine.applyAttach(g, u.attach)
		if err == nil {
			g.works = append(g.works, work{attach: u.attach})
		}
		return err
	}
	if err := s.machine.execute(g, u.commands, false, true); err != nil {
		return err
	}
	for i, at := range u.at {
		from, to := &u.commands[i], &u.part.tx.Commands[at]
		to.Dropped, to.Void, to.Ordinal = from.Dropped, from.Void, from.Ordinal
	}
	for i := range u.commands {
		if from := &u.commands[i]; from.Op == store.Send && !from.Void && s.recovery.Parcel != nil {
			shard, number, data := from.Ref.Shard(), from.Ordinal, from.Value.Data
			g.then = append(g.then, func() { s.fail(s.recovery.Parcel(shard, number, data)) })
		}
	}
	if u.part != nil && u.part.tx.Applied != nil {
		g.applied = append(g.applied, u)
	}
	g.finish(u.part)
	return nil
}

// applyUnits applies what another process has proposed, or this one before it was started again.
// size is that of the entry. wasOwn says that this process has proposed it, and lost the shard
// since.
func (s *Store) applyUnits(g *group, d *wire.Decoder, size int, wasOwn bool) error {
	buffer := &s.machine.commands
	used := 0
	defer func() { clear(buffer[:min(used, len(buffer))]) }()
	for len(d.P) > 0 {
		at := size - len(d.P)
		switch kind := d.Byte(); kind {
		case unitAttach:
			a, err := d.Attach()
			if err != nil {
				return unreadable(at, err)
			}
			if _, err := s.machine.attach(g, &a, new(store.Attached)); err != nil {
				return err
			}
		case unitCommands:
			cs, err := d.CommandsInto(buffer[:0])
			if err != nil {
				return unreadable(at, err)
			}
			used = max(used, len(cs))
			if err := s.machine.execute(g, cs, false, true); err != nil {
				return err
			}
			if wasOwn {
				s.reportLateDrops(g, cs)
			}
		default:
			return unreadable(at, &wire.UnknownError{Op: kind})
		}
	}
	return nil
}

// reportLateDrops tells the broker of the drops of a transaction that has got no result. Nobody
// else counts them, because the next owner recognizes a retry of the message, and leaves it out.
func (s *Store) reportLateDrops(g *group, cs []store.Command) {
	for i := range cs {
		c := &cs[i]
		if !c.Dropped || s.recovery.Dropped == nil {
			continue
		}
		if sess := s.machine.session(c.Ref); sess != nil {
			m := c.Delivery.Message
			key, topic, publisher := sess.key, strings.Clone(m.Topic), strings.Clone(m.ClientID)
			g.then = append(g.then, func() { s.recovery.Dropped(key, topic, publisher) })
		}
	}
}

// unreadable returns the error for a part of an entry, which begins at a byte.
func unreadable(at int, err error) error {
	remedy := ifDamaged
	if _, newer := errors.AsType[*wire.UnknownError](err); newer {
		remedy = "install the version that the other nodes run"
	}
	return fmt.Errorf("from byte %d: %w; %s", at, err, remedy)
}

// lose ends the ownership of a shard, if there is one. What waits for it gets the error.
func (s *Store) lose(g *group, shard byte, err error) {
	own := s.proposer.owned[shard]
	if own == nil {
		return
	}
	s.opened[shard].Store(false)
	s.proposer.lose(g, shard, err)
	for _, sess := range s.machine.shards[shard].byRef {
		g.detached(sess)
		sess.window = nil // another owner continues
	}
	g.then = append(g.then, func() { s.changes.Put(change{shard: shard, epoch: own.epoch}) })
}

func (s *Store) loseAll(g *group, err error) {
	for shard := range s.proposer.owned {
		s.lose(g, byte(shard), err)
	}
}

func failUnits(g *group, units []unit, err error) {
	for i := range units {
		switch u := &units[i]; {
		case u.attach != nil:
			u.attach.late = err
			g.works = append(g.works, work{attach: u.attach})
		case u.part != nil:
			u.part.err = err
			g.finish(u.part)
		}
	}
}

// change is a shard that this process has begun to own, or does not own any more.
type change struct {
	shard    byte
	gained   bool
	epoch    uint64
	sessions []store.Session // of a shard that is gained, without their subscriptions
}

// open makes the broker recover a shard. After that the shard can be used.
func (s *Store) open(g *group, shard byte, epoch uint64) {
	c := change{shard: shard, gained: true, epoch: epoch}
	sh := &s.machine.shards[shard]
	for _, sess := range sh.byRef {
		kept := sess.kept()
		if sess.crashed {
			kept.AbandonedAt = sh.state.since
		}
		c.sessions = append(c.sessions, kept)
	}
	slices.SortFunc(c.sessions, func(a, b store.Session) int {
		return int(int64(a.Ref.Number()) - int64(b.Ref.Number()))
	})
	g.then = append(g.then, func() { s.changes.Put(c) })
}

// follow tells the broker which shards this process gains and loses, one after the other.
func (s *Store) follow() {
	r := &s.recovery
	for c, ok := s.changes.One(); ok; c, ok = s.changes.One() {
		if !c.gained {
			if r.Lost != nil {
				r.Lost(c.shard)
			}
			continue
		}
		if err := s.feed(&c); err != nil {
			if !errors.Is(err, errStopped) {
				s.fail(err)
			}
			continue
		}
		s.work.Put(work{apply: func(g *group) error {
			own := s.proposer.owned[c.shard]
			if own == nil || own.epoch != c.epoch {
				return nil
			}
			own.open = true
			g.then = append(g.then, func() {
				s.opened[c.shard].Store(true)
				if r.Gained != nil {
					r.Gained(c.shard, c.epoch)
				}
				s.cleaner.wake()
			})
			return nil
		}})
	}
}

// feed gives everything of a shard to the Recovery.
func (s *Store) feed(c *change) error {
	r := &s.recovery
	subscriptions, err := newShardCursor(s.db, c.shard, kindSubscription)
	if err != nil {
		return err
	}
	for i := range c.sessions {
		if err = stopped(s.stop); err != nil {
			break
		}
		out := &c.sessions[i]
		if err = subscriptions.restore(out); err != nil {
			break
		}
		if r.Session != nil {
			if err = r.Session(*out); err != nil {
				break
			}
		}
	}
	if err := errors.Join(err, subscriptions.close()); err != nil {
		return err
	}
	var retained []*store.Message
	err = feedRetained(s.db, c.shard, &store.Recovery{Retained: func(m *store.Message) error {
		retained = append(retained, m)
		return stopped(s.stop)
	}})
	if err != nil {
		return err
	}
	if r.RetainedOf != nil {
		r.RetainedOf(c.shard, retained)
	}
	return feedParcels(s.db, c.shard, r)
}
