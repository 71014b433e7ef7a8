package world

import (
	"sync"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
)

// statusDelay is how long requests may hang or fail while the status is still healthy.
const statusDelay = 10 * time.Second

// probeStatus asks a node for its status whenever one of its clients has waited in vain for
// statusDelay. The function that it returns ends that.
func (w *world) probeStatus() (stop func()) {
	done := make(chan struct{})
	var probing sync.WaitGroup
	probing.Go(func() {
		for {
			select {
			case <-time.After(time.Second):
			case <-done:
				return
			}
			for _, p := range append(w.overdue(), w.takeSlowStreaks()...) {
				if p != nil {
					probing.Go(func() { w.probe(p) })
				}
			}
		}
	})
	return func() {
		close(done)
		probing.Wait()
	}
}

// slowAnswer is how long a SUBACK may take with a green status. It can need three round trips,
// and the status names a node whose round trip is above a quarter of a second.
const slowAnswer = 750 * time.Millisecond

// noteAnswer keeps the time since which all SUBACKs of a node have been slow. The node's status is
// probed once that has lasted for statusDelay.
func (w *world) noteAnswer(conn *history.Connection, r *history.Request) {
	w.mu.Lock()
	defer w.mu.Unlock()
	streak := w.slowStreaks[conn.Node]
	switch {
	case r.Answered-r.Sent < slowAnswer:
		delete(w.slowStreaks, conn.Node)
	case streak == nil || r.Sent > streak.At+statusDelay/2:
		w.slowStreaks[conn.Node] = &history.Probe{
			Since: r.Answered, At: r.Answered, Connection: conn, Waiting: history.SlowAnswers,
		}
	default:
		streak.At, streak.Connection = r.Answered, conn
	}
}

// takeSlowStreaks returns the streaks that are long enough, and begins new ones.
func (w *world) takeSlowStreaks() (all []*history.Probe) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for index := range w.nodes {
		if streak := w.slowStreaks[index]; streak != nil && streak.At-streak.Since >= statusDelay {
			all = append(all, streak)
			delete(w.slowStreaks, index)
		}
	}
	return all
}

// overdue returns for each node a request that has become overdue in the last second, or nil.
func (w *world) overdue() []*history.Probe {
	byNode, now := make([]*history.Probe, len(w.nodes)), w.now()
	for _, planned := range w.plan.Clients {
		c := w.client(planned.ID)
		c.with(func() {
			what, since := c.waiting()
			if c.failingSince < since {
				what, since = history.Acceptance, c.failingSince
			}
			if (now - since).Truncate(time.Second) == statusDelay {
				conn := c.Connections[len(c.Connections)-1]
				byNode[conn.Node] = &history.Probe{
					At: now, Since: since, Connection: conn,
					Waiting: what,
				}
			}
		})
	}
	return byNode
}

// promptAnswer is how long a node that runs needs for its status.
const promptAnswer = 50 * time.Millisecond

// probe notes nothing if the request has got its answer before the status has come.
func (w *world) probe(p *history.Probe) {
	problems, err := w.nodes[p.Connection.Node].api.problems()
	p.IsAnswered, p.Answered, p.Problems = err == nil, w.now(), problems
	if p.Answered > p.At+promptAnswer {
		time.Sleep(time.Second) // The node has stood still, and now answers all that has waited.
	}
	c, stillWaits := w.client(p.Connection.Client.ID), false
	c.with(func() {
		_, since := c.waiting()
		stillWaits = min(since, c.failingSince) == p.Since
	})
	if stillWaits || p.Waiting == history.SlowAnswers {
		w.record(func(h *history.History) { h.Probes = append(h.Probes, *p) })
	}
}
