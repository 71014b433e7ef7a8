package replica

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
)

// A node owns the shards of a group only while it holds the group's lease. The Raft loop grants the
// lease to a leader, and renews it at each tick at which it has heard from a quorum. A loop that
// waits for the disk renews nothing, so a separate goroutine ends the leases that have expired or
// that a higher epoch has superseded.
//
// Safety does not depend on this clock, because the stores ignore entries of an earlier epoch. The
// lease makes a former owner let go of its clients. Its clock counts ticks and not wall time, so a
// pause of the whole host does not end the leases of all nodes at once.

// errLogsOverdue says why a node is stalled although its disk is not full.
var errLogsOverdue = errors.New("the disk does not respond: a write to the Raft logs is overdue")

// DiskPatience returns the timeout after which the store takes its disk for hanging. The store
// writes much at once, so it gets the time of several leases.
func (r *Replica) DiskPatience() time.Duration {
	const leases = 4
	return leases * time.Duration(r.o.LeaseTicks) * r.o.Tick
}

// lease is this node's right to serve the shards of one group.
type lease struct {
	epoch      uint64 // It is zero if the node does not hold the lease.
	renewed    int
	superseded bool
}

// shardOwner is the part of disk.Store that learns which shards this node owns.
type shardOwner interface {
	Gain(shard byte, epoch uint64, at time.Time)
	Lose(shard byte)
}

// leases has the leases of all groups. Its times are ticks of its own clock.
type leases struct {
	store    shardOwner
	duration int
	// A new leader waits up to maxDateWait ticks of the Raft loop for knowsDate to report true.
	knowsDate   func() bool
	maxDateWait int
	// No lease is granted while awaitsUpgrade reports true. Only the Raft loop calls it.
	awaitsUpgrade func() bool

	logsOverdue atomic.Bool // The clock sets it, and the Raft loop clears it after stepping down.

	mu       sync.Mutex // It guards the rest, and keeps the calls of Gain and Lose in order.
	now      int
	loopSeen int
	groups   [Groups]lease
}

// run advances the clock of the leases at each tick, until stop is closed. It has a goroutine of
// its own, so that leases also end while the Raft loop waits for the disk.
func (l *leases) run(tick time.Duration, stop <-chan struct{}) {
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-stop:
			return
		}
		l.advance()
	}
}

// advance counts a tick. It notes if the Raft loop has been stuck for the time of a lease, and ends
// the leases that have expired or are superseded.
func (l *leases) advance() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.now++
	if l.now-l.loopSeen > l.duration {
		// The node then counts as stalled, and drops incoming frames until the loop is back.
		l.logsOverdue.Store(true)
	}
	for group, held := range &l.groups {
		if held.superseded || l.now-held.renewed > l.duration {
			l.endLocked(byte(group))
		}
	}
}

// overdue returns an error while the disk does not complete a write to the logs.
func (l *leases) overdue() error {
	if l.logsOverdue.Load() {
		return errLogsOverdue
	}
	return nil
}

// noteLoop records that the Raft loop does not wait for the disk.
func (l *leases) noteLoop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.loopSeen = l.now
}

// grant makes this node the owner of a group's shards.
func (l *leases) grant(group byte, epoch uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.groups[group] = lease{epoch: epoch, renewed: l.now}
	for _, shard := range shardsOf(group) {
		l.store.Gain(shard, epoch, clock.Now())
	}
}

// renew extends the lease of a group. A lease that has ended stays ended.
func (l *leases) renew(group byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.groups[group].renewed = l.now
}

// holds reports whether this node holds the lease of a group.
func (l *leases) holds(group byte) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.groups[group].epoch != 0
}

// count returns how many leases this node holds.
func (l *leases) count() (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, held := range &l.groups {
		if held.epoch != 0 {
			n++
		}
	}
	return n
}

// end gives up the lease of a group, if this node holds it.
func (l *leases) end(group byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.endLocked(group)
}

func (l *leases) endLocked(group byte) {
	if l.groups[group].epoch == 0 {
		return
	}
	l.groups[group] = lease{}
	for _, shard := range shardsOf(group) {
		l.store.Lose(shard)
	}
}

// Supersede reports that another node owns a shard in an epoch. If this node holds an earlier
// lease, that ends at the next tick. Supersede does not wait.
func (r *Replica) Supersede(shard byte, epoch uint64) { r.leases.supersede(shard%Groups, epoch) }

func (l *leases) supersede(group byte, epoch uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	held := &l.groups[group]
	if held.epoch != 0 && held.epoch < epoch {
		held.superseded = true
	}
}

// firstEpoch plus its term is the epoch in which a leader owns shards. That is more than the epochs
// of a store that was not in a cluster, which count its starts.
const firstEpoch = 1 << 32

// earnedLease says that a leader has everything that earlier ones have committed.
type earnedLease struct {
	term uint64 // It is zero if no lease waits to be granted.
	tick int
}

// earn is called when a leader has applied an entry of its own term, and so has everything that
// earlier leaders have committed. It gets one lease in each term. tick is that of the Raft loop.
func (l *leases) earn(g *group, tick int) {
	term := g.node.BasicStatus().GetTerm()
	if g.leaseTerm == term || g.earned.term == term || g.loading {
		return
	}
	g.earned = earnedLease{term, tick}
	l.grantEarned(g, tick)
}

// grantEarned grants the lease that a leader has earned, unless it has lost the leadership since. A
// node that has just started first waits a little until it has checked its clock, because a new
// owner lets the sessions of its shards expire.
func (l *leases) grantEarned(g *group, tick int) {
	switch term := g.earned.term; {
	case term == 0: // No lease waits to be granted.
	case !g.leads() || g.node.BasicStatus().GetTerm() != term:
		g.earned.term = 0
	case l.awaitsUpgrade():
	case l.knowsDate() || tick-g.earned.tick > l.maxDateWait:
		g.leaseTerm, g.earned.term = term, 0
		l.grant(g.number, firstEpoch+term)
	}
}

// release gives up the lease of a group that this node no longer leads.
func (l *leases) release(g *group) {
	if g.leaseTerm != 0 {
		g.leaseTerm = 0
		l.end(g.number)
	}
}
