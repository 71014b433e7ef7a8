package replica

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/lib/pipe"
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

func (req *changeRequest) isAwaited() bool { return req.state.Load() != requestAbandoned }

// Change changes a document on all nodes. It returns when most of them have the change, and when
// Options.Document was called with it here. Until then nobody sees it. Changes that others ask for
// meanwhile travel together.
func (r *Replica) Change(ctx context.Context, c Change) error { return r.proposer.change(ctx, c) }

// changeProposer turns the changes of documents that this node's callers request into entries of
// the meta group, and repeats each entry until it is applied. Only one entry is under way at a
// time.
type changeProposer struct {
	self      uint64
	stop      context.Context
	hasLeader func() bool        // It reports whether the meta group has a leader.
	submit    func(entry []byte) // It gives an entry to Raft, which may lose it.

	queue          pipe.Pipe[*changeRequest]
	lastNumber     uint64 // This is the number of the last entry. Only run uses it.
	outcome        atomic.Pointer[outcome]
	outcomeChanged chan struct{}
}

func newChangeProposer(
	stop context.Context, self uint64, hasLeader func() bool, submit func(entry []byte),
) *changeProposer {
	p := &changeProposer{
		self: self, stop: stop, hasLeader: hasLeader, submit: submit,
		outcomeChanged: make(chan struct{}, 1),
	}
	p.queue.Init()
	return p
}

// change queues a change, and waits for its result. If ctx ends first, the error tells whether the
// change was never proposed (ErrTooFew), or may still take effect (ErrUncertain).
func (p *changeProposer) change(ctx context.Context, c Change) error {
	if c.Kind != Condense && len(c.Data) > MaxDocument {
		return ErrTooLarge
	}
	req := &changeRequest{Change: c, done: make(chan error, 1)}
	if !p.queue.Put(req) {
		return ErrTooFew
	}
	select {
	case err := <-req.done:
		return err
	case <-ctx.Done():
	case <-p.stop.Done():
	}
	if req.state.Swap(requestAbandoned) == requestQueued {
		return ErrTooFew
	}
	select {
	case err := <-req.done:
		return err
	default:
		return ErrUncertain
	}
}

// run proposes what Change is asked for, one entry after the other. So a number is enough to
// recognize the copies of an entry.
func (p *changeProposer) run() {
	for all := p.queue.Take(nil); len(all) > 0; all = p.queue.Take(all) {
		for rest := all; len(rest) > 0; {
			n, size := 1, len(rest[0].Data)
			for ; n < len(rest) && n < maxChangesPerEntry; n++ {
				size += len(rest[n].Data)
				if size > maxPart() {
					break
				}
			}
			p.proposeTogether(rest[:n])
			rest = rest[n:]
		}
	}
}

// proposeTogether proposes changes until they are applied, or until nobody waits for them.
func (p *changeProposer) proposeTogether(all []*changeRequest) {
	isAwaited := func() bool {
		return p.stop.Err() == nil && slices.ContainsFunc(all, (*changeRequest).isAwaited)
	}
	for !p.hasLeader() {
		if !isAwaited() {
			return
		}
		select {
		case <-time.After(leaderRetry):
		case <-p.stop.Done():
		}
	}
	var parts []changePart
	all = slices.DeleteFunc(slices.Clone(all), func(req *changeRequest) bool {
		return !req.state.CompareAndSwap(requestQueued, requestProposed)
	})
	for _, req := range all {
		parts = append(parts, changePart{Change: req.Change})
	}
	if len(parts) == 0 {
		return
	}
	for first := &parts[0]; len(first.Data) > maxPart(); {
		head := *first
		head.Data, head.more = first.Data[:maxPart()], true
		if _, ok := p.propose([]changePart{head}, isAwaited); !ok {
			return
		}
		first.Data = first.Data[maxPart():]
		first.offset += uint64(maxPart())
	}
	refused, ok := p.propose(parts, isAwaited)
	for i, req := range all {
		switch {
		case !ok:
		case refused&(1<<i) == 0:
			req.done <- nil
		case req.Kind == Append:
			req.done <- ErrTooLarge
		default:
			req.done <- ErrOutdated
		}
	}
}

// outcome is what has become of this node's last entry.
type outcome struct{ number, refused uint64 }

// noteOutcome wakes propose with the result of this node's last applied entry. It must have been
// called once before run begins.
func (p *changeProposer) noteOutcome(o outcome) {
	p.outcome.Store(&o)
	select {
	case p.outcomeChanged <- struct{}{}:
	default:
	}
}

// propose proposes an entry until it is applied, or not wanted any more.
func (p *changeProposer) propose(
	parts []changePart, isAwaited func() bool,
) (refused uint64, ok bool) {
	// the time makes it higher than the numbers of this node before its last start
	number := max(p.outcome.Load().number+1, p.lastNumber+1, uint64(time.Now().UnixNano()))
	p.lastNumber = number
	entry := entryOf(p.self, number, parts)
	t := time.NewTimer(0)
	defer t.Stop()
	for isAwaited() {
		select {
		case <-t.C:
			p.submit(entry)
			t.Reset(proposeAgain)
		case <-p.outcomeChanged:
			if o := p.outcome.Load(); o.number >= number {
				return o.refused, o.number == number
			}
		case <-p.stop.Done():
		}
	}
	return 0, false
}
