package routing

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestSubscriptionsThatComeDuringARoundShareTheNextOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := sender()
		var announced atomic.Int64
		announce := func() { n.Announced(func() { announced.Add(1) }) }
		answerOneRound := func(want int64) {
			t.Helper()
			asked := takeSent(n, 2, frameSubscribeBarrier)
			if len(asked) != 1 {
				t.Fatalf("%d rounds have begun", len(asked))
			}
			for node := range uint64(2) {
				receive(t, n, node+1, append([]byte{frameBarrierAck}, asked[0][1:]...))
			}
			if got := announced.Load(); got != want {
				t.Fatalf("%d subscriptions are announced, want %d", got, want)
			}
		}
		for range 100 {
			announce()
		}
		answerOneRound(1) // The later filters may have followed this round's frame.
		<-time.After(n.announcements.roundGap())
		synctest.Wait()
		answerOneRound(100)
		announce() // No round is open, so it does not wait.
		answerOneRound(101)
	})
}
