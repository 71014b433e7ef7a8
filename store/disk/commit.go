package disk

import (
	"context"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/store"
)

// work is a transaction, a request for a session, or a task of the store itself.
type work struct {
	tx     *store.Tx
	attach *attach
	apply  func(*group) error
	done   chan<- error // gets the result of the group, even if apply was not called; may be nil
	err    error        // with a Replicator: why the transaction has failed
}

type attach struct {
	store.Attach
	ctx  context.Context
	done func(store.Attached, error)
	late error // the error of ctx, if it had ended before; then nothing was done
	at   store.Attached
	// of the session; nil: there is no session
	window *window
}

// group is all work that is committed together, in one batch.
type group struct {
	works   []work
	effects []effect
	then    []func() // called when the group is done
	batch   *pebble.Batch
	size    int  // of the batch; a large batch is empty after it was written
	sync    bool // a caller waits until the group is durable
	garbage bool // an ended session has left keys
	err     error

	applied []*unit // for Tx.Applied
}

// effect is a change that becomes visible when its group is durable.
type effect struct {
	kind   effectKind
	window *window   // nil: the session has none, so there is nothing to see
	ref    store.Ref // for arrived
	entry  entry     // for arrived
	owner  any       // for attached
}

type effectKind uint8

const (
	arrived effectKind = iota
	attached
	detached
)

// detached notes that a session has no owner any more.
func (g *group) detached(sess *session) {
	if sess.window != nil {
		g.effects = append(g.effects, effect{kind: detached, window: sess.window})
	}
}

// Commit implements store.Store.
func (s *Store) Commit(tx *store.Tx) {
	if s.deferTx(tx) {
		return
	}
	if !s.work.Put(work{tx: tx}) {
		tx.Done(store.ErrClosed)
	}
}

// Attach implements store.Store.
func (s *Store) Attach(ctx context.Context, a store.Attach, done func(store.Attached, error)) {
	if !s.work.Put(work{attach: &attach{Attach: a, ctx: ctx, done: done}}) {
		done(store.Attached{}, store.ErrClosed)
	}
}

// commitAll is the committer. When Pebble cannot write, it ends the goroutine or panics. Then
// another committer starts, and all callers get the error.
func (s *Store) commitAll() {
	var g *group
	defer func() {
		if p := recover(); p != nil {
			s.fail(fmt.Errorf("writing: %v", p))
		}
		if g == nil { // the store is closed
			close(s.groups)
			s.tasks.Done()
			return
		}
		g.err = s.failed()
		s.loseAll(g, g.err)
		s.groups <- g
		go s.commitAll()
	}()
	unchecked := 0 // bytes that were written after the last look at the free space
	for {
		g, s.postponed = &group{works: s.postponed}, nil
		if len(g.works) == 0 {
			g.works = s.work.Take(nil)
		}
		if len(g.works) == 0 {
			s.loseAll(g, store.ErrClosed)
			if s.o.Replicator != nil {
				s.machine.changeAll()
				s.fail(s.write(new(group)))
			}
			s.groups <- g
			g = nil
			return
		}
		if g.err = s.write(g); g.err != nil {
			s.fail(g.err)
			s.loseAll(g, g.err) // no entry is applied any more
		}
		s.machine.cache.stored()
		if unchecked += g.size; unchecked > int(s.o.Reserve/8) {
			unchecked = 0
			s.space.check()
			if s.space.isTight() {
				s.reclaimer.needsRoom.Store(true)
			}
		}
		if g.garbage {
			s.cleaner.wake()
		}
		s.groups <- g
	}
}

// write applies a group and writes its batch to the log.
func (s *Store) write(g *group) error {
	if err := s.failed(); err != nil {
		return err
	}
	s.watchdog.begin(writing)
	defer s.watchdog.end(writing)
	g.batch = s.db.NewBatch()
	full := batchLimit(resources.Memory(s.o.MemoryLimit))
	for i, given := 0, len(g.works); i < given; i++ { // a Replicator adds more, which are done
		if g.batch.Len() >= full {
			s.postponed = g.postpone(i, given)
			break
		}
		w := &g.works[i]
		var err error
		switch {
		case w.tx != nil && s.o.Replicator != nil:
			tx := w.tx
			*w = work{}
			err = s.proposer.addTx(g, tx)
		case w.attach != nil && s.o.Replicator != nil:
			a := w.attach
			*w = work{}
			s.proposer.addAttach(g, a)
		case w.tx != nil:
			err = s.machine.execute(g, w.tx.Commands, w.tx.Wait, false)
		case w.attach != nil && w.attach.ctx.Err() != nil:
			w.attach.late = context.Cause(w.attach.ctx)
		case w.attach != nil:
			err = s.machine.applyAttach(g, w.attach)
		default:
			err = w.apply(g)
		}
		if err != nil {
			return err
		}
	}
	if err := s.machine.writeStates(g.batch); err != nil {
		return err
	}
	if s.o.Replicator != nil {
		g.sync = false // the log of the Replicator is durable
		s.proposer.proposeDue()
	}
	g.size, s.machine.aheadBytes = g.batch.Len()+s.machine.aheadBytes, 0
	switch {
	case g.batch.Empty():
		g.sync = false
		return nil
	case g.sync:
		s.fs.awaited.Add(1) // The completer takes it back: see syncFS.await.
		return s.db.ApplyNoSyncWait(g.batch, pebble.Sync)
	}
	err := s.db.Apply(g.batch, pebble.NoSync)
	switch {
	case g.isUrgent():
		s.lazy.hasUrgent.Store(true)
	case g.isPatient():
		s.lazy.hasPatient.Store(true)
	default:
		s.lazy.hasOrdinary.Store(true)
	}
	return err
}

// isUrgent reports whether the group has a transaction with store.Tx.Urgent.
func (g *group) isUrgent() bool {
	for i := range g.works {
		if tx := g.works[i].tx; tx != nil && tx.Urgent {
			return true
		}
	}
	return false
}

// isPatient reports whether the group has only transactions with store.Tx.Patient.
func (g *group) isPatient() bool {
	for i := range g.works {
		if tx := g.works[i].tx; tx == nil || !tx.Patient {
			return false
		}
	}
	return len(g.works) > 0
}

// onCommitter calls fn on the committer, and waits for it. See between.
func (s *Store) onCommitter(fn func(g *group) error) error { return <-s.between(fn) }

// between has the committer call fn when the database has all earlier work, and no later one. The
// channel gets the result.
func (s *Store) between(fn func(g *group) error) <-chan error {
	done := make(chan error, 1)
	w := work{done: done, apply: func(g *group) error {
		s.machine.changeAll()
		err := errors.Join(s.machine.writeStates(g.batch), s.db.Apply(g.batch, pebble.NoSync))
		if err == nil && g.sync && s.o.Replicator == nil {
			err = s.syncLog()
		}
		if err != nil {
			return err
		}
		s.lazy.hasOrdinary.Store(true)
		s.machine.cache.stored()
		g.batch = s.db.NewBatch()
		return fn(g)
	}}
	if !s.work.Put(w) {
		done <- store.ErrClosed
	}
	return done
}

// applyAttach gives the session to the caller, as the request says. It does so even if the
// caller's context has ended: the other replicas apply a request that was proposed, too.
func (m *machine) applyAttach(g *group, a *attach) error {
	sess, err := m.attach(g, &a.Attach, &a.at)
	if sess == nil || err != nil {
		return err
	}
	if sess.window == nil {
		q := sess.queue
		sess.window = &window{
			ref: sess.ref, sent: q.sent, uncertain: sess.uncertain, visible: q.last.ordinal,
			weight: q.last.total,
		}
	}
	a.window = sess.window
	g.effects = append(g.effects, effect{kind: attached, window: a.window, owner: a.Owner})
	return nil
}

// execute applies the commands of a transaction. wait says that somebody waits until they are
// durable. resolved says that the commands are complete: see resolve.
func (m *machine) execute(g *group, cs []store.Command, wait, resolved bool) error {
	for i := 0; i < len(cs); i++ {
		c := &cs[i]
		var err error
		switch {
		case c.Void:
			continue
		case c.Op == store.Enqueue:
			var n int
			n, err = m.enqueue(g, cs[i:])
			i += n - 1
		case c.Op == store.Once:
			err = m.once(g.batch, cs[i:])
		case c.Op == store.Put && i > 0 && cs[i-1].Op == store.Retain:
			err = m.putBesideRetained(g.batch, c)
		case !resolved && resolves(c.Op):
			var changes bool
			if changes, err = m.resolve(c); err == nil && !changes {
				continue
			}
			fallthrough
		default:
			if err == nil {
				err = m.apply(g, c)
			}
		}
		if err != nil {
			return err
		}
		switch c.Op {
		case store.SetSent, store.Settle, store.ClearWill: // need no sync: see the package comment
		default:
			g.sync = g.sync || wait
		}
	}
	return nil
}

// completeAll is the completer. It finishes the groups in order.
func (s *Store) completeAll() {
	defer s.tasks.Done()
	var owners []any
	for g := range s.groups {
		s.watchdog.begin(completing)
		if g.err == nil && g.sync {
			g.err = g.batch.SyncWait()
			s.fs.awaited.Add(-1)
			s.watchdog.end(completing) // A disk that is full stalls the store anyway.
			g.err = errors.Join(g.err, s.spool.Wait())
			s.watchdog.begin(completing)
			s.fail(g.err)
		}
		if g.err == nil {
			g.err = s.failed() // a late sync or an earlier group may have failed
		}
		if g.err == nil && g.batch != nil {
			s.fail(g.batch.Close())
		}
		owners = s.makeVisible(g, owners[:0])
		if len(owners) > 0 {
			s.wake(owners)
			clear(owners)
		}
		for _, u := range g.applied {
			if g.err == nil {
				u.part.tx.Applied(u.commands)
			}
		}
		for i := range g.works {
			switch w := &g.works[i]; {
			case w.tx != nil && g.err == nil:
				w.tx.Done(w.err)
			case w.tx != nil:
				w.tx.Done(g.err)
			case w.done != nil:
				w.done <- g.err
			case w.attach == nil:
			case g.err != nil:
				w.attach.done(store.Attached{}, g.err)
			case w.attach.late != nil:
				w.attach.done(store.Attached{}, w.attach.late)
			case w.attach.window == nil:
				w.attach.done(w.attach.at, nil)
			default: // a reader calls done when the beginning of the queue is in memory
				s.reads.Put(read{window: w.attach.window, attach: w.attach})
			}
		}
		for _, fn := range g.then {
			fn()
		}
		s.watchdog.end(completing)
	}
}

// makeVisible makes the effects of a durable group visible. It appends the owners that must be
// woken.
func (s *Store) makeVisible(g *group, owners []any) []any {
	if g.err != nil {
		return owners
	}
	for i := range g.effects {
		e := &g.effects[i]
		if e.window == nil {
			continue
		}
		switch e.kind {
		case arrived:
			if owner, wake := e.window.arrive(&e.entry); wake {
				owners = append(owners, owner)
			}
		case attached:
			e.window.attach(e.owner)
			s.windows.put(e.window)
		case detached:
			e.window.detach()
			s.windows.remove(e.window.ref)
		}
	}
	return owners
}
