package disk_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
	"github.com/uniomq/unio/store/storetest"
	"github.com/uniomq/unio/store/wire"
)

// onlyOwner is a store with a Replicator that has only this store, and gives it all shards.
type onlyOwner struct {
	*disk.Store
	log *loopback
}

// loopback is a Replicator for one store. Its log survives everything.
type loopback struct {
	mu      sync.Mutex
	s       *disk.Store
	epoch   uint64
	entries [store.Shards][][]byte
	before  atomic.Pointer[func()] // is called before each proposal
}

func (l *loopback) Propose(shard byte, entry []byte) {
	if fn := l.before.Load(); fn != nil {
		(*fn)()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries[shard] = append(l.entries[shard], entry)
	l.s.Apply(shard, uint64(len(l.entries[shard])), entry)
}

// Start implements store.Store. It returns when the store owns all shards.
func (o *onlyOwner) Start(wake func([]any), r store.Recovery) error {
	var open sync.WaitGroup
	open.Add(store.Shards)
	r.Gained = func(byte, uint64) { open.Done() }
	if retained := r.Retained; retained != nil {
		r.RetainedOf = func(_ byte, all []*store.Message) {
			for _, m := range all {
				if err := retained(m); err != nil {
					panic(err)
				}
			}
		}
	}
	if err := o.Store.Start(wake, r); err != nil {
		return err
	}
	o.log.mu.Lock()
	o.log.epoch++
	for shard, entries := range o.log.entries {
		for i := int(o.Applied(byte(shard))); i < len(entries); i++ {
			o.Apply(byte(shard), uint64(i+1), entries[i])
		}
	}
	o.log.mu.Unlock()
	for shard := range store.Shards {
		o.Gain(byte(shard), o.log.epoch, r.Now)
	}
	open.Wait()
	return nil
}

// replicated is a machine whose store has a Replicator.
type replicated struct {
	machine
	log *loopback
}

func newReplicated() storetest.Machine {
	return replicated{machine{fs: vfs.NewCrashableMem()}, new(loopback)}
}

func (m replicated) Open(t *testing.T) store.Store {
	m.log.s = openReplica(t, m.fs, m.log)
	return &onlyOwner{m.log.s, m.log}
}

func openReplica(t *testing.T, fs vfs.FS, r disk.Replicator) *disk.Store {
	return openWith(t, "store", disk.Options{
		FS: fs, Failed: func(err error) { t.Error(err) }, Replicator: r,
	})
}

var _ storetest.ShardedMachine = replicated{}

func (m replicated) BeforeProposal(fn func()) { m.log.before.Store(&fn) }

func (m replicated) Crash(r *rand.Rand) storetest.Machine {
	m.log.mu.Lock()
	defer m.log.mu.Unlock()
	log := &loopback{epoch: m.log.epoch}
	for shard, entries := range m.log.entries {
		log.entries[shard] = slices.Clone(entries)
	}
	if testenv.Sample(true, false) { // Pebble searches these long records for a flipped bit
		all := vfs.CrashCloneCfg{UnsyncedDataPercent: 100 * r.IntN(2), RNG: r}
		return replicated{machine{fs: m.fs.CrashClone(all)}, log}
	}
	return replicated{m.machine.Crash(r).(machine), log}
}

func TestAStoreWithAReplicatorPassesTheStoreTests(t *testing.T) {
	t.Parallel()
	storetest.Run(t, func(t *testing.T) store.Store { return newReplicated().Open(t) })
}

func TestAStoreWithAReplicatorSurvivesCloseAndCrash(t *testing.T) {
	t.Parallel()
	storetest.RunPersistent(t, newReplicated)
}

// A store does nothing that an entry of a newer program says, and stops. The newer program goes on.
func TestAnEntryOfANewerProgramStopsTheStore(t *testing.T) {
	t.Parallel()
	fs := vfs.NewCrashableMem()
	failed := make(chan error, 1)
	open := func() *disk.Store {
		s := openWith(t, "store", disk.Options{
			FS: fs, Replicator: new(loopback), Failed: func(err error) { failed <- err },
		})
		startStore(t, s, store.Recovery{})
		return s
	}
	s := open()
	const shard = 3
	s.Apply(shard, 1, nil)
	if err := errors.Join(s.Settle(), s.Sync()); err != nil {
		t.Fatal(err)
	}
	s.Apply(shard, 2, []byte{byte(wire.Newest() + 1), 1, 0})
	var unknown wire.LevelError
	if err := <-failed; !errors.As(err, &unknown) || int(unknown) != wire.Newest()+1 {
		t.Errorf("the store has failed with %v, want a LevelError", err)
	}
	fs = fs.CrashClone(vfs.CrashCloneCfg{
		UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1)),
	})
	closed(t, s)
	s = open()
	if at := s.Applied(shard); at != 1 {
		t.Errorf("the shard is at the entry %d, want 1", at)
	}
	closed(t, s)
}

func TestADamagedEntryStopsTheStore(t *testing.T) {
	t.Parallel()
	failed := make(chan error, 1)
	s := openWith(t, "store", disk.Options{
		FS: vfs.NewMem(), Replicator: new(loopback), Failed: func(err error) { failed <- err },
	})
	startStore(t, s, store.Recovery{})
	defer func() { _ = s.Close() }() // it has failed
	const level, epoch, number, commands = 1, 1, 0, 0
	s.Apply(3, 1, []byte{level, epoch, number, commands, 1, byte(store.Remove), 1, 0})
	const want = "store has failed: entry 1 in the log of shard 3: from byte 3: " +
		"malformed value; run 'unio db salvage'"
	if err := <-failed; !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %s", err, want)
	}
}

// silent is a Replicator that loses all entries while it is on.
type silent struct {
	loopback
	on atomic.Bool
}

func (l *silent) Propose(shard byte, entry []byte) {
	if !l.on.Load() {
		l.loopback.Propose(shard, entry)
	}
}

func TestWhatWaitsForTheLogGetsTheErrorOfAFailedStore(t *testing.T) {
	t.Parallel()
	log := new(silent)
	log.s = openWith(t, "store", disk.Options{FS: vfs.NewMem(), Replicator: log})
	s := &onlyOwner{log.s, &log.loopback}
	if err := s.Start(func([]any) {}, store.Recovery{}); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close() }() // it has failed
	log.on.Store(true)
	results := make(chan error, 2)
	tx := &store.Tx{Wait: true, Done: func(err error) { results <- err }}
	if err := tx.Put("table", "key", []byte("value")); err != nil {
		t.Fatal(err)
	}
	s.Commit(tx)
	s.Attach(t.Context(), store.Attach{ClientID: "c", Keep: true, Expiry: 60},
		func(_ store.Attached, err error) { results <- err })
	if err := s.Settle(); err != nil {
		t.Fatal(err)
	}

	s.Apply(0, 100, []byte{byte(wire.Newest() + 1), 1, 0})
	for range cap(results) {
		select {
		case err := <-results:
			if _, failed := errors.AsType[wire.LevelError](err); !failed {
				t.Errorf("got %v, want the failure of the store", err)
			}
		case <-time.After(10 * time.Second):
			t.Fatal("a call still waits")
		}
	}
}

// The followers apply a proposed Attach whatever becomes of its context, so the owner must, too.
func TestAnAttachWhoseContextEndsAfterItsProposalLeavesTheReplicasEqual(t *testing.T) {
	t.Parallel()
	m := newReplicated().(replicated)
	s := m.Open(t)
	defer s.Close()
	startStore(t, s, store.Recovery{})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	m.BeforeProposal(cancel)
	done := make(chan error, 1)
	s.Attach(ctx, store.Attach{ClientID: "c", Keep: true, Expiry: 100},
		func(_ store.Attached, err error) { done <- err })
	if err := <-done; err != nil {
		t.Errorf("the Attach has failed, although it was proposed: %v", err)
	}
	shard := store.ShardOf(store.Key("c", ""))
	follower := openReplica(t, vfs.NewMem(), new(loopback))
	defer follower.Close()
	startStore(t, follower, store.Recovery{})
	for i, entry := range m.log.entries[shard] {
		follower.Apply(shard, uint64(i+1), entry)
	}
	want, _, errOfOwner := m.log.s.Hash(shard)
	got, _, errOfFollower := follower.Hash(shard)
	if err := errors.Join(errOfOwner, errOfFollower); err != nil || got != want {
		t.Errorf("the follower has %x, and the owner %x: %v", got, want, err)
	}
}
