package cluster

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/replica"
)

func TestARemovedNodeStaysDrained(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := broker.Make()
		if err := b.Start(broker.Options{}); err != nil {
			t.Fatal(err)
		}
		p := New(slog.New(slog.DiscardHandler), b, Handlers{})
		p.members.self = 1
		for _, step := range []struct {
			members []replica.Member
			drained bool
		}{
			{nil, false},
			{[]replica.Member{{ID: 2}}, true}, // as after a restart
			{[]replica.Member{{ID: 1}, {ID: 2}}, false},
			{[]replica.Member{{ID: 1, Leaving: true}, {ID: 2}}, true},
			{[]replica.Member{{ID: 2}}, true},
		} {
			p.drainer.follow(step.members)
			synctest.Wait()
			if b.Draining() != step.drained {
				t.Errorf("%+v: draining is %v", step.members, b.Draining())
			}
		}
		p.cancel()
		if err := b.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// idleBroker is a broker without clients.
type idleBroker struct{}

func (idleBroker) Drain(context.Context, time.Duration) {}
func (idleBroker) Resume()                              {}

func TestADrainedNodeHandsOverOnceItIsEmpty(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var isEmpty atomic.Bool
		var handovers atomic.Int64
		d := &drainer{
			log: slog.New(slog.DiscardHandler), stop: t.Context(), spawn: func(f func()) { go f() },
			members: listOf(2), broker: idleBroker{}, isEmpty: isEmpty.Load,
			handOver: func(context.Context) error {
				handovers.Add(1)
				return nil
			},
		}
		leaving := []replica.Member{{ID: 1, Leaving: true}, {ID: 2}}
		d.follow(leaving)
		pass(time.Second)
		d.follow(d.members.all())
		pass(time.Second)
		isEmpty.Store(true)
		pass(time.Second)
		if handovers.Load() != 0 || d.hasHandedOver.Load() {
			t.Error("a drain that was cancelled has handed over")
		}
		d.follow(leaving)
		d.follow(leaving)
		pass(time.Second)
		if handovers.Load() != 1 || !d.hasHandedOver.Load() {
			t.Errorf("%d handovers, want 1", handovers.Load())
		}
	})
}

func TestADrainThatIsTakenBackBeforeItBeginsLeavesTheNodeOpen(t *testing.T) {
	t.Parallel()
	b := broker.Make()
	var spawned []func()
	d := &drainer{
		log: slog.New(slog.DiscardHandler), stop: t.Context(), members: listOf(2), broker: b,
		spawn:   func(f func()) { spawned = append(spawned, f) },
		isEmpty: func() bool { return true },
	}
	d.follow([]replica.Member{{ID: 1, Leaving: true}, {ID: 2}})
	d.follow(d.members.all())
	for _, f := range spawned {
		f()
	}
	if b.Draining() {
		t.Error("the node refuses clients")
	}
}
