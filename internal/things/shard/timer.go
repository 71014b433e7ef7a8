package shard

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/store"
)

// A Timer calls a function for each key, such as the id of a job, whose stored time has come, until
// a transaction sets another time. The times are in one table for all tenants, which the owner of
// each shard polls.
type Timer struct {
	// service runs the transactions on the shards.
	service *Service
	// table is the name of the store's table that says when each key is due.
	table string
	// period is the usual time between two scans of the table.
	period time.Duration
	// fire is called for a key that is due. It reports whether more work is left for the key.
	fire func(c iot.Call, key string) (busy bool, _ error)
	// rounds runs the calls of fire for the keys of tenants.
	rounds *tenantRounds
}

// dueTimes is the stored form of the times at which a Timer calls its function for one key, such as
// the id of a job. Several tenants may use the same key.
type dueTimes struct {
	// ByTenant has the time for each tenant that has set one, in seconds since 1970.
	ByTenant map[string]int64 `json:"at"`
}

// NewTimer adds a Timer that polls once in a period. Its scans take a tenth of the time at most. If
// fire reports that it is busy, the next call comes at once. Call NewTimer before Start.
func NewTimer(
	s *Service, name string, period time.Duration, fire func(iot.Call, string) (bool, error),
) *Timer {
	t := &Timer{
		service: s,
		table:   format.ThingTables + "$due/" + name,
		period:  period,
		fire:    fire,
		rounds:  newTenantRounds(),
	}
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
	d, err := decode[dueTimes](tx.load(t.table, tx.Key))
	tx.Fail(err)
	d = cmp.Or(d, &dueTimes{map[string]int64{}})
	if d.ByTenant[tx.Tenant] == at {
		return
	}
	d.ByTenant[tx.Tenant] = at
	if at == 0 {
		delete(d.ByTenant, tx.Tenant)
	}
	if len(d.ByTenant) == 0 {
		d = nil
	}
	tx.store(t.table, tx.Key, encode(tx, d))
}

// maxPauseAfterFiring bounds the pause after slow calls of fire, which may only have waited for
// another node.
const maxPauseAfterFiring = 2 * time.Second

// run polls until ctx ends. It pauses nine times as long as a poll has taken, so that it uses a
// tenth of the time.
func (t *Timer) run(ctx context.Context) {
	defer t.rounds.wait()
	for pause := min(t.period, time.Minute); t.rounds.sleep(ctx, pause); {
		began := time.Now()
		busy, firing, err := t.poll(ctx)
		if ctx.Err() == nil {
			var failure iot.FirstError
			failure.Add(err)
			failure.Add(t.rounds.takeError())
			t.service.setFault(t.table, failure.Err())
		}
		scanning := time.Since(began) - firing
		pause = max(t.period, 9*scanning, min(9*firing, maxPauseAfterFiring))
		switch {
		case err != nil:
			pause = t.period
		case busy:
			pause = 0
		}
		t.rounds.minPause = 9 * scanning
	}
}

// poll calls fire for the broker's own keys that are due, and starts a round for each tenant that
// has due keys and no round.
func (t *Timer) poll(ctx context.Context) (busy bool, firing time.Duration, _ error) {
	var more atomic.Bool
	var failure iot.FirstError
	dueByTenant := make(map[string][]string)
	inRound := t.rounds.activeTenants()
	err := sharded.Scanner(t.service.values.ScanOwned).Each(ctx, store.Range{Table: t.table},
		func(page []store.Value) (string, error) {
			g := t.service.newCallGroup()
			var began time.Time
			for _, v := range page {
				d, err := decode[dueTimes](v.Data)
				failure.Add(err)
				for tenant, at := range cmp.Or(d, new(dueTimes)).ByTenant {
					switch {
					case at > clock.Now().Unix() || inRound[tenant]:
					case tenant == "":
						began = cmp.Or(began, time.Now())
						g.run(func() error { return t.fireFor(ctx, "", v.Key, &more) })
					case len(dueByTenant[tenant]) < maxRoundKeys:
						dueByTenant[tenant] = append(dueByTenant[tenant], v.Key)
					}
				}
			}
			failure.Add(g.Wait())
			if !began.IsZero() {
				firing += time.Since(began)
			}
			return "", ctx.Err()
		})
	for tenant, keys := range dueByTenant {
		t.rounds.start(ctx, tenant, keys, t.fireFor)
	}
	if err == nil {
		err = failure.Err()
	}
	return more.Load(), firing, err
}

// fireFor calls fire for one key, and sets more if work is left.
func (t *Timer) fireFor(ctx context.Context, tenant, key string, more *atomic.Bool) error {
	var busy bool
	call := iot.Call{Context: ctx, Tenant: tenant}
	err := t.service.catchPanic(func() (err error) {
		busy, err = t.fire(call, key)
		return err
	})
	if iot.Is(err, iot.LimitExceeded) && t.service.CheckRecordSpace(call) != nil {
		// The tenant's own limit is no fault of the timer. The key stays due, and is retried.
		return nil
	}
	more.CompareAndSwap(false, busy)
	return err
}
