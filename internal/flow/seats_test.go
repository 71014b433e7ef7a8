package flow

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/lang/value"
)

// With a small memory_limit one message has a seat. Brief work needs none, and the end of a flow
// ends both the work and the waiting.
func TestLongWorkTakesTurnsAndCanBeStopped(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, seated := newSeats(), new(atomic.Int64)
		s.fit(100_000_000)
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		for range 6 {
			go func() {
				m := new(lang.Message)
				ended <- s.evaluate(ctx, m, func() error {
					m.Budget.Alloc(2, value.BriefBytes)
					seated.Add(1)
					<-ctx.Done()
					m.Budget.Spend(2 * value.BriefSteps)
					return nil
				})
			}()
		}
		synctest.Wait()
		err := s.evaluate(ctx, new(lang.Message), func() error { return nil })
		if err != nil || seated.Load() != 1 {
			t.Errorf("%d have a seat; brief work: %v", seated.Load(), err)
		}
		stop()
		for range 6 {
			if err := <-ended; !errors.Is(err, value.ErrStopped) {
				t.Error(err)
			}
		}
	})
}
