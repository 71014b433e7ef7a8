package sessiontable

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/uniomq/unio/mqtt"
)

type session struct {
	key   string
	state State
}

func (s *session) Key() string   { return s.key }
func (s *session) State() *State { return &s.state }

type table struct{ Table[*session] }

// inTable runs a test with an empty table, in virtual time. At the end it checks that no
// goroutine waits any more.
func inTable(t *testing.T, test func(t *testing.T, r *table)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var r table
		r.Init(func(key string) *session { return &session{key: key} })
		test(t, &r)
		synctest.Wait()
		for i := range r.shards {
			if n := len(r.shards[i].waiting); n > 0 {
				t.Errorf("%d sessions are still waited for", n)
			}
		}
	})
}

// acquisition is what acquire has returned, once done.
type acquisition struct {
	sub   *session
	fresh bool
	err   error
	done  bool
}

// mustAcquire acquires a session that no goroutine holds.
func (r *table) mustAcquire(t *testing.T, key string, wantFresh bool) *session {
	t.Helper()
	got := r.acquiring(t.Context(), key)
	if !got.done || got.err != nil || got.fresh != wantFresh {
		t.Fatalf("%+v; want a session with fresh %v", got, wantFresh)
	}
	return got.sub
}

// acquiring begins to acquire a session, and returns when it is acquired or waited for.
func (r *table) acquiring(ctx context.Context, key string) *acquisition {
	got := new(acquisition)
	go func() {
		got.sub, got.fresh, got.err = r.Acquire(ctx, key)
		got.done = true
	}()
	synctest.Wait()
	return got
}

// holding begins to hold a session; what it returns is 0 while that waits, 1 when it is held, and
// -1 when the session has ended.
func (r *table) holding(sub *session) *int {
	got := new(int)
	go func() {
		if r.Hold(sub) {
			*got = 1
			return
		}
		*got = -1
	}()
	synctest.Wait()
	return got
}

func (r *table) releaseAndWait(sub *session) {
	r.Release(sub)
	synctest.Wait()
}

func TestTheTableLetsOneGoroutineHoldASession(t *testing.T) {
	t.Parallel()
	inTable(t, func(t *testing.T, r *table) {
		sub := r.mustAcquire(t, "a", true)
		other := r.mustAcquire(t, "b", true)
		if sub.key != "a" || other.key != "b" || r.Find("a") != sub || r.Find("b") != other ||
			r.Find("c") != nil {
			t.Error("a session is not found by its key")
		}
		next := r.acquiring(t.Context(), "a")
		if next.done {
			t.Fatal("two hold one session")
		}
		r.releaseAndWait(sub)
		if !next.done || next.sub != sub || next.fresh || next.err != nil {
			t.Errorf("%+v; want the session, which is not fresh", next)
		}
		r.Release(sub)
		r.mustAcquire(t, "a", false)
		first, second := r.holding(sub), r.holding(sub)
		for i, want := range [][2]int{{0, 0}, {1, 0}, {1, 1}} {
			if i > 0 {
				r.releaseAndWait(sub)
			}
			if *first != want[0] || *second != want[1] {
				t.Fatalf("after %d releases: %d, %d; want %v", i, *first, *second, want)
			}
		}
		r.releaseAndWait(sub)
		brief, next := r.holding(sub), r.acquiring(t.Context(), "a")
		if *brief != 1 || next.done {
			t.Errorf(
				"%d, %+v; want a session that is held for a moment, and a connection that waits",
				*brief, next)
		}
		r.releaseAndWait(sub)
	})
}

func TestOnlyTheNewestConnectionWaitsForASession(t *testing.T) {
	t.Parallel()
	inTable(t, func(t *testing.T, r *table) {
		sub := r.mustAcquire(t, "a", true)
		older := r.acquiring(t.Context(), "a")
		newer := r.acquiring(t.Context(), "a")
		if !older.done || !errors.Is(older.err, ErrSuperseded) ||
			!errors.Is(older.err, mqtt.ServerBusy) || older.sub != nil {
			t.Errorf("%+v; want errSuperseded", older)
		}
		if newer.done {
			t.Fatalf("%+v while the session is held", newer)
		}
		r.releaseAndWait(sub)
		if !newer.done || newer.sub != sub {
			t.Errorf("%+v; want the session", newer)
		}
	})
}

func TestTheTableServesBriefHoldersInOrderAndBeforeAConnection(t *testing.T) {
	t.Parallel()
	inTable(t, func(t *testing.T, r *table) {
		sub := r.mustAcquire(t, "a", true)
		connection := r.acquiring(t.Context(), "a")
		first, second := r.holding(sub), r.holding(sub)
		for i, want := range []struct {
			first, second int
			connection    bool
		}{{0, 0, false}, {1, 0, false}, {1, 1, false}, {1, 1, true}} {
			if i > 0 {
				r.releaseAndWait(sub)
			}
			if *first != want.first || *second != want.second ||
				connection.done != want.connection {
				t.Fatalf("after %d releases: %d, %d, %v; want %+v",
					i, *first, *second, connection.done, want)
			}
		}
		r.Release(sub)
		if got := r.holding(sub); *got != 1 {
			t.Error("a session that nobody holds cannot be held")
		}
	})
}

func TestTheTableGivesAFreshSessionAfterAnEnd(t *testing.T) {
	t.Parallel()
	inTable(t, func(t *testing.T, r *table) {
		sub := r.mustAcquire(t, "a", true)
		brief, connection := r.holding(sub), r.acquiring(t.Context(), "a")
		r.Remove(sub)
		synctest.Wait()
		if r.Find("a") != nil {
			t.Error("an ended session is found")
		}
		if *brief != 0 || connection.done {
			t.Error("an ended session is given up before its holder releases it")
		}
		r.releaseAndWait(sub)
		if *brief != -1 {
			t.Errorf("who waited for the ended session got %d, want -1", *brief)
		}
		if !connection.done || connection.sub == sub || !connection.fresh ||
			r.Find("a") != connection.sub {
			t.Fatalf("%+v; want a fresh session", connection)
		}
		if got := r.holding(sub); *got != -1 {
			t.Error("an ended session can be held")
		}
		if got := r.holding(connection.sub); *got != 0 {
			t.Error("the fresh session is not held by its connection")
		}
		r.releaseAndWait(connection.sub)
		r.Release(connection.sub)
	})
}

func TestTheTableRenewsASessionForItsHolder(t *testing.T) {
	t.Parallel()
	inTable(t, func(t *testing.T, r *table) {
		sub := r.mustAcquire(t, "a", true)
		brief, connection := r.holding(sub), r.acquiring(t.Context(), "a")
		r.Remove(sub)
		fresh := r.Renew(sub)
		synctest.Wait()
		again := r.holding(fresh)
		if fresh == sub || r.Find("a") != fresh {
			t.Error("the renewed session is not found")
		}
		if *brief != -1 || connection.done {
			t.Errorf("brief %d, connection %+v; want -1, and a connection that waits",
				*brief, connection)
		}
		if *again != 0 {
			t.Error("the renewed session is not held by who renewed it")
		}
		r.releaseAndWait(fresh)
		r.releaseAndWait(fresh) // by the brief holder
		if !connection.done || connection.sub != fresh || connection.fresh {
			t.Errorf("%+v; want the renewed session", connection)
		}
	})
}

func TestTheTableWaitsNoLongerThanTheContext(t *testing.T) {
	t.Parallel()
	inTable(t, func(t *testing.T, r *table) {
		sub := r.mustAcquire(t, "a", true)
		ctx, cancel := context.WithCancel(t.Context())
		gone := r.acquiring(ctx, "a")
		cancel()
		synctest.Wait()
		if !gone.done || !errors.Is(gone.err, context.Canceled) {
			t.Fatalf("%+v; want the end of the context", gone)
		}
		r.Release(sub)
		r.mustAcquire(t, "a", false)
	})
}

// If a turn comes at the same time as the end of the context, acquire takes the turn. Otherwise no
// goroutine would release the session.
func TestTheTableLosesNoTurnAtTheEndOfTheContext(t *testing.T) {
	t.Parallel()
	inTable(t, func(t *testing.T, r *table) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		sub := r.mustAcquire(t, "a", true)
		for range 32 { // select takes any of two that are ready
			sh := r.shardOf("a")
			ch := sh.waitersOf("a").supersede()
			r.Release(sub)
			if got, err := sh.await(ctx, "a", ch); got.session != sub || err != nil {
				t.Fatalf("%v, %v; want the session", got, err)
			}
		}
	})
}

func TestTheTableKeepsNothingOfEndedSessions(t *testing.T) {
	t.Parallel()
	inTable(t, func(t *testing.T, r *table) {
		sub := r.mustAcquire(t, "a", true)
		r.Remove(sub)
		r.Release(sub)
		if n := len(r.shardOf("a").byKey); n != 0 {
			t.Errorf("%d sessions after the end of the only one", n)
		}
		r.Release(r.mustAcquire(t, "a", true))
		r.mustAcquire(t, "a", false)
	})
}
