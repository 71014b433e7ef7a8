package membudget

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyALimitedBudgetRunsOut(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		set, use          int64
		isAmple, isUsedUp bool
	}{
		{set: -1, use: 1 << 62, isAmple: true},
		{set: 100, use: 49, isAmple: true},
		{set: 100, use: 50},
		{set: 100, use: 100, isUsedUp: true},
	} {
		var b Budget
		b.Set(c.set)
		b.Use(c.use)
		if b.IsAmple() != c.isAmple || b.IsExhausted() != c.isUsedUp {
			t.Errorf("%+v: ample %t, exhausted %t", c, b.IsAmple(), b.IsExhausted())
		}
	}
}

func TestAWaitEndsWithTheNextBudget(t *testing.T) {
	t.Parallel()
	const soon = time.Millisecond
	for name, c := range map[string]struct {
		first, next   int64
		after, waited time.Duration
		mayGoOn       bool
	}{
		"refilled":      {first: 10, next: 10, after: soon, waited: soon, mayGoOn: true},
		"nothing next":  {first: 10, next: 0, after: soon, waited: soon},
		"too late":      {first: 10, next: 10, after: time.Minute, waited: refillTimeout},
		"nothing first": {first: 0, next: 10, after: soon},
	} {
		synctest.Test(t, func(t *testing.T) {
			var b Budget
			b.Set(c.first)
			b.Use(c.first)
			defer time.AfterFunc(c.after, func() { b.Set(c.next) }).Stop()
			began := time.Now()
			if got := b.AwaitRefill(); got != c.mayGoOn || time.Since(began) != c.waited {
				t.Errorf("%s: %t after %v", name, got, time.Since(began))
			}
		})
	}
}
