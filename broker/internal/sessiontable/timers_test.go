package sessiontable

import (
	"math/rand/v2"
	"testing"
	"time"
)

func wasWoken(t *Timers) bool {
	select {
	case <-t.Changed():
		return true
	default:
		return false
	}
}

// Sessions are set, set again and taken out at random. Each comes when it is due, in order.
func TestTimersReturnSessionsInOrder(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(3, 4))
	began := time.Unix(1_000_000, 0)
	for range 20 {
		timers := NewTimers()
		due := map[*Timer]time.Time{}
		subs := make([]*Timer, 50)
		for i := range subs {
			subs[i] = new(Timer)
		}
		for range 300 {
			sub, at := subs[random.IntN(len(subs))],
				began.Add(time.Duration(1+random.IntN(100))*time.Second)
			if random.IntN(3) == 0 {
				at = time.Time{}
				delete(due, sub)
			} else {
				due[sub] = at
			}
			timers.Set(sub, sub, at)
		}
		drainTimers(t, timers, due, began)
	}
}

// drainTimers calls next, and moves the time on as next says, until no session is left.
func drainTimers(t *testing.T, timers *Timers, due map[*Timer]time.Time, now time.Time) {
	t.Helper()
	for len(due) > 0 {
		next, wait := timers.Next(now)
		sub, _ := next.(*Timer)
		if sub == nil {
			if wait <= 0 {
				t.Fatalf("wait for %v", wait)
			}
			for _, at := range due {
				if at.Before(now.Add(wait)) {
					t.Fatalf("next waits %v, beyond a session that is due in %v", wait, at.Sub(now))
				}
			}
			now = now.Add(wait)
			continue
		}
		if at, ok := due[sub]; !ok || at.After(now) || sub.index != 0 {
			t.Fatalf("a session is given at %v that is due at %v (%v), index %d",
				now, at, ok, sub.index)
		}
		delete(due, sub)
	}
	if sub, wait := timers.Next(now.Add(time.Hour)); sub != nil || wait <= 0 {
		t.Errorf("%v, %v from empty timers", sub, wait)
	}
}

func TestTimersAreWokenOnlyByAnEarlierTime(t *testing.T) {
	t.Parallel()
	timers := NewTimers()
	a, b := new(Timer), new(Timer)
	for i, step := range []struct {
		sub  *Timer
		at   int64
		want bool
	}{
		{a, 100, true},
		{b, 200, false},
		{b, 50, true},
		{b, 300, false},
		{a, 90, true},
		{a, 0, false},
	} {
		at := time.Unix(step.at, 0)
		if step.at == 0 {
			at = time.Time{}
		}
		timers.Set(step.sub, step.sub, at)
		if wasWoken(timers) != step.want {
			t.Errorf("step %d: told is %v, want %v", i, !step.want, step.want)
		}
	}
	timers.Set(a, a, time.Unix(20, 0))
	timers.Set(b, b, time.Unix(10, 0)) // nobody has listened: it does not wait
}
