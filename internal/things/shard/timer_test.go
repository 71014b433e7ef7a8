package shard_test

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

func TestATimerGoesOnSoonAfterACallThatHasWaited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, ended := broker.Make(), make(chan time.Time, 10)
		s := shard.New(slog.New(slog.DiscardHandler), b,
			sharded.New(b, fanout.New(nil, nil)))
		const wait = 5 * time.Second // as for a silent node
		timer := shard.NewTimer(s, "test", time.Second, func(iot.Call, string) (bool, error) {
			<-time.After(wait)
			ended <- time.Now()
			return false, nil
		})
		set := shard.NewChange(s, "set", func(tx *shard.Tx, at int64) error {
			timer.Set(tx, at)
			return nil
		})
		if err := b.Start(broker.Options{}); err != nil {
			t.Fatal(err)
		}
		s.Start(broker.NewService("things", nil), nil)
		if err := set.Do(iot.Call{Context: t.Context()}, "key", 1); err != nil {
			t.Error(err)
		} else if first := <-ended; (<-ended).Sub(first)-wait > 2*time.Second {
			t.Errorf("the second call has ended %v after the first", time.Since(first))
		}
		s.Close()
		if err := b.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestATenantWithSlowTimersDelaysNoOther(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, fired := broker.Make(), make(chan time.Time, 100)
		s := shard.New(slog.New(slog.DiscardHandler), b,
			sharded.New(b, fanout.New(nil, nil)))
		timer := shard.NewTimer(s, "test", time.Second, func(c iot.Call, _ string) (bool, error) {
			if c.Tenant == "quiet" {
				fired <- time.Now()
			} else {
				clock.Sleep(c, time.Minute)
			}
			return false, nil
		})
		set := shard.NewChange(s, "set", func(tx *shard.Tx, at int64) error {
			timer.Set(tx, at)
			return nil
		})
		if err := b.Start(broker.Options{}); err != nil {
			t.Fatal(err)
		}
		s.Start(broker.NewService("things", nil), nil)
		for _, tenant := range []string{"greedy", "quiet"} {
			if err := set.Do(iot.Call{Context: t.Context(), Tenant: tenant}, "key", 1); err != nil {
				t.Fatal(err)
			}
		}
		if first := <-fired; (<-fired).Sub(first) > 2*time.Second {
			t.Errorf("the second call has come %v after the first", time.Since(first))
		}
		s.Close()
		if err := b.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
