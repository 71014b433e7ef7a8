package wheel

import (
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// wheelTime is when the wheels of these tests begin to turn.
var wheelTime = time.Unix(1_000_000, 0)

// conn is a connection as far as a Wheel knows it.
type conn struct {
	Entry
	keepAlive time.Duration
	lastSeen  time.Time
}

func (c *conn) TimeLeft(now time.Time) time.Duration { return c.keepAlive - now.Sub(c.lastSeen) }

func (*conn) TimedOut() {}

func (w *Wheel) add(c *conn, d time.Duration) { w.Add(&c.Entry, c, d) }

func (w *Wheel) remove(c *conn) { w.Remove(&c.Entry) }

// late ticks, and returns the connections that have no time left.
func (w *Wheel) late(now time.Time) (all []*conn) {
	for _, owner := range w.tick(now, nil) {
		all = append(all, owner.(*conn))
	}
	return all
}

// heard returns a connection with a keep alive, whose client has sent its last packet after the
// given time.
func heard(keepAlive, after time.Duration) *conn {
	c := &conn{keepAlive: keepAlive}
	c.hears(after)
	return c
}

func (c *conn) hears(after time.Duration) { c.lastSeen = wheelTime.Add(after) }

// turn ticks for some seconds, and returns the second at which each connection was late.
func (w *Wheel) turn(t *testing.T, seconds int, each func(second int)) map[*conn]int {
	t.Helper()
	late := map[*conn]int{}
	for s := 1; s <= seconds; s++ {
		if each != nil {
			each(s)
		}
		for _, c := range w.late(wheelTime.Add(time.Duration(s) * time.Second)) {
			if _, again := late[c]; again || c.next != nil {
				t.Fatalf("second %d: a connection is late again, or still in the wheel", s)
			}
			late[c] = s
		}
	}
	return late
}

func TestWheelReportsASilentConnectionInTheRightSecond(t *testing.T) {
	t.Parallel()
	w := New()
	want := map[*conn]int{}
	for _, k := range []struct {
		keepAlive time.Duration
		second    int
	}{
		{0, 1},
		{time.Millisecond, 1},
		{time.Second, 1},
		{1500 * time.Millisecond, 2},
		{15 * time.Second, 15},
		{15 * time.Second, 15},
		{127 * time.Second, 127},
		{128 * time.Second, 128},
		{129 * time.Second, 129},
		{300 * time.Second, 300},
		{98302500 * time.Millisecond, 98303}, // one and a half times 65,535 s
	} {
		c := heard(k.keepAlive, 0)
		w.add(c, k.keepAlive)
		want[c] = k.second
	}
	got := w.turn(t, 100_000, nil)
	for c, second := range want {
		if got[c] != second {
			t.Errorf("a keep alive of %v: late in second %d, want %d", c.keepAlive, got[c], second)
		}
	}
	if !w.isEmpty() {
		t.Error("the wheel is not empty")
	}
}

func TestWheelCountsFromTheLastPacket(t *testing.T) {
	t.Parallel()
	w := New()
	c := heard(15*time.Second, 0)
	w.add(c, c.keepAlive)
	got := w.turn(t, 100, func(second int) {
		if second == 10 || second == 20 {
			c.hears(time.Duration(second)*time.Second - 500*time.Millisecond)
		}
	})
	if got[c] != 35 { // 19.5 and 15 seconds
		t.Errorf("late in second %d, want 35", got[c])
	}
}

// Connections are added, get packets and are removed at random. The wheel must report each one in
// the first second after its keep alive has passed since its last packet.
func TestWheelReportsConnectionsThatComeAndGoInTime(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(5, 6))
	w := New()
	in := map[*conn]bool{}
	last := map[*conn]time.Duration{}
	check := func(second int, late []*conn) {
		now := time.Duration(second) * time.Second
		for c := range in {
			if isLate := slices.Contains(late, c); isLate != (now-last[c] >= c.keepAlive) {
				t.Fatalf("second %d: silent for %v of %v, late is %v",
					second, now-last[c], c.keepAlive, isLate)
			} else if isLate {
				delete(in, c)
			}
		}
		if w.count != len(in) || w.isEmpty() != (len(in) == 0) {
			t.Fatalf("second %d: %d connections in the wheel, want %d", second, w.count, len(in))
		}
	}
	for second := range 2000 {
		now := time.Duration(second) * time.Second
		for range random.IntN(4) {
			c := heard(time.Duration(1+random.IntN(300_000))*time.Millisecond, now)
			w.add(c, c.keepAlive)
			in[c], last[c] = true, now
		}
		for c := range in {
			switch random.IntN(100) {
			case 0:
				w.remove(c)
				w.remove(c) // the wheel does not have it any more
				delete(in, c)
			case 1, 2:
				last[c] = now + time.Duration(random.IntN(1000))*time.Millisecond
				c.hears(last[c])
			}
		}
		late := w.late(wheelTime.Add(now + time.Second))
		for _, c := range late {
			if !in[c] {
				t.Fatalf("second %d: one that has gone is late", second+1)
			}
		}
		check(second+1, late)
	}
}

func TestWheelKeepsTheOtherConnectionsOfASlot(t *testing.T) {
	t.Parallel()
	for gone := range 3 {
		w := New()
		conns := []*conn{heard(time.Second, 0), heard(time.Second, 0), heard(time.Second, 0)}
		for _, c := range conns {
			w.add(c, time.Second)
		}
		w.remove(conns[gone])
		got := w.turn(t, 1, nil)
		for i, c := range conns {
			if _, late := got[c]; late == (i == gone) {
				t.Errorf("without %d: %d late is %v", gone, i, late)
			}
		}
	}
}

func TestWheelIsWokenOnlyByItsFirstConnection(t *testing.T) {
	t.Parallel()
	w := New()
	first, second := heard(time.Second, 0), heard(time.Second, 0)
	told := func() bool {
		select {
		case <-w.wake:
			return true
		default:
			return false
		}
	}
	for range 2 {
		w.add(first, time.Second)
		if !told() {
			t.Error("the first connection is not told of")
		}
		w.add(second, time.Second)
		if told() {
			t.Error("the second connection is told of")
		}
		w.remove(first)
		w.remove(second)
	}
	for range 2 { // no goroutine receives, and add does not wait
		w.add(first, time.Second)
		w.remove(first)
	}
}

// The wheel's goroutine turns it each second while a connection is in it, and sleeps otherwise.
func TestWheelStopsWhileNoClientIsConnected(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := New()
		go w.Run(t.Context())
		turned := func() int {
			synctest.Wait()
			w.mu.Lock()
			defer w.mu.Unlock()
			return w.now
		}
		<-time.After(time.Minute)
		if n := turned(); n != 0 {
			t.Errorf("%d seconds of an empty wheel", n)
		}
		c := &conn{keepAlive: time.Hour, lastSeen: time.Now()}
		w.add(c, c.keepAlive)
		<-time.After(10*time.Second + time.Second/2)
		if n := turned(); n != 10 {
			t.Errorf("turned %d times in 10.5 s, want 10", n)
		}
		w.remove(c)
		<-time.After(time.Minute)
		if n := turned(); n > 11 {
			t.Errorf("turned on to %d without a connection, want 11 at most", n)
		}
	})
}
