package kafka

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A flight is the stay of a record in the client. The Context of an action's record has the last
// one.
//
// When a record fails, the client fails all that wait for its partition, but would send those that
// it is given a moment later. So a flight is also the Context of the client's copy of the record,
// and that is done once the record before it has failed.
type flight struct {
	context.Context
	convoy *convoy
	before atomic.Pointer[flight] // of the same convoy and partition
	landed chan struct{}
	err    error // valid once landed is closed
}

type flightKey struct{}

// A convoy holds the last flight to each partition among the records that are launched together.
type convoy struct {
	mu   sync.Mutex
	last map[partition]*flight
}

type partition struct {
	topic  string
	number int32
}

func (f *flight) land(err error) {
	f.err = err
	close(f.landed)
}

func (f *flight) hasLanded() bool {
	select {
	case <-f.landed:
		return true
	default:
		return false
	}
}

// Done implements context.Context.
func (f *flight) Done() <-chan struct{} {
	if failed := f.failedBefore(); failed != nil {
		return failed.landed
	}
	return f.Context.Done()
}

// Err implements context.Context.
func (f *flight) Err() error {
	if failed := f.failedBefore(); failed != nil {
		return failed.err
	}
	return f.Context.Err()
}

// failedBefore returns the flight before f if that has failed. The client consults a Context only
// when its record is the first of the partition, so the result of that flight is already on its
// way, and waits for no server.
func (f *flight) failedBefore() *flight {
	before := f.before.Load()
	if before == nil {
		return nil
	}
	select {
	case <-before.landed:
	case <-f.Context.Done():
	}
	if before.hasLanded() && before.err != nil {
		return before
	}
	return nil
}

// lineUp is the hook that tells each flight which one is before it.
type lineUp struct{}

// OnProduceRecordPartitioned implements kgo.HookProduceRecordPartitioned.
func (lineUp) OnProduceRecordPartitioned(r *kgo.Record, _ int32) {
	f, isFlight := r.Context.(*flight)
	if !isFlight {
		return
	}
	to := partition{r.Topic, r.Partition}
	f.convoy.mu.Lock()
	defer f.convoy.mu.Unlock()
	f.before.Store(f.convoy.last[to])
	f.convoy.last[to] = f
}
