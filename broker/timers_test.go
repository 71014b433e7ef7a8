package broker

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAConnectedSessionHasNoTimer(t *testing.T) {
	t.Parallel()
	sessions := &Make().sessions
	sessions.setTimer(new(subscriber), time.Unix(1, 0))
	if sub, _ := sessions.timers.Next(time.Unix(2, 0)); sub != nil {
		t.Error("a session whose client is connected became due")
	}
}

// The goroutine of the timers sleeps until the earliest time, even if that time is set while it
// sleeps.
func TestTimersWakeAtTheEarliestTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := Make()
		sessions, began := &b.sessions, time.Now()
		b.wg.Go(sessions.runTimers)
		keys := []string{"late", "soon", "between"}
		due := []time.Duration{3 * time.Hour, time.Minute, 2 * time.Hour}
		for i, key := range keys {
			sub, _, _ := sessions.Acquire(t.Context(), key)
			sub.away.Store(&away{due: began.Add(due[i])})
			sessions.setTimer(sub, began.Add(due[i]))
			sessions.Release(sub)
			synctest.Wait()
		}
		for time.Since(began) < 4*time.Hour {
			<-time.After(time.Minute)
			synctest.Wait()
			for i, key := range keys {
				if exists := sessions.Find(key) != nil; exists != (time.Since(began) < due[i]) {
					t.Fatalf("%s exists after %v: %t", key, time.Since(began), exists)
				}
			}
		}
		b.cancel()
		b.wg.Wait()
	})
}
