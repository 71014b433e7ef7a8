package broker

import (
	"context"
	"slices"
	"time"

	"github.com/uniomq/unio/broker/internal/lookup"
	"github.com/uniomq/unio/broker/internal/retained"
	"github.com/uniomq/unio/internal/lib/clock"
)

// A backlog gets the retained messages of partitioned shards page by page.

// fetchedPage has the next messages of a retainedCursor, whose Cursor stands at their beginning.
type fetchedPage struct {
	found []*retained.Entry
	used  int // of found
	more  bool
	next  string // as in lookup.Page
}

const (
	lookupRetry = 250 * time.Millisecond
	// restLookup is how long keepRest may wait for other brokers.
	restLookup = time.Second
)

// nextRetained continues the search of a cursor. ok is false if it needs a page.
func (bt *batch) nextRetained(
	cur *retainedCursor, steps *int,
) (found []*retained.Entry, more, ok bool) {
	if p := cur.page; p != nil && (p.used < len(p.found) || !p.more) {
		found = bt.found[:copy(bt.found[:cap(bt.found)], p.found[p.used:])]
		p.used += len(found)
		*steps -= len(found)
		return found, p.more || p.used < len(p.found), true
	}
	if cur.dropPage(); bt.b.mode.sharesStore() {
		remote := &bt.b.cluster.remote
		remote.RLock()
		defer remote.RUnlock()
		if needed := remote.of(cur.filter); !needed.Empty() {
			_, more = cur.Position()
			return nil, more, !more
		}
	}
	found, more = retained.Tree(bt.b.retained).Next(&cur.Cursor, bt.found[:0], steps)
	return found, more, true
}

// dropPage makes the cursor search again for what is left of its page.
func (cur *retainedCursor) dropPage() {
	switch p := cur.page; {
	case p == nil:
	case p.used < len(p.found):
		cur.Cursor.Back(p.found[p.used].Message.Topic)
		cur.page = nil
	case p.more:
		cur.Cursor.Back(p.next)
		cur.page = nil
	default:
		cur.page = new(fetchedPage) // the end
	}
}

// Back is topic.Cursor.Back.
func (cur *retainedCursor) Back(name string) {
	if p := cur.page; p != nil {
		for p.used > 0 {
			p.used--
			if p.found[p.used].Message.Topic == name {
				return
			}
		}
	}
	cur.page = nil
	cur.Cursor.Back(name)
}

func (b *Broker) fetchPage(ctx context.Context, filter, from string) (*fetchedPage, error) {
	got, err := b.findRetained(ctx, lookup.Request{Op: lookup.Match, Name: filter, From: from})
	p := &fetchedPage{more: got.More, next: got.Next}
	for _, e := range got.Entries {
		if e.Message != nil {
			p.found = append(p.found, &retained.Entry{Message: e.Message})
		}
	}
	return p, err
}

// askForPage fetches the next page of a cursor, unless one is on its way. The caller holds the lock
// of c.
func (c *conn) askForPage(bl *backlog, cur *retainedCursor) {
	if bl.fetching {
		return
	}
	bl.fetching = true
	filter, number, forgotten := cur.filter, cur.number, bl.forgotten
	from, _ := cur.Position()
	c.b.wg.Go(func() {
		p, err := c.b.fetchPage(c.b.ctx, filter, from)
		if err != nil {
			c.pumpAfter(func() { // other subscriptions need not wait for this owner
				if i := slices.Index(bl.cursors, cur); i >= 0 && c.backlog() == bl {
					bl.cursors = append(slices.Delete(bl.cursors, i, i+1), cur)
				}
			})
			clock.Sleep(c.b.ctx, lookupRetry)
		}
		c.pumpAfter(func() {
			if bl.fetching = false; err != nil || c.backlog() != bl {
				return
			}
			now, more := cur.Position()
			if more && now == from && cur.number == number && bl.forgotten == forgotten {
				cur.page = p
			}
		})
	})
}

func (c *conn) pumpAfter(change func()) {
	bt := c.b.newBatch()
	defer bt.finish(nil)
	c.Lock()
	defer c.Unlock()
	change()
	c.pump(bt)
}

// forgetNewer empties backlog.newer, and with it the pages that may be older.
func (bl *backlog) forgetNewer() {
	bl.newer = nil
	bl.forgotten++
	for _, cur := range bl.cursors {
		cur.dropPage()
	}
}

// fetchRest gets a page for keepRest. If it cannot, the rest counts as one dropped message.
func (c *conn) fetchRest(cur *retainedCursor, until time.Time) bool {
	ctx, cancel := context.WithDeadline(context.Background(), until)
	defer cancel()
	from, _ := cur.Position()
	var err error
	if cur.page, err = c.b.fetchPage(ctx, cur.filter, from); err != nil {
		c.b.drop(c.sub, DropStoreFull, cur.filter, "")
	}
	return err == nil
}
