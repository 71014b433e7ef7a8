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
	"github.com/uniomq/unio/internal/admin/sharded"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/store"
)

// The owner of a tenant's shard deletes it, in passes. Ending a session may publish a will, which
// may be retained. So the record goes only after a second pass, or a later one, has found nothing.

const (
	passTime  = 500 * time.Millisecond // between two passes
	sweepTime = time.Hour              // between two searches for what has expired
	chunk     = 256                    // retained messages in one transaction
)

// deletion is a tenant that this node deletes. Tenants.mu guards err.
type deletion struct {
	passes int
	err    error // of the last pass
}

// noteDeletion begins to delete a tenant if its record says so, and this node owns it.
func (ts *Tenants) noteDeletion(ctx context.Context, name string) error {
	if owned := ts.o.Values.Owned(); !owned.Has(store.ShardOf(name)) {
		return nil
	}
	r, err := ts.read(ctx, name)
	if err == nil && r.State == deleting {
		ts.beginDeletion(name)
	}
	return err
}

func (ts *Tenants) beginDeletion(name string) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if ts.deleting[name] == nil {
		ts.deleting[name] = new(deletion)
	}
	signal(ts.wake)
}

// tidy runs the deletions. It searches the records at the start, when this node has gained shards,
// and each sweepTime.
func (ts *Tenants) tidy(ctx context.Context) {
	var swept time.Time
	var shards uint64
	for {
		_, version := ts.o.Broker.Shards()
		hour := time.Now().Truncate(sweepTime)
		if (version != shards || !hour.Equal(swept)) && ts.sweep(ctx) == nil {
			swept, shards = hour, version
		}
		if ts.deleteAll(ctx) && !clock.Sleep(ctx, passTime) {
			return
		}
		pause := sweepTime
		if version != 0 || swept.IsZero() {
			pause = pollTime
		}
		select {
		case <-ctx.Done():
			return
		case <-ts.wake:
		case <-time.After(clock.UntilBeat(time.Now(), pause)):
		}
	}
}

// sweep finds deletions that are under way, and what has expired.
func (ts *Tenants) sweep(ctx context.Context) error {
	all := store.Range{Table: format.TenantTable}
	err := sharded.Scanner(ts.o.Values.ScanOwned).Each(ctx, all,
		func(some []store.Value) (_ string, failed error) {
			for _, v := range some {
				switch r, err := decodeRecord(v.Key, v.Data); {
				case err != nil: // a login or a request reports it
				case r.State == deleting:
					ts.beginDeletion(v.Key)
				case r.abandoned():
					_, err = ts.update(ctx, v.Key, func(r *record) error {
						if r.abandoned() {
							r.State = deleting
						}
						return nil
					})
					failed = errors.Join(failed, err)
				}
			}
			return "", failed
		})
	return errors.Join(err, ts.expireFounders(ctx))
}

// deleteAll makes one pass for each deletion. It reports whether another one is due.
func (ts *Tenants) deleteAll(ctx context.Context) (more bool) {
	owned := ts.o.Values.Owned()
	ts.mu.Lock()
	maps.DeleteFunc(ts.deleting,
		func(name string, _ *deletion) bool { return !owned.Has(store.ShardOf(name)) })
	jobs := maps.Clone(ts.deleting)
	ts.mu.Unlock()
	if len(jobs) == 0 {
		return false
	}
	busy, failed := ts.clearAll(ctx, slices.Collect(maps.Keys(jobs)))
	for name, job := range jobs {
		done, err := false, failed
		if err == nil {
			job.passes++
			done, err = ts.pass(ctx, name, job.passes > 1 && !busy[name])
		}
		ts.mu.Lock()
		if job.err = err; done {
			delete(ts.deleting, name)
		}
		ts.mu.Unlock()
		more = more || !done
	}
	if more {
		signal(ts.wake)
	}
	return more
}

// pass removes all but the sessions of a tenant. If last is set and there was nothing, it removes
// the record.
func (ts *Tenants) pass(ctx context.Context, name string, last bool) (done bool, _ error) {
	r, err := ts.read(ctx, name)
	if errors.Is(err, ErrUnknown) || err == nil && r.State != deleting {
		return true, nil // another node has finished
	}
	if err != nil {
		return false, err
	}
	for _, step := range append(slices.Clip(ts.onDelete), ts.deleteUsers) {
		if err := step(ctx, name); err != nil {
			return false, err
		}
	}
	if found, err := ts.deleteRetained(ctx, name, math.MaxInt64); err != nil || found || !last {
		return false, err
	}
	if err := ts.o.Values.Update(ctx, format.TenantTable, name, func(old []byte) ([]byte, error) {
		if now, _ := decodeRecord(name, old); now.ID != r.ID {
			return old, nil
		}
		return nil, nil
	}); err != nil {
		return false, err
	}
	ts.announce(ctx, name)
	ts.o.Log.Info("The tenant " + name + " is deleted.")
	return true, nil
}

func (ts *Tenants) deleteUsers(ctx context.Context, name string) error {
	v, users := ts.o.Values, store.Range{Table: format.TenantUserTable, Prefix: userKey(name, "")}
	return sharded.Scanner(v.Scan).Each(ctx, users,
		func(some []store.Value) (string, error) { return "", v.Delete(ctx, some) })
}

// deleteRetained deletes the messages that were accepted until a time, in milliseconds since 1970.
func (ts *Tenants) deleteRetained(
	ctx context.Context, name string, until int64,
) (found bool, _ error) {
	var incomplete error
	retained := ts.o.Broker.Retained()
	for after := ""; ctx.Err() == nil; found = true {
		some := make([]*store.Message, 0, chunk)
		for m := range retained.Reporting(&incomplete).Match(broker.TenantPrefix(name)+"#", after) {
			if some = append(some, m); len(some) == chunk {
				break
			}
		}
		if incomplete != nil || len(some) == 0 {
			return found, incomplete
		}
		after = some[len(some)-1].Topic
		some = slices.DeleteFunc(some, func(m *store.Message) bool { return m.Accepted > until })
		if _, err := retained.Delete(some); err != nil {
			return true, err
		}
	}
	return found, ctx.Err()
}

// cleared is what a node has found of tenants that are being deleted.
type cleared struct {
	Busy   map[string]bool // they had sessions
	Shards store.ShardSet
}

// clearAll ends the sessions of tenants, and returns those that had some. All nodes must respond:
// one that is cut off may still have clients, which must not meet the next tenant of that name.
func (ts *Tenants) clearAll(ctx context.Context, names []string) (busy map[string]bool, _ error) {
	found, err := ts.clearing.Ask(sharded.AsNode(ctx), names, "")
	if err != nil {
		return nil, err
	}
	if len(found.Missing) > 0 {
		return nil, fmt.Errorf("it waits for node %s: start or remove it",
			strings.Join(found.Missing, " and "))
	}
	busy = make(map[string]bool)
	var sets []store.ShardSet
	for _, a := range found.All {
		maps.Copy(busy, a.Value.Busy)
		sets = append(sets, a.Value.Shards)
	}
	if !sharded.Complete(sets...) {
		return nil, sharded.ErrUnavailable
	}
	return busy, nil
}

func (ts *Tenants) clearHere(ctx context.Context, names []string) (cleared, error) {
	c := cleared{Busy: make(map[string]bool), Shards: ts.o.Values.Owned()}
	doomed := make(map[string]bool)
	for _, name := range names {
		r, err := ts.read(ctx, name) // the request may be late, and the name in use again
		if err != nil && !errors.Is(err, ErrUnknown) {
			return c, err
		}
		if err := ts.refresh(ctx, name); err != nil {
			return c, err
		}
		doomed[name] = r.State == deleting
	}
	for s := range ts.o.Broker.Sessions() {
		if !doomed[s.Tenant()] || s.Internal() {
			continue
		}
		c.Busy[s.Tenant()] = true
		err := errors.Join(s.Remove(ctx, errDeletes), ctx.Err())
		if err != nil && !errors.Is(err, broker.ErrNoSession) {
			return c, err
		}
	}
	return c, nil
}
