package disk

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/store"
)

func TestAGroupIsPatientIfAllItsTransactionsAre(t *testing.T) {
	t.Parallel()
	patient, other := work{tx: &store.Tx{Patient: true}}, work{tx: new(store.Tx)}
	if !(&group{works: []work{patient}}).isPatient() ||
		(&group{works: []work{patient, other}}).isPatient() {
		t.Error("a group is patient if and only if all its transactions are")
	}
}

func TestLazyWritesAreHandedOverAtOnceAndSyncedLater(t *testing.T) {
	t.Parallel()
	// Each letter is a second. A write is ordinary, patient or urgent. A step hands over or syncs.
	for _, c := range []struct {
		delay         time.Duration
		writes, steps string
	}{
		{0, "o.oo", "s.ss"},
		{0, "p.................", "..............s..."},
		{0, "p.o...............", "..s..............."},
		{3 * time.Second, "o....ooooo..", "h.s..hhshhs."},
		{3 * time.Second, "ou...", "hs..."},
		{20 * time.Second, "p....................", "...................s."},
	} {
		var l lazyWrites
		l.init(c.delay)
		var steps []byte
		for _, write := range c.writes {
			l.hasOrdinary.Store(write == 'o')
			l.hasPatient.Store(write == 'p')
			l.hasUrgent.Store(write == 'u')
			steps = append(steps, ".hs"[l.tick()])
		}
		if string(steps) != c.steps {
			t.Errorf("after %s with a delay of %v: %s, want %s", c.writes, c.delay, steps, c.steps)
		}
	}
}

func openLazy(t *testing.T, fs vfs.FS) *Store {
	t.Helper()
	s, err := Open("store", Options{FS: fs, LazySync: time.Hour})
	if err == nil {
		err = s.Start(func([]any) {}, store.Recovery{})
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func putValue(t *testing.T, s *Store, key string, wait bool) {
	t.Helper()
	commitNow(t, s, func(tx *store.Tx) {
		tx.Wait = wait
		if err := tx.Put("table", key, make([]byte, 3000)); err != nil {
			t.Error(err)
		}
	})
}

// commitNow returns when a transaction is done.
func commitNow(t *testing.T, s *Store, fill func(*store.Tx)) {
	t.Helper()
	done := make(chan error, 1)
	tx := &store.Tx{Done: func(err error) { done <- err }}
	fill(tx)
	s.Commit(tx)
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// hasAfterCrash reports whether a key survives a crash that keeps a part of the unsynced pages.
func hasAfterCrash(t *testing.T, fs *vfs.MemFS, key string, percent int, seed uint64) bool {
	t.Helper()
	s := openLazy(t, fs.CrashClone(vfs.CrashCloneCfg{
		UnsyncedDataPercent: percent, RNG: rand.New(rand.NewPCG(seed, 0)),
	}))
	_, found, err := s.Get("table", key)
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func TestWhatIsHandedOverSurvivesAKillAndItsHolesAreNoDamage(t *testing.T) {
	t.Parallel()
	fs := vfs.NewCrashableMem()
	s := openLazy(t, fs)
	putValue(t, s, "acknowledged", true)
	syncs := s.Stats().Syncs
	for i := range 50 {
		putValue(t, s, fmt.Sprint(i), false)
		if err := s.handOverLog(); err != nil {
			t.Fatal(err)
		}
	}
	// One may meet the call of the store's own timer.
	if more := s.Stats().Syncs - syncs; more > 1 {
		t.Errorf("handing over has caused %d syncs", more)
	}
	if !hasAfterCrash(t, fs, "49", 100, 0) {
		t.Error("the last write has not reached the system")
	}
	for seed := range uint64(5) {
		if !hasAfterCrash(t, fs, "acknowledged", 50, seed) {
			t.Errorf("seed %d: a power cut has lost what was acknowledged", seed)
		}
	}
}

func TestASyncIsNotLeftOutWhileSomebodyWaitsForIt(t *testing.T) {
	t.Parallel()
	fs := vfs.NewCrashableMem()
	s := openLazy(t, fs)
	putValue(t, s, "first", true)
	s.fs.isHandingOver.Store(true)
	putValue(t, s, "acknowledged", true)
	if !hasAfterCrash(t, fs, "acknowledged", 0, 0) {
		t.Error("a commit was done without a sync")
	}
	putValue(t, s, "lazy", false)
	if err := s.Sync(); err != nil || !hasAfterCrash(t, fs, "lazy", 0, 0) {
		t.Errorf("Sync has not synced: %v", err)
	}
}
