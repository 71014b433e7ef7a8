package calendar

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
)

func TestAJumpIsReportedOnceAndOutlivesTheProcess(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := memory.New()
		if err := s.Start(func([]any) {}, store.Recovery{}); err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		jumps := 0
		start := func() (c *Calendar, pendingJumps int) {
			c = &Calendar{
				AffectsMessages: func(time.Duration) bool { return true },
				Jumped:          func() { jumps++ },
			}
			c.Reset(time.Time{})
			pending, err := c.Load(s)
			if err != nil {
				t.Fatal(err)
			}
			return c, len(pending)
		}
		c, _ := start()
		<-time.After(time.Minute)
		c.skew.Add(int64(-time.Hour)) // So the clock seems to have been set ahead.
		if first, second := c.TakeJump(), c.TakeJump(); first != time.Hour || second != 0 {
			t.Errorf("the jumps are %v and %v", first, second)
		}
		c, pending := start()
		if jumps != 1 || pending != 1 {
			t.Errorf("%d jumps were reported, and %d are pending after a start", jumps, pending)
		}
		c.Settle(c.History())
		if _, pending := start(); pending != 0 {
			t.Error("a jump that was settled is pending again")
		}
	})
}
