package tenant

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/store"
)

// The node that owns a tenant's shard deletes the tenant, in passes. Ending a session may publish a
// will, which may be retained. So the record is deleted only after a second or later pass has found
// nothing.

const (
	// deletionPassInterval is the pause between two passes of a deletion.
	deletionPassInterval = 500 * time.Millisecond
	// sweepInterval is the time between two searches for expired rooms and unfinished deletions.
	sweepInterval = time.Hour
	// deleteBatchSize is the number of retained messages that one transaction deletes.
	deleteBatchSize = 256
)

// deletion is the progress of deleting one tenant. The deletion is attempted in passes, until
// nothing of the tenant is left.
type deletion struct {
	// passes is the number of passes that this node has begun.
	passes int
	// lastErr is the error of the last pass, or nil. Tenants.mu guards it.
	lastErr error
}

// beginDeletionIfDue begins to delete a tenant if its record has stateDeleting, and this node owns
// the record's shard.
func (ts *Tenants) beginDeletionIfDue(ctx context.Context, name string) error {
	if owned := ts.opts.Values.Owned(); !owned.Has(store.ShardOf(name)) {
		return nil
	}
	r, err := ts.readRecord(ctx, name)
	if err == nil && r.State == stateDeleting {
		ts.beginDeletion(name)
	}
	return err
}

// beginDeletion hands a tenant to runDeletions.
func (ts *Tenants) beginDeletion(name string) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if ts.deletions[name] == nil {
		ts.deletions[name] = new(deletion)
	}
	signal(ts.deletionWake)
}

// runDeletions runs the deletions until ctx ends. It calls sweep at the start, when the owners of
// shards have changed, and every sweepInterval.
func (ts *Tenants) runDeletions(ctx context.Context) {
	var sweptHour time.Time
	var sweptVersion uint64
	for {
		_, version := ts.opts.Broker.Shards()
		hour := time.Now().Truncate(sweepInterval)
		if (version != sweptVersion || !hour.Equal(sweptHour)) && ts.sweep(ctx) == nil {
			sweptHour = hour
			sweptVersion = version
		}
		if ts.runDeletionPasses(ctx) && !clock.Sleep(ctx, deletionPassInterval) {
			return
		}
		pause := sweepInterval
		if ts.opts.Broker.InCluster() || sweptHour.IsZero() {
			pause = pollInterval
		}
		select {
		case <-ctx.Done():
			return
		case <-ts.deletionWake:
		case <-time.After(clock.UntilBeat(time.Now(), pause)):
		}
	}
}

// sweep resumes unfinished deletions, begins to delete expired rooms, and expires the lists of
// created rooms. It reads only the shards that this node owns.
func (ts *Tenants) sweep(ctx context.Context) error {
	all := store.Range{Table: format.TenantTable}
	err := sharded.Scanner(ts.opts.Values.ScanOwned).Each(ctx, all,
		func(page []store.Value) (_ string, failed error) {
			for _, v := range page {
				switch r, err := decodeRecord(v.Key, v.Data); {
				case err != nil:
					// The next login or request for this tenant reports the error.
				case r.State == stateDeleting:
					ts.beginDeletion(v.Key)
				case ts.isExpiredRoom(&r):
					_, err = ts.updateRecord(ctx, v.Key, func(r *record) error {
						if ts.isExpiredRoom(r) {
							r.State = stateDeleting
						}
						return nil
					})
					failed = errors.Join(failed, err)
				}
			}
			return "", failed
		})
	return errors.Join(err, ts.expireRoomCreations(ctx))
}

// runDeletionPasses makes one pass for each deletion. It reports whether another one is due.
func (ts *Tenants) runDeletionPasses(ctx context.Context) (more bool) {
	owned := ts.opts.Values.Owned()
	ts.mu.Lock()
	maps.DeleteFunc(ts.deletions,
		func(name string, _ *deletion) bool { return !owned.Has(store.ShardOf(name)) })
	deletions := maps.Clone(ts.deletions)
	ts.mu.Unlock()
	if len(deletions) == 0 {
		return false
	}
	hadSessions, sessionsErr := ts.endSessions(ctx, slices.Collect(maps.Keys(deletions)))
	for name, deletion := range deletions {
		done := false
		err := sessionsErr
		if err == nil {
			deletion.passes++
			done, err = ts.deletionPass(ctx, name, deletion.passes > 1 && !hadSessions[name])
		}
		ts.mu.Lock()
		deletion.lastErr = err
		if done {
			delete(ts.deletions, name)
		}
		ts.mu.Unlock()
		more = more || !done
	}
	if more {
		signal(ts.deletionWake)
	}
	return more
}

// deletionPass deletes a tenant's data, except for its sessions. If mayFinish is set and no
// retained message was left, it also deletes the record.
func (ts *Tenants) deletionPass(
	ctx context.Context, name string, mayFinish bool,
) (done bool, _ error) {
	r, err := ts.readRecord(ctx, name)
	if errors.Is(err, ErrUnknown) || err == nil && r.State != stateDeleting {
		// Another node has finished the deletion.
		return true, nil
	}
	if err != nil {
		return false, err
	}
	for _, step := range append(slices.Clip(ts.deletionSteps), ts.deleteUsers) {
		if err := step(ctx, name); err != nil {
			return false, err
		}
	}
	found, err := ts.deleteRetained(ctx, name, math.MaxInt64)
	if err != nil || found || !mayFinish {
		return false, err
	}
	err = ts.opts.Values.Update(ctx, format.TenantTable, name, func(old []byte) ([]byte, error) {
		if stored, _ := decodeRecord(name, old); stored.ID != r.ID {
			return old, nil
		}
		return nil, nil
	})
	if err != nil {
		return false, err
	}
	ts.announceChange(ctx, name)
	ts.opts.Log.Info("The tenant " + name + " is deleted.")
	return true, nil
}

// deleteUsers deletes all users of a tenant.
func (ts *Tenants) deleteUsers(ctx context.Context, name string) error {
	v := ts.opts.Values
	users := store.Range{Table: format.TenantUserTable, Prefix: userKey(name, "")}
	return sharded.Scanner(v.Scan).Each(ctx, users,
		func(page []store.Value) (string, error) { return "", v.Delete(ctx, page) })
}

// deleteRetained deletes a tenant's retained messages that were accepted up to until, in
// milliseconds since 1970. It reports whether the tenant had any retained message.
func (ts *Tenants) deleteRetained(
	ctx context.Context, name string, until int64,
) (found bool, _ error) {
	var incomplete error
	retained := ts.opts.Broker.Retained()
	for after := ""; ctx.Err() == nil; found = true {
		page := make([]*store.Message, 0, deleteBatchSize)
		for m := range retained.Reporting(&incomplete).Match(broker.TenantPrefix(name)+"#", after) {
			page = append(page, m)
			if len(page) == deleteBatchSize {
				break
			}
		}
		if incomplete != nil || len(page) == 0 {
			return found, incomplete
		}
		after = page[len(page)-1].Topic
		page = slices.DeleteFunc(page, func(m *store.Message) bool { return m.Accepted > until })
		if _, err := retained.Delete(page); err != nil {
			return true, err
		}
	}
	return found, ctx.Err()
}

// endedSessions is a node's answer to the request to end the sessions of tenants that are being
// deleted. The names of its fields are part of the protocol between nodes.
type endedSessions struct {
	// Busy is the set of the tenants that still had sessions on the node.
	Busy map[string]bool
	// Shards are the shards that the node owns, and whose sessions it has therefore checked.
	Shards store.ShardSet
}

// endSessions ends the sessions of tenants on all nodes, and returns the tenants that had some. All
// nodes must respond: a node that is cut off may still have clients, which must not meet the next
// tenant of the same name.
func (ts *Tenants) endSessions(
	ctx context.Context, names []string,
) (hadSessions map[string]bool, _ error) {
	answers, err := ts.endSessionsRequest.Send(ctx, names, "")
	if err != nil {
		return nil, err
	}
	if len(answers.Missing) > 0 {
		return nil, fmt.Errorf("it waits for node %s: start or remove it",
			strings.Join(answers.Missing, " and "))
	}
	hadSessions = make(map[string]bool)
	var sets []store.ShardSet
	for _, a := range answers.All {
		maps.Copy(hadSessions, a.Value.Busy)
		sets = append(sets, a.Value.Shards)
	}
	if !sharded.Complete(sets...) {
		return nil, sharded.ErrUnavailable
	}
	return hadSessions, nil
}

// endLocalSessions ends this node's sessions of those named tenants that are being deleted.
func (ts *Tenants) endLocalSessions(ctx context.Context, names []string) (endedSessions, error) {
	result := endedSessions{Busy: make(map[string]bool), Shards: ts.opts.Values.Owned()}
	isDeleting := make(map[string]bool)
	for _, name := range names {
		// The request may be late, and a new tenant may have the name by now.
		r, err := ts.readRecord(ctx, name)
		if err != nil && !errors.Is(err, ErrUnknown) {
			return result, err
		}
		if err := ts.reloadIfHeld(ctx, name); err != nil {
			return result, err
		}
		isDeleting[name] = r.State == stateDeleting
	}
	for s := range ts.opts.Broker.Sessions() {
		if !isDeleting[s.Tenant()] || s.Internal() {
			continue
		}
		result.Busy[s.Tenant()] = true
		err := errors.Join(s.Remove(ctx, errTenantDeleted), ctx.Err())
		if err != nil && !errors.Is(err, broker.ErrNoSession) {
			return result, err
		}
	}
	return result, nil
}
