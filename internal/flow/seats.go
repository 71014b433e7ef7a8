package flow

import (
	"context"
	"errors"
	"runtime"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/lang/value"
)

// seats limit how many messages cause long work at once. All work begins with a brief budget. If
// that is not enough, it waits for a seat, and begins again. So nobody waits while it holds memory.
type seats struct {
	room *semaphore.Weighted
	size atomic.Int64 // how much of the room a seat takes
	// Clients wait here first, because they may be many. So an action waits for only one of them.
	door *semaphore.Weighted
}

const wholeRoom = 1 << 20

func newSeats() *seats {
	s := &seats{room: semaphore.NewWeighted(wholeRoom), door: semaphore.NewWeighted(1)}
	s.fit(0)
	return s
}

// fit makes a seat for every other core, as far as they fit into a quarter of memory_limit. There
// is at least one.
func (s *seats) fit(memoryLimit int64) {
	n := int64(runtime.GOMAXPROCS(0) / 2)
	if memoryLimit > 0 {
		n = min(n, memoryLimit/4/value.MaxBytes)
	}
	s.size.Store(wholeRoom / max(n, 1))
}

// take waits for a seat. The error is value.ErrStopped if ctx ends before there is one.
func (s *seats) take(ctx context.Context, client bool) (leave func(), _ error) {
	size := s.size.Load()
	leave = func() { s.room.Release(size) }
	if s.room.TryAcquire(size) {
		return leave, nil
	}
	if client {
		if s.door.Acquire(ctx, 1) != nil {
			return nil, value.ErrStopped
		}
		defer s.door.Release(1)
	}
	if s.room.Acquire(ctx, size) != nil {
		return nil, value.ErrStopped
	}
	return leave, nil
}

// evaluate calls work, once or twice. work must fill m anew each time. A panic is an error.
func (s *seats) evaluate(ctx context.Context, m *lang.Message, work func() error) error {
	if done, err := briefly(m, work); done {
		return err
	}
	leave, err := s.take(ctx, false)
	if err != nil {
		return err
	}
	defer leave()
	return fully(m, ctx.Done(), work)
}

// briefly calls work with a brief budget, and reports whether that was enough.
func briefly(m *lang.Message, work func() error) (done bool, err error) {
	m.Budget.Brief = true
	if err = contained(work); err != nil && errors.Is(err, value.ErrBrief) {
		*m = lang.Message{}
		return false, err
	}
	return true, err
}

// fully calls work with the whole budget. After that m keeps none of the memory.
func fully(m *lang.Message, stop <-chan struct{}, work func() error) error {
	m.Budget = value.Budget{Stop: stop}
	err := contained(work)
	*m = lang.Message{}
	return err
}

func contained(work func() error) (err error) {
	defer value.Contain(&err)
	return work()
}
