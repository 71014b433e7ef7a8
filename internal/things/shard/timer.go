package shard

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/admin/sharded"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/store"
)

// A Timer calls a function for each key that is due, until a Tx sets another time. The times are in
// one table for all tenants, which the owner of each shard polls.
type Timer struct {
	s      *Service
	table  string
	period time.Duration
	fire   func(c iot.Call, key string) (busy bool, _ error)
	rounds *rounds
}

// due has the times of one key, in seconds since 1970 by tenant.
type due struct {
	At map[string]int64 `json:"at"`
}

// NewTimer adds a Timer that polls once in a period. Its scans take a tenth of the time at most. If
// fire reports that it is busy, the next call comes at once. Call NewTimer before Start.
func NewTimer(
	s *Service, name string, period time.Duration, fire func(iot.Call, string) (bool, error),
) *Timer {
	t := &Timer{s, format.ThingTables + "$due/" + name, period, fire, newRounds()}
	s.timers = append(s.timers, t)
	return t
}

// NewTxTimer is NewTimer for a function that runs in the shard.
func NewTxTimer(s *Service, name string, period time.Duration, fire func(*Tx)) *Timer {
	op := NewChange(s, name, func(tx *Tx, _ struct{}) error {
		fire(tx)
		return nil
	})
	return NewTimer(s, name, period,
		func(c iot.Call, key string) (bool, error) { return true, op.Do(c, key, struct{}{}) })
}

// Set sets the time for the key of tx, in seconds since 1970. 0 means never.
func (t *Timer) Set(tx *Tx, at int64) {
	d, err := decode[due](tx.load(t.table, tx.Key))
	tx.Fail(err)
	if d = cmp.Or(d, &due{map[string]int64{}}); d.At[tx.Tenant] == at {
		return
	}
	if d.At[tx.Tenant] = at; at == 0 {
		delete(d.At, tx.Tenant)
	}
	if len(d.At) == 0 {
		d = nil
	}
	tx.store(t.table, tx.Key, encode(tx, d))
}

// maxRest bounds the pause after slow calls of fire, which may only have waited for another node.
const maxRest = 2 * time.Second

func (t *Timer) run(ctx context.Context) {
	defer t.rounds.wait()
	for pause := min(t.period, time.Minute); t.rounds.sleep(ctx, pause); {
		began := time.Now()
		busy, firing, err := t.poll(ctx)
		if ctx.Err() == nil {
			t.s.note(t.table, cmp.Or(err, t.rounds.takeError()))
		}
		scanning := time.Since(began) - firing
		pause = max(t.period, 9*scanning, min(9*firing, maxRest))
		switch {
		case err != nil:
			pause = t.period
		case busy:
			pause = 0
		}
		t.rounds.leastPause = 9 * scanning
	}
}

// poll fires for the broker's own keys, and starts a round for each tenant that has none.
func (t *Timer) poll(ctx context.Context) (busy bool, firing time.Duration, failed error) {
	var more atomic.Bool
	ofTenants, working := make(map[string][]string), t.rounds.tenants()
	err := sharded.Scanner(t.s.values.ScanOwned).Each(ctx, store.Range{Table: t.table},
		func(some []store.Value) (string, error) {
			g, began := t.s.newGroup(), time.Time{}
			for _, v := range some {
				d, err := decode[due](v.Data)
				failed = cmp.Or(failed, err)
				for tenant, at := range cmp.Or(d, new(due)).At {
					switch {
					case at > clock.Now().Unix() || working[tenant]:
					case tenant == "":
						began = cmp.Or(began, time.Now())
						g.run(func() error { return t.fireFor(ctx, "", v.Key, &more) })
					case len(ofTenants[tenant]) < roundKeys:
						ofTenants[tenant] = append(ofTenants[tenant], v.Key)
					}
				}
			}
			failed = cmp.Or(failed, g.Wait())
			if !began.IsZero() {
				firing += time.Since(began)
			}
			return "", ctx.Err()
		})
	for tenant, keys := range ofTenants {
		t.rounds.start(ctx, tenant, keys, t.fireFor)
	}
	return more.Load(), firing, cmp.Or(err, failed)
}

// fireFor calls fire, and sets more if that is busy.
func (t *Timer) fireFor(ctx context.Context, tenant, key string, more *atomic.Bool) error {
	var busy bool
	err := t.s.recovered(func() (err error) {
		busy, err = t.fire(iot.Call{Context: ctx, Tenant: tenant}, key)
		return err
	})
	if iot.Is(err, iot.LimitExceeded) && t.s.RecordsFull(tenant) != nil {
		return nil // It is the tenant's problem, and is retried.
	}
	more.CompareAndSwap(false, busy)
	return err
}
