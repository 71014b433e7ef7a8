package cluster

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clusterlevel"
)

// Only the node that has a mailbox sees that it is full. It tells the others, again and again as
// long as that is so, and they forget it after a while. So nothing stays when a node is lost.
const (
	fullCheck   = 100 * time.Millisecond
	fullRepeat  = 500 * time.Millisecond
	fullTimeout = 4 * fullRepeat
)

// fullness is what a node knows about the mailboxes of ShareFull.
type fullness struct {
	wake chan struct{}

	mu     sync.Mutex
	shared map[string]*sharedMailbox // by id
	heard  map[string]time.Time      // when another node has last called a mailbox full
	// unopened has the mailboxes of RefuseUntil.
	unopened map[*broker.MailboxOptions]struct{}
}

type sharedMailbox struct {
	broker.MailboxOptions
	full func() bool
}

func newFullness() *fullness {
	return &fullness{
		wake:   make(chan struct{}, 1),
		shared: make(map[string]*sharedMailbox), heard: make(map[string]time.Time),
		unopened: make(map[*broker.MailboxOptions]struct{}),
	}
}

// ShareFull makes all nodes know when a mailbox is full, until stop is called. With o.Refuse they
// then refuse its messages. Each node calls it, wherever the mailbox is. full reports whether this
// node has the mailbox and it is full. It is asked after Filled.
func (p *Part) ShareFull(o broker.MailboxOptions, full func() bool) (stop func()) {
	f := p.full
	f.mu.Lock()
	defer f.mu.Unlock()
	f.shared[o.ID] = &sharedMailbox{o, full}
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.shared, o.ID)
	}
}

// RefuseUntil makes this node refuse the messages of a mailbox until ctx ends, unless its session
// gets them already. It is for a mailbox that is defined, but cannot be opened yet, and also works
// without a cluster.
func (p *Part) RefuseUntil(ctx context.Context, o broker.MailboxOptions) {
	filters := make([]string, len(o.Filters))
	for i, s := range o.Filters {
		filters[i] = s.Filter
	}
	if ctx.Err() != nil || p.hasFilters(o.ID, filters) {
		return
	}
	f := p.full
	f.mu.Lock()
	f.unopened[&o] = struct{}{}
	f.mu.Unlock()
	p.hearFull(nil)
	context.AfterFunc(ctx, func() {
		f.mu.Lock()
		delete(f.unopened, &o)
		f.mu.Unlock()
		p.hearFull(nil)
	})
}

// AwaitsMailbox reports whether RefuseUntil is in force for any mailbox.
func (p *Part) AwaitsMailbox() bool {
	p.full.mu.Lock()
	defer p.full.mu.Unlock()
	return len(p.full.unopened) > 0
}

// Filled says that a mailbox of ShareFull may be full now. It does not wait.
func (p *Part) Filled() {
	select {
	case p.full.wake <- struct{}{}:
	default:
	}
}

// FullElsewhere reports whether the mailbox with an id is full at another node.
func (p *Part) FullElsewhere(id string) bool {
	p.full.mu.Lock()
	defer p.full.mu.Unlock()
	return !p.full.heard[id].IsZero()
}

// hearFull notes the full mailboxes of another node, and forgets what is old. It reports whether
// any is full elsewhere.
func (p *Part) hearFull(ids []string) bool {
	f, now := p.full, time.Now()
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, id := range ids {
		f.heard[id] = now
	}
	var refusing []broker.MailboxOptions
	for id, last := range f.heard {
		if m := f.shared[id]; now.Sub(last) > fullTimeout {
			delete(f.heard, id)
		} else if m != nil && m.Refuse {
			refusing = append(refusing, m.MailboxOptions)
		}
	}
	for o := range f.unopened {
		refusing = append(refusing, *o)
	}
	p.broker.SetFullElsewhere(refusing)
	return len(f.heard) > 0
}

func (p *Part) serveFull(ids []string) {
	p.hearFull(ids)
	p.Filled() // tellFull forgets them
}

// here returns the ids of the full mailboxes of this node.
func (f *fullness) here() (ids []string) {
	f.mu.Lock()
	all := slices.Collect(maps.Values(f.shared))
	f.mu.Unlock()
	for _, m := range all {
		if m.full() {
			ids = append(ids, m.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

// tellFull tells and forgets what is full, until the part stops. It sleeps while nothing is.
func (p *Part) tellFull() {
	var told []string
	for last := (time.Time{}); p.stop.Err() == nil; {
		ids := p.full.here()
		due := !slices.Equal(ids, told) || time.Since(last) >= fullRepeat
		if len(ids) > 0 && due && p.members.supports(clusterlevel.FullMailboxes) {
			told, last = ids, time.Now()
			p.sendFull(ids)
		}
		wake, again := p.full.wake, (<-chan time.Time)(nil)
		if p.hearFull(nil) || len(ids) > 0 {
			wake, again = nil, time.After(fullCheck)
		}
		select {
		case <-wake:
		case <-again:
		case <-p.stop.Done():
		}
	}
}

// sendFull gives the ids of the full mailboxes to all other nodes.
func (p *Part) sendFull(ids []string) {
	ctx, cancel := context.WithTimeout(p.stop, fullRepeat) // a node may be away
	defer cancel()
	var sent sync.WaitGroup
	for _, m := range p.members.others() {
		sent.Go(func() {
			if conn, err := p.mesh.Open(ctx, m.ID, request{Full: ids}); err == nil {
				_ = conn.Close() // there is no answer
			}
		})
	}
	sent.Wait()
}
