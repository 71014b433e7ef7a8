package stream

import (
	"context"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/stream/coverage"
	"github.com/uniomq/unio/internal/stream/logset"
	"github.com/uniomq/unio/store"
)

// A partition is complete only for the times that one run has covered: it has had the log, and a
// link to every node. The record says which run that is, and up to when it is known. The next one
// stores the rest as a gap, whatever has happened in between. See ADR 176.

const (
	// vouchPeriod is how often a partition that gets messages stores that it is still covered.
	vouchPeriod = time.Minute
	// reachPeriod is how often the owner of a partition checks its links to the other nodes.
	reachPeriod = time.Second
	// transitTime is how many milliseconds a message may take from its date to the log.
	transitTime = clusterSkew
)

// A watch knows whether this run covers a log. It outlives the opening of the log.
type watch struct {
	witness *witness
	cluster logset.Cluster // It is nil on a single broker.
	misses  *misses

	mu       sync.Mutex
	openedAs logVersion // This is the version with which this run has last opened the log.
	lastLook time.Time
	// unsettledUntil is when all nodes know again where to send the messages of the log.
	unsettledUntil time.Time
}

// takeOver makes this run the one that covers a partition which it has just opened, and stores the
// time since the last one as a gap.
func (w *watch) takeOver(ctx context.Context, p *partition, version logVersion) error {
	last, now := p.record.current.Load().Covered, p.log.Dates().Now
	if w.continues(last.By, version) {
		return nil
	}
	if last.Until == 0 { // The record of a release up to 0.6.0 has no such date.
		newest, found, err := p.first(store.Span{To: p.log.Size().Newest, Reverse: true})
		if err != nil {
			return err
		}
		last.Until = now
		if found {
			last.Until = newest.Message.Accepted
		}
	}
	gap := coverage.Gap{From: last.Until - transitTime, To: now + 1}
	covered, isSeamless := coverage.Covered{By: w.witness.run, Until: now}, false
	if w.cluster == nil {
		// The store has synced all that was acknowledged, unless it is not the same store any more.
		gap.OnlyQoS0 = last.By != "" && last.By == w.witness.previous
		isSeamless = gap.OnlyQoS0 && w.witness.hasPreviousStopped
	} else {
		// A restore and a recovery make a new cluster. Only the same one has replicated it all.
		covered.Cluster = w.cluster.Identity()
		gap.OnlyQoS0 = last.Cluster == covered.Cluster
	}
	return p.record.change(ctx, func(r *coverage.Record) bool {
		if !isSeamless {
			r.AddGap(gap)
		}
		r.Covered = covered
		return true
	})
}

// continues notes that the log was opened, and reports whether this run has had it all along. A
// node that opens the same version again has lost the log in between.
func (w *watch) continues(lastRun string, version logVersion) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	isSame := lastRun == w.witness.run && (w.cluster == nil || version != w.openedAs)
	if w.cluster != nil && (!isSame || w.openedAs == logVersion{}) {
		w.lastLook = time.Now()
		if !isSame {
			w.unsettledUntil = w.lastLook.Add(w.cluster.Grace())
		}
	}
	w.openedAs = version
	return isSame
}

// look notes a gap unless all nodes were in reach since the last call. Only messages at QoS 0 are
// lost then, because the others wait for their destination.
func (w *watch) look() {
	if w.cluster == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	now, grace, outOfReach := time.Now(), w.cluster.Grace(), w.cluster.LastOutOfReach()
	unwatched := now.Sub(w.lastLook)
	// A node that has stood still may not have noticed yet that its links have ended.
	if !outOfReach.Before(w.lastLook) || unwatched > reachPeriod+grace {
		w.unsettledUntil = now.Add(grace)
	}
	if w.unsettledUntil.After(w.lastLook) {
		w.misses.addAtQoS0(unwatched + max(grace, transitTime*time.Millisecond))
	}
	w.lastLook = now
}

// follow watches an open partition until ctx ends. It writes only after the log has grown, and not
// while canWrite is false. The write also makes the earlier messages at QoS 0 durable.
func (w *watch) follow(ctx context.Context, p *partition, canWrite func() bool) {
	period := vouchPeriod
	if w.cluster != nil {
		period = reachPeriod
	}
	vouched, vouchedAt := p.log.Size().Newest, time.Now()
	for clock.Sleep(ctx, period) {
		now, newest := p.log.Dates().Now, p.log.Size().Newest
		w.look()
		if newest == vouched || time.Since(vouchedAt) < vouchPeriod || !canWrite() {
			continue
		}
		vouched, vouchedAt = newest, time.Now()
		// After an error the store keeps an earlier date, and so claims less.
		_ = p.record.change(ctx, func(r *coverage.Record) bool {
			r.Covered.Until = now
			return true
		})
	}
}
