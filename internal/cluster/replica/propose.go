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

// A document is a text that all nodes share, such as a file of users. Its changes are entries of
// the meta group, the Raft group that all nodes follow. Each entry has a number from the node that
// proposes it, and is ignored unless that is above the node's last applied one.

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

// maxChangesPerEntry is limited by the bits of outcome.refused.
const maxChangesPerEntry = 64

// maxPart returns how many bytes of Data one entry may have. A longer Data is split over several
// entries, so that it delays no election. It is 256 KiB, and less only in the simulator.
func maxPart() int { return sizes.Choose("part of a document", 256<<10, 128) }

// The times of a proposal.
const (
	proposeAgain = 300 * time.Millisecond // An entry is repeated after this time.
	leaderRetry  = 20 * time.Millisecond
)

// changeRequest is a Change that somebody waits for.
type changeRequest struct {
	Change
	state atomic.Int32
	done  chan error
}

// These are the states of a changeRequest.
const (
	requestQueued    = iota
	requestProposed  // Other nodes may have it already.
	requestAbandoned // The caller has stopped waiting.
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
	// A Condense may be larger, because its text is the result of commands that were accepted.
	if c.Kind != Condense && len(c.Data) > MaxDocument {
		return ErrTooLarge
	}
	req := &changeRequest{Change: c, done: make(chan error, 1)}
	if !p.queue.Put(req) { // The Replica is closed.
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
	select { // The change was proposed, and its result may have come just now.
	case err := <-req.done:
		return err
	default:
		return ErrUncertain
	}
}

// run proposes the queued changes until the queue is closed. It puts as many into one entry as fit,
// and finishes each entry before the next. So a rising number is enough to recognize repeated
// entries.
func (p *changeProposer) run() {
	// Take waits for changes, and reuses the slice that it is given.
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

// proposeTogether waits for a leader, proposes the changes that are still awaited as one entry, and
// gives each caller its result. It gives up when nobody waits any more. A change that is larger
// than maxPart comes alone, and all but its end goes ahead in entries of its own.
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
	// The changes that their callers have abandoned are left out. The others can no longer end with
	// ErrTooFew. The copy leaves the caller's slice as it is.
	all = slices.DeleteFunc(slices.Clone(all), func(req *changeRequest) bool {
		return !req.state.CompareAndSwap(requestQueued, requestProposed)
	})
	for _, req := range all {
		parts = append(parts, changePart{Change: req.Change})
	}
	if len(parts) == 0 {
		return
	}
	// The nodes collect the parts, and the offset shows them whether one is missing.
	for first := &parts[0]; len(first.Data) > maxPart(); {
		head := *first
		head.Data, head.more = first.Data[:maxPart()], true
		// If this part is refused, so is the last one, which reports that.
		if _, ok := p.propose([]changePart{head}, isAwaited); !ok {
			return
		}
		first.Data = first.Data[maxPart():]
		first.offset += uint64(maxPart())
	}
	refused, ok := p.propose(parts, isAwaited)
	for i, req := range all {
		switch {
		case !ok: // Nobody waits for a result that is not known.
		case refused&(1<<i) == 0:
			req.done <- nil
		// An Append needs no version. It is refused if the document is too large or missing, or if
		// an earlier part is missing. All of these are reported as too large.
		case req.Kind == Append:
			req.done <- ErrTooLarge
		default:
			req.done <- ErrOutdated
		}
	}
}

// outcome is the result of this node's last applied entry. refused has a bit for each of its
// changes that had no effect.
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

// propose submits an entry again and again, until it is applied or no longer awaited. refused has a
// bit for each part that had no effect. ok is false if the result is not known.
func (p *changeProposer) propose(
	parts []changePart, isAwaited func() bool,
) (refused uint64, ok bool) {
	// The time makes it higher than the numbers of this node before its last start.
	number := max(p.outcome.Load().number+1, p.lastNumber+1, uint64(time.Now().UnixNano()))
	p.lastNumber = number
	entry := entryOf(p.self, number, parts)
	t := time.NewTimer(0) // The first attempt is made at once.
	defer t.Stop()
	for isAwaited() {
		select {
		case <-t.C:
			p.submit(entry)
			t.Reset(proposeAgain)
		case <-p.outcomeChanged:
			if o := p.outcome.Load(); o.number >= number {
				// A higher number is from before this node's last start. This entry is then ignored
				// as a repetition, and has no result.
				return o.refused, o.number == number
			}
		case <-p.stop.Done():
		}
	}
	return 0, false
}
