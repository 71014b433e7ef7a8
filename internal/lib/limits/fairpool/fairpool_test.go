package fairpool

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
)

func TestKeysTakeTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var s Slots
		s.SetLimits(1, 0)
		if err := s.Acquire(t.Context(), "a"); err != nil {
			t.Fatal(err)
		}
		order := ""
		for _, key := range []string{"a", "a", "a", "b", "b", "c"} {
			go func() {
				if s.Acquire(t.Context(), key) == nil {
					order += key
					s.Release(key)
				}
			}()
			synctest.Wait()
		}
		s.Release("a")
		synctest.Wait()
		if order != "abcaba" || len(s.byKey) > 0 {
			t.Errorf("the order was %s, and %d keys are left", order, len(s.byKey))
		}
	})
}

func TestAKeyAtItsLimitDelaysNoOther(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var s Slots
		s.SetLimits(0, 1)
		ctx, cancel := context.WithCancel(t.Context())
		results := make(chan error, 3)
		for _, key := range []string{"a", "a", "b"} {
			go func() { results <- s.Acquire(ctx, key) }()
			synctest.Wait()
		}
		if len(results) != 2 || errors.Join(<-results, <-results) != nil {
			t.Fatal("expected one slot for each key")
		}
		cancel()
		if err := <-results; !errors.Is(err, context.Canceled) {
			t.Errorf("the waiter got %v", err)
		}
		s.Release("a")
		s.Release("b")
		if len(s.byKey)+s.turns.Len()+int(s.used) > 0 {
			t.Errorf("left: %v, %v and %d slots", s.byKey, s.turns, s.used)
		}
	})
}

func TestEachKeyGetsHalfOfWhatIsFree(t *testing.T) {
	t.Parallel()
	var s Shares
	s.SetSize(8)
	keys, wanted := []string{"a", "b", "c", "d", "e"}, []int64{4, 2, 1, 1, 1}
	for i, key := range keys {
		got := int64(0)
		for s.Take(key, 1) {
			got++
		}
		if got != wanted[i] || !s.UsedUp(key) {
			t.Errorf("%s got %d bytes, want %d", key, got, wanted[i])
		}
	}
	for i, key := range keys {
		s.Add(key, -wanted[i])
	}
	if len(s.byKey) > 0 || s.used != 0 {
		t.Errorf("left: %v", s.byKey)
	}
}

func TestALargeClaimTakesAWholeShareAndIsNotOvertaken(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var s Slots
		s.SetLimits(10, 8)
		small, large := Claim{Key: "a", Count: 5}, Claim{Key: "b", Count: 1000}
		_, _ = s.Claim(t.Context(), small)
		go func() { _, _ = s.Claim(t.Context(), large) }()
		synctest.Wait()
		if s.TryAcquire("c") {
			t.Error("a later claim has overtaken the large one")
		}
		s.Return(Claim{Key: "a", Count: 5})
		synctest.Wait()
		if _, waiting := s.Usage(); waiting > 0 || s.TryAcquire("b") {
			t.Errorf("%d wait, or the key has more than its share", waiting)
		}
		s.Return(large)
		if len(s.byKey) > 0 {
			t.Errorf("left behind: %v", s.byKey)
		}
	})
}
