package flow

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/lib/value"
)

// With a small memory_limit one message has a slot. Brief work needs none, and the end of a flow
// ends both the work and the waiting.
func TestLongWorkTakesTurnsAndCanBeStopped(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, working := newWorkerSlots(), new(atomic.Int64)
		s.resize(100_000_000)
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		for range 6 {
			go func() {
				m := new(lang.Message)
				ended <- s.evaluate(ctx, "", m, func() error {
					m.Budget.Alloc(2, value.BriefBytes)
					working.Add(1)
					<-ctx.Done()
					m.Budget.Spend(2 * value.BriefSteps)
					return nil
				})
			}()
		}
		synctest.Wait()
		err := s.evaluate(ctx, "", new(lang.Message), func() error { return nil })
		if err != nil || working.Load() != 1 {
			t.Errorf("%d have a slot; brief work: %v", working.Load(), err)
		}
		stop()
		for range 6 {
			if err := <-ended; !errors.Is(err, value.ErrStopped) {
				t.Error(err)
			}
		}
	})
}

func TestTenOfATenantsLongEvaluationsDelayAnotherTenantByOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, finish, began := newWorkerSlots(), make(chan struct{}), make(chan string, 11)
		s.resize(128 << 20)
		for _, tenant := range append(slices.Repeat([]string{"greedy"}, 10), "quiet") {
			go func() {
				m := new(lang.Message)
				if err := s.evaluate(t.Context(), tenant, m, func() error {
					m.Budget.Spend(2 * value.BriefSteps)
					began <- tenant
					<-finish
					return nil
				}); err != nil {
					t.Error(err)
				}
			}()
			synctest.Wait()
		}
		close(finish)
		if first := []string{<-began, <-began, <-began}; !slices.Contains(first, "quiet") {
			t.Errorf("the first ones were %v", first)
		}
		synctest.Wait() // the others end, too, before the test's context does
	})
}

func TestTheValuesOfATenantGetAShareOfTheMemoryLimit(t *testing.T) {
	t.Parallel()
	s, m := newWorkerSlots(), new(lang.Message)
	s.resize(256 << 20)
	work := func() error {
		m.Budget.Hold(9 << 20)
		return nil
	}
	if err := s.evaluate(t.Context(), "", m, work); err != nil {
		t.Errorf("the broker's flow: %v", err)
	}
	err := s.evaluate(t.Context(), "a", m, work)
	if err == nil || !strings.Contains(err.Error(), "more than 8 MiB") {
		t.Errorf("a tenant's flow: %v", err)
	}
}
