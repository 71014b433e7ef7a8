package cluster

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
)

// Only the node that has a mailbox sees that it is full. It notifies the others, again and again as
// long as that is so, and they forget it after a while. So nothing stays when a node is lost.
const (
	fullCheck   = 100 * time.Millisecond // between two checks while a mailbox is full anywhere
	fullRepeat  = 500 * time.Millisecond // between two equal notifications
	fullTimeout = 4 * fullRepeat         // until a notification is forgotten
)

// fullMailboxes makes this node refuse the messages of mailboxes that are full at another node, or
// that cannot be opened yet. Part embeds it.
type fullMailboxes struct {
	members  *memberList
	requests requester
	// setRefusing replaces the mailboxes whose messages the broker refuses. It is called with mu
	// held, so that the last call has the latest list.
	setRefusing func([]broker.MailboxOptions)
	// hasFilters reports whether this node has the session of a mailbox, with some filters.
	hasFilters func(id string, filters []string) bool

	wake chan struct{} // A value makes notifyLoop check the mailboxes.

	mu     sync.Mutex
	shared map[string]*sharedMailbox // by id
	// reportedAt is when another node has last reported a mailbox as full, by the mailbox's id.
	reportedAt map[string]time.Time
	// unopened has the mailboxes of RefuseUntil.
	unopened map[*broker.MailboxOptions]struct{}
}

// sharedMailbox has the arguments of ShareFull.
type sharedMailbox struct {
	broker.MailboxOptions
	full func() bool
}

func newFullMailboxes(
	members *memberList, requests requester, setRefusing func([]broker.MailboxOptions),
	hasFilters func(id string, filters []string) bool,
) *fullMailboxes {
	return &fullMailboxes{
		members: members, requests: requests, setRefusing: setRefusing, hasFilters: hasFilters,
		wake:   make(chan struct{}, 1),
		shared: make(map[string]*sharedMailbox), reportedAt: make(map[string]time.Time),
		unopened: make(map[*broker.MailboxOptions]struct{}),
	}
}

// ShareFull makes all nodes know when a mailbox is full, until stop is called. With o.Refuse they
// then refuse its messages. Each node calls it, wherever the mailbox is. full reports whether this
// node has the mailbox and it is full. It is called after Filled.
func (f *fullMailboxes) ShareFull(o broker.MailboxOptions, full func() bool) (stop func()) {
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
func (f *fullMailboxes) RefuseUntil(ctx context.Context, o broker.MailboxOptions) {
	filters := make([]string, len(o.Filters))
	for i, s := range o.Filters {
		filters[i] = s.Filter
	}
	if ctx.Err() != nil || f.hasFilters(o.ID, filters) {
		return
	}
	f.mu.Lock()
	f.unopened[&o] = struct{}{}
	f.mu.Unlock()
	f.updateRefusals(nil)
	context.AfterFunc(ctx, func() {
		f.mu.Lock()
		delete(f.unopened, &o)
		f.mu.Unlock()
		f.updateRefusals(nil)
	})
}

// AwaitsMailbox reports whether RefuseUntil is in force for any mailbox.
func (f *fullMailboxes) AwaitsMailbox() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.unopened) > 0
}

// Filled makes this node check soon whether a mailbox of ShareFull is full. It does not wait.
func (f *fullMailboxes) Filled() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// FullElsewhere reports whether the mailbox with an id is full at another node.
func (f *fullMailboxes) FullElsewhere(id string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.reportedAt[id].IsZero()
}

// updateRefusals records that another node has reported some mailboxes as full, and drops the
// reports that have expired. It then gives the broker all mailboxes whose messages it must refuse.
// It reports whether any mailbox is full elsewhere.
func (f *fullMailboxes) updateRefusals(ids []string) bool {
	now := time.Now()
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, id := range ids {
		f.reportedAt[id] = now
	}
	// A full mailbox without Refuse drops new messages, so their publishers are not refused.
	var refusing []broker.MailboxOptions
	for id, last := range f.reportedAt {
		if m := f.shared[id]; now.Sub(last) > fullTimeout {
			delete(f.reportedAt, id)
		} else if m != nil && m.Refuse {
			refusing = append(refusing, m.MailboxOptions)
		}
	}
	for o := range f.unopened {
		refusing = append(refusing, *o)
	}
	f.setRefusing(refusing)
	return len(f.reportedAt) > 0
}

// receiveFull handles the notification of another node that the mailboxes with some ids are full.
func (f *fullMailboxes) receiveFull(ids []string) {
	f.updateRefusals(ids)
	f.Filled() // This wakes notifyLoop, which lets the reports expire.
}

// fullHere returns the ids of the full mailboxes of this node, sorted so that notifyLoop can
// compare them. The callbacks belong to other packages, and so run without the lock.
func (f *fullMailboxes) fullHere() (ids []string) {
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

// notifyLoop notifies the other nodes of the mailboxes that are full here, and lets their reports
// expire, until ctx ends. It sleeps while nothing is full.
func (f *fullMailboxes) notifyLoop(ctx context.Context) {
	var notified []string
	for last := (time.Time{}); ctx.Err() == nil; {
		ids := f.fullHere()
		due := !slices.Equal(ids, notified) || time.Since(last) >= fullRepeat
		if len(ids) > 0 && due {
			notified, last = ids, time.Now()
			f.notifyOthers(ctx, ids)
		}
		// While anything is full, the loop polls, so that many calls of Filled cost nothing.
		wake, again := f.wake, (<-chan time.Time)(nil)
		if f.updateRefusals(nil) || len(ids) > 0 {
			wake, again = nil, time.After(fullCheck)
		}
		select {
		case <-wake:
		case <-again:
		case <-ctx.Done():
		}
	}
}

// notifyOthers sends the ids of the full mailboxes to all other nodes.
func (f *fullMailboxes) notifyOthers(ctx context.Context, ids []string) {
	ctx, cancel := context.WithTimeout(ctx, fullRepeat) // A node may be down.
	defer cancel()
	var sent sync.WaitGroup
	for _, m := range f.members.others() {
		sent.Go(func() { f.requests.notify(ctx, m.ID, request{Full: ids}) })
	}
	sent.Wait()
}
