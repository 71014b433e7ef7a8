package replica

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/lib/sizes"
)

// The errors of Replica.Change.
var (
	// ErrTooFew says that nothing has changed, and that nothing will.
	ErrTooFew = errors.New("the cluster has no quorum to make this change")
	// ErrUncertain says that the change may be done, or may still come.
	ErrUncertain = errors.New("the nodes did not agree in time, so the change may or may not " +
		"have been applied")
	// ErrOutdated says that somebody has changed the document before.
	ErrOutdated = errors.New("someone else changed it at the same time")
	ErrTooLarge = errors.New("it is larger than 32 MiB, the limit for what the nodes of a " +
		"cluster share")
)

// maxChangesPerEntry is how many changes one entry has.
const maxChangesPerEntry = 64

// maxPart is how many bytes of Data one entry has. A longer Data comes in several, so that it
// delays no election.
func maxPart() int { return sizes.Choose("part of a document", 256<<10, 128) }

// The times of a proposal.
const (
	proposeAgain = 300 * time.Millisecond // it may be lost
	leaderRetry  = 20 * time.Millisecond
)

// changeRequest is a Change that somebody waits for.
type changeRequest struct {
	Change
	state atomic.Int32
	done  chan error
}

// The states of a wish.
const (
	requestQueued    = iota
	requestProposed  // others may have it already
	requestAbandoned // up
)

// Change changes a document on all nodes. It returns when most of them have the change, and when
// Options.Document was called with it here. Until then nobody sees it. Changes that others ask for
// meanwhile travel together.
func (r *Replica) Change(ctx context.Context, c Change) error {
	if c.Kind != Condense && len(c.Data) > MaxDocument {
		return ErrTooLarge
	}
	w := &changeRequest{Change: c, done: make(chan error, 1)}
	if !r.wishes.Put(w) {
		return ErrTooFew
	}
	select {
	case err := <-w.done:
		return err
	case <-ctx.Done():
	case <-r.stop.Done():
	}
	if w.state.Swap(requestAbandoned) == requestQueued {
		return ErrTooFew
	}
	select {
	case err := <-w.done:
		return err
	default:
		return ErrUncertain
	}
}

// proposeAll proposes what Change is asked for, one entry after the other. So a number is enough to
// recognize the copies of an entry.
func (r *Replica) proposeAll() {
	for all := r.wishes.Take(nil); len(all) > 0; all = r.wishes.Take(all) {
		for rest := all; len(rest) > 0; {
			n, size := 1, len(rest[0].Data)
			for ; n < len(rest) && n < maxChangesPerEntry; n++ {
				size += len(rest[n].Data)
				if size > maxPart() {
					break
				}
			}
			r.proposeTogether(rest[:n])
			rest = rest[n:]
		}
	}
}

// proposeTogether proposes changes until they are applied, or until nobody waits for them.
func (r *Replica) proposeTogether(all []*changeRequest) {
	wanted := func() bool {
		return r.stop.Err() == nil &&
			slices.ContainsFunc(all, func(w *changeRequest) bool { return w.state.Load() != requestAbandoned })
	}
	for !r.led.Load() {
		if !wanted() {
			return
		}
		select {
		case <-time.After(leaderRetry):
		case <-r.stop.Done():
		}
	}
	var parts []changePart
	all = slices.DeleteFunc(slices.Clone(all), func(w *changeRequest) bool {
		return !w.state.CompareAndSwap(requestQueued, requestProposed)
	})
	for _, w := range all {
		parts = append(parts, changePart{Change: w.Change})
	}
	if len(parts) == 0 {
		return
	}
	for first := &parts[0]; len(first.Data) > maxPart(); {
		p := *first
		p.Data, p.more = first.Data[:maxPart()], true
		if _, ok := r.propose([]changePart{p}, wanted); !ok {
			return
		}
		first.Data = first.Data[maxPart():]
		first.offset += uint64(maxPart())
	}
	refused, ok := r.propose(parts, wanted)
	for i, w := range all {
		switch {
		case !ok:
		case refused&(1<<i) == 0:
			w.done <- nil
		case w.Kind == Append:
			w.done <- ErrTooLarge
		default:
			w.done <- ErrOutdated
		}
	}
}

// outcome is what has become of this node's last entry.
type outcome struct{ number, refused uint64 }

// settle tells proposeAll what has become of its entry.
func (r *Replica) settle() {
	last := r.documents.last[r.o.ID]
	r.outcome.Store(&outcome{last.number, last.refused})
	select {
	case r.settled <- struct{}{}:
	default:
	}
}

// propose proposes an entry until it is applied, or not wanted any more.
func (r *Replica) propose(parts []changePart, wanted func() bool) (refused uint64, ok bool) {
	// the time makes it higher than the numbers of this node before its last start
	number := max(r.outcome.Load().number+1, r.number+1, uint64(time.Now().UnixNano()))
	r.number = number
	entry := entryOf(r.o.ID, number, parts)
	t := time.NewTimer(0)
	defer t.Stop()
	for wanted() {
		select {
		case <-t.C:
			r.inbox.addProposal(proposal{metaGroup, entry})
			t.Reset(proposeAgain)
		case <-r.settled:
			if o := r.outcome.Load(); o.number >= number {
				return o.refused, o.number == number
			}
		case <-r.stop.Done():
		}
	}
	return 0, false
}
