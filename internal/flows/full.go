package flows

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
)

// A node tells the others which of its mailboxes are full, as long as they are. The others then
// refuse messages for such an action too, and make no more dead letters for such a flow.
const (
	fullLevel   = 2 // of a cluster whose nodes all know this
	fullCheck   = 100 * time.Millisecond
	fullRepeat  = 500 * time.Millisecond
	fullTimeout = 4 * fullRepeat
)

// fullElsewhere are the mailboxes that other nodes have called full.
type fullElsewhere struct {
	stop    context.CancelFunc
	running sync.WaitGroup

	mu    sync.Mutex
	since map[string]time.Time // the last time, by the ids of the mailboxes
}

func (e *fullElsewhere) has(id string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return !e.since[id].IsZero()
}

// TakeFull notes the ids of the full mailboxes of another node.
func (s *Flows) TakeFull(ids []string) {
	e := &s.elsewhere
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(ids) == 0 && len(e.since) == 0 {
		return
	}
	if e.since == nil {
		e.since = make(map[string]time.Time)
	}
	for _, id := range ids {
		e.since[id] = time.Now()
	}
	maps.DeleteFunc(e.since,
		func(_ string, t time.Time) bool { return time.Since(t) > fullTimeout })
	var refusing []broker.MailboxOptions
	for id := range e.since {
		if r := s.current.Load().runners[id]; r != nil && r.a.Refuse {
			o := r.mailbox()
			o.Match = r.match // births are kept where the action runs
			refusing = append(refusing, o)
		}
	}
	s.o.Broker.SetFullElsewhere(refusing)
}

// fullHere returns the ids of the full mailboxes of this node.
func (s *Flows) fullHere() (ids []string) {
	for _, f := range s.current.Load().flows {
		if f.problem == nil && f.dead.fullHere() {
			ids = append(ids, f.dead.id)
		}
		for _, r := range f.runners {
			if c := r.status.consumer.Load(); c != nil && r.a.Refuse && c.Full() {
				ids = append(ids, r.id)
			}
		}
	}
	slices.Sort(ids)
	return ids
}

// shareFull tells and forgets what is full, until elsewhere.stop is called.
func (s *Flows) shareFull() {
	ctx, stop := context.WithCancel(context.Background())
	s.elsewhere.stop = stop
	s.elsewhere.running.Go(func() {
		tick := time.NewTicker(fullCheck)
		defer tick.Stop()
		var told []string
		for last := (time.Time{}); ctx.Err() == nil; {
			s.TakeFull(nil)
			ids := s.fullHere()
			due := !slices.Equal(ids, told) || time.Since(last) >= fullRepeat
			if len(ids) > 0 && due && s.o.Cluster.Level() >= fullLevel {
				told, last = ids, time.Now()
				brief, cancel := context.WithTimeout(ctx, fullRepeat) // a node may be away
				s.o.Cluster.TellFull(brief, ids)
				cancel()
			}
			select {
			case <-tick.C:
			case <-ctx.Done():
			}
		}
	})
}

func (e *fullElsewhere) end() {
	if e.stop != nil {
		e.stop()
		e.running.Wait()
	}
}
