// Package disk is the store that keeps its data on a disk. What was committed is there after kill
// -9. It is also there after a power cut, unless Options.Sync delays the syncs. It keeps its state
// in Pebble, a key-value library. Only one process can use a folder at a time.
//
// # How a commit works
//
// Commit and Attach only put work into a queue. The committer is one goroutine. It takes everything
// from the queue, applies it in order to the totals in memory and to one batch, and gives the batch
// to Pebble's log. The completer is another goroutine. It waits for the sync that makes the batch
// durable. Then it makes the batch's deliveries visible, wakes the owners and calls Done, in order.
// During one sync the next batch fills. So one sync serves all callers that wait for it (group
// commit).
//
// SetSent, Settle and ClearWill do not ask for a sync. If they are lost, a message is sent once
// more, with DUP. They need not even wake the committer (deferred.go). The log is sequential, so
// only commands at its end can be lost. A transaction that need not survive (store.Tx.Wait) does
// not ask for a sync either. The system gets all of these within a second, unless they are
// store.Tx.Patient, and they are synced within Options.LazySync (lazy.go).
//
// # What is in memory
//
// The store has a record of each session in memory, and the length of each queue.
// It also has a window of the queue of each attached session. When the owner comes near the
// end of the window, other goroutines read the rest from the disk. At the start, the store reads
// the retained messages once, but does not keep them in memory. It reads a value of a table when
// somebody asks for it.
//
// # What is on the disk
//
// See keys.go. Each delivery in a queue has one key, which is written once and deleted once. So
// most messages for connected clients never get further than the log and the memory table. A
// message for several sessions is stored once, as a body. The entries of the queues refer to the
// body (body.go). The room of deleted data is given back within seconds (reclaim.go).
//
// # Other uses of a store
//
// Import, Restore and Salvage create a store. Reader reads a store that no process has open. Backup
// copies an open store. ListenForBackups starts a goroutine that answers calls of AskBackup in
// other processes until Close. Each call gets one more goroutine.
//
// # Failure
//
// When a write or a sync fails, the store has failed for good. All waiting calls and all later
// calls get the error, because the content of the disk is unknown until it is read again. The store
// calls Options.Failed, which should end the process. A lack of space or of file descriptors is not
// a failure: see Full and Stalled.
package disk

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/internal/lib/pipe"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/internal/storage/integrity"
	"github.com/uniomq/unio/internal/storage/spool"
	"github.com/uniomq/unio/store"
)

// ErrInUse means that another process has the folder open.
var ErrInUse = errors.New("the store is in use by another process")

// Sync says when written data is forced to the disk.
type Sync uint8

// The ways of syncing.
const (
	SyncAlways Sync = iota // before anything is acknowledged
	// each Options.Interval: a power cut may lose what was acknowledged after the last sync
	SyncInterval
	// when the system does it, mostly within 30 s: a power cut may lose more, kill -9 loses nothing
	SyncNever
)

// libraryFormat returns the version of Pebble's format for new folders. Since WALSyncChunks the log
// says how far it was synced. So the store can distinguish damage before that point from a torn
// end, and refuses to open. If syncs are delayed, the log would say what is not true, so the folder
// gets an older format.
func (s Sync) libraryFormat() pebble.FormatMajorVersion {
	if s == SyncAlways {
		return pebble.FormatValueSeparation
	}
	return pebble.FormatColumnarBlocks
}

// Options configure a Store. The zero value is the safest.
type Options struct {
	Sync     Sync
	Interval time.Duration // between two syncs with SyncInterval
	// LazySync is how long a write may stay without a sync if nobody waits for it, in whole
	// seconds. 0 means one second. The system gets such a write within a second anyway.
	LazySync time.Duration
	// Reserve is the number of bytes that must stay free on the volume. 0 means 64 MiB, or half of
	// a volume that is smaller than 128 MiB.
	Reserve uint64
	Log     *slog.Logger // nil: none
	Failed  func(error)  // called once when the store has failed
	FS      vfs.FS       // nil: the file system of the operating system
	// Replicator connects processes that have the same shards. nil: there is only one
	Replicator Replicator
	// Answers are what other processes may ask the broker, by the question: see Ask. Each function
	// writes the answer, and may be called at any time.
	Answers map[string]func(io.Writer) error
	// MountPoints and Progress are used if Open converts the store: see NewFolder.
	MountPoints MountPoints
	Progress    func(written, all int)
	// Tables are checked by Open.
	Tables Tables
	// MemoryLimit is how many bytes the whole process may use. The store takes an eighth of them
	// for its memory tables and its cache, from 1 to 64 MiB. 0 means no limit, and 16 MiB.
	MemoryLimit int64
	// ManyValues says that tables are large, and often read by key. The files then get Bloom
	// filters, and without a MemoryLimit the store takes 64 MiB.
	ManyValues bool
}

// Store implements store.Store.
type Store struct {
	o    Options
	dir  string
	fs   *syncFS
	db   *pebble.DB
	lock *pebble.Lock
	log  *slog.Logger

	progress *integrity.Tracker

	// These belong to the committer.
	machine   machine
	proposer  proposer // It is used only with a Replicator.
	postponed []work   // It did not fit into the last group.

	windows  table
	wake     func([]any)
	recovery store.Recovery
	opened   [store.Shards]atomic.Bool   // with a Replicator: the shards that can be used here
	applied  [store.Shards]atomic.Uint64 // see Applied
	epochs   [store.Shards]uint64        // see Epoch
	counted  chan struct{}               // closed when bodies and queues are counted
	changes  pipe.Pipe[change]           // with a Replicator
	work     pipe.Pipe[work]             // to the committer
	groups   chan *group                 // to the completer
	reads    pipe.Pipe[read]             // to the readers

	cleaner   cleaner
	reclaimer reclaimer
	backups   backups

	stop     chan struct{}
	stopOnce sync.Once
	tasks    sync.WaitGroup // committer and completer
	helpers  sync.WaitGroup // all other goroutines
	// held for reading by every call that reads the disk for its caller, and for good after Close
	inUse sync.RWMutex

	spool   *spool.FS // below fs
	lazy    lazyWrites
	space   spaceMonitor
	failure atomic.Pointer[error]

	watchdog  watchdog
	lastStats atomic.Pointer[Stats]
}

var _ store.Store = (*Store)(nil)

const (
	readers  = 2
	pipeline = 4 // groups that may wait for their syncs at once
)

// Open opens the store in a folder. It creates the folder if it does not exist, and converts a
// store of an earlier format as Upgrade does. The caller must then call Start.
func Open(dir string, o Options) (*Store, error) {
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if err := o.FS.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("store: %w", err)
	}
	if err := checkFolder(o.FS, dir); err != nil {
		return nil, fmt.Errorf("store: %s: %w", dir, err)
	}
	v := measure(o.FS, dir)
	if o.Reserve == 0 {
		o.Reserve = v.reserve()
	}
	if least := max(v.part(16, 16<<20), v.memTableSize()); v.size > 0 && o.Reserve < least {
		o.Log.Warn(fmt.Sprintf("store: %s: persistence_reserve is so small that a full disk may "+
			"not get back the room of deleted data; set it to %d or more", dir, least))
	}
	s := &Store{
		o: o, dir: dir, log: o.Log, wake: func([]any) {},
		groups: make(chan *group, pipeline), stop: make(chan struct{}),
		counted: make(chan struct{}),
	}
	s.fs = &syncFS{FS: o.FS, now: o.Sync == SyncAlways}
	if o.Sync == SyncInterval && o.Interval > 0 {
		s.fs.delayed = make(chan struct{}, 1)
	}
	if o.Replicator != nil {
		limit := min(maxCached, resources.Memory(o.MemoryLimit).MemTable())
		s.machine.cache.limit = sizes.Choose("write-back cache", limit, 4*cachedCost)
	} else {
		limit := batchLimit(resources.Memory(o.MemoryLimit))
		s.machine.aheadFrom = sizes.Choose("batch of the store", limit, 64)
	}
	s.space = spaceMonitor{fs: s.fs, dir: dir, reserve: o.Reserve, log: o.Log}
	s.lazy.init(o.LazySync)
	s.windows.init()
	s.work.Init()
	s.reads.Init()
	s.changes.Init()
	var err error
	if s.lock, err = lockFolder(s.fs, dir); err != nil {
		return nil, err
	}
	u := upgrade{fs: o.FS, dir: dir, o: NewFolder{
		Sync: o.Sync, MountPoints: o.MountPoints, Progress: o.Progress, Log: o.Log,
		Tables: o.Tables,
	}}
	l, _, err := u.run()
	if err == nil {
		s.progress, err = integrity.Track(s.fs.FS, dir, l.files, o.Log)
	}
	if err != nil {
		return nil, fmt.Errorf("store: %s: %w", dir, errors.Join(err, s.lock.Close()))
	}
	s.spool = spool.New(s.progress, dir, "store: "+dir, o.Log)
	s.fs.FS = s.spool
	s.backups = backups{ // Pebble reports its manifest while it opens.
		dir: dir, fs: s.fs, plainFS: o.FS, replicator: o.Replicator, log: o.Log, stop: s.stop,
		failed: s.failed, settle: s.Settle, isBehind: s.spool.Behind, behind: s.behind,
	}
	library, memory := &pebble.Options{
		FS: s.fs, Lock: s.lock, Logger: (*logger)(s),
		FormatMajorVersion: o.Sync.libraryFormat(),
		MemTableSize:       v.memTableSize(),
		LBaseMaxBytes:      baseLevelSize(o.Reserve),
		EventListener: &pebble.EventListener{
			// Without this listener Pebble ends the goroutine that reads. That goroutine gets an
			// error too, but fail reports only the first one.
			DataCorruption:  func(i pebble.DataCorruptionInfo) { s.fail(damage(i)) },
			ManifestCreated: func(pebble.ManifestCreateInfo) { s.backups.hasManifest.Store(true) },
		},
	}, resources.Memory(o.MemoryLimit)
	indexPlaces(library)
	if o.ManyValues {
		library.Levels[0].FilterPolicy = bloom.FilterPolicy(10) // the other levels inherit it
		memory = cmp.Or(memory, min(resources.Plenty, resources.Available()))
	}
	s.db, err = s.spool.OpenDB(dir, library, memory, s.fail)
	s.machine.db, s.machine.isReplicated = s.db, o.Replicator != nil
	if err == nil {
		err = s.begin(l)
	}
	if err != nil {
		if s.spool.Stop(); s.db != nil {
			err = errors.Join(err, s.db.Close())
		}
		s.progress.Close()
		return nil, fmt.Errorf("store: %s: %w", dir, errors.Join(err, s.lock.Close()))
	}
	s.connectParts()
	return s, nil
}

// connectParts gives each part the open database, and what it needs of the others.
func (s *Store) connectParts() {
	s.backups.db = s.db
	s.space.borrowed = func() uint64 { return borrowedByCompactions(s.db) }
	s.proposer = proposer{
		replicator: s.o.Replicator, memory: resources.Memory(s.o.MemoryLimit),
		resolve: s.machine.resolve, scratch: &s.machine.scratch[1],
	}
	s.cleaner = cleaner{
		db: s.db, stop: s.stop, shrunk: &s.machine.shrunk, fail: s.fail, commit: s.Commit,
		dropBodies: s.dropEndedBodies, handsOver: s.handsOver, due: make(chan struct{}, 1),
	}
	s.reclaimer = reclaimer{
		db: s.db, dir: s.dir, reserve: s.o.Reserve, log: s.log, stop: s.stop,
		shrunk: &s.machine.shrunk, isFull: s.space.full.Load, failed: s.failed, stalled: s.Stalled,
		due: make(chan struct{}, 1),
	}
}

// begin writes the format if the store lacks it, and reads the states of the shards.
func (s *Store) begin(l layout) error {
	if !l.marked {
		if err := markDatabase(s.db); err != nil {
			return err
		}
	}
	return each(s.db, kindState, func(key, value []byte) (err error) {
		s.machine.shards[key[0]].state, err = decodeState(value)
		return err
	})
}

// get returns a copy of a value, or nil if there is none.
func get(from pebble.Reader, key []byte) ([]byte, error) {
	v, closer, err := from.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	v = append([]byte{}, v...)
	return v, closer.Close()
}

// Start implements store.Store.
func (s *Store) Start(wake func([]any), r store.Recovery) error {
	s.wake, s.recovery, s.cleaner.orphaned = wake, r, r.Orphaned
	if s.o.Replicator != nil {
		r = store.Recovery{} // the broker gets a shard when this process owns it
	}
	if err := s.machine.loadAll(&r); err != nil {
		return fmt.Errorf("store: %s: %w", s.dir, err)
	}
	m := &s.machine
	m.bodies = bodies{count: make(map[store.Ref]int)}
	for i := range m.shards {
		m.bodies.older[i] = m.shards[i].state.counter
		s.applied[i].Store(m.shards[i].state.index)
		s.epochs[i] = m.shards[i].state.epoch
		if m.bodies.older[i] > 0 && s.o.Replicator == nil {
			m.change(byte(i)) // it has a new epoch
		}
	}
	then := s.db.NewSnapshot()
	s.helpers.Go(func() {
		defer close(s.counted)
		s.countBodies(then, nil)
		for n := range store.Shards {
			s.fail(s.machine.lengths.read(s.db, byte(n), s.stop))
		}
	})
	s.space.check()
	s.tasks.Add(2)
	go s.commitAll()
	go s.completeAll()
	for range readers {
		s.helpers.Go(s.readAll)
	}
	s.helpers.Go(s.cleaner.run)
	s.helpers.Go(s.reclaimer.run)
	s.helpers.Go(s.watch)
	s.helpers.Go(func() { s.watchdog.run(diskTimeout(s.o.Replicator), s.stop, s.log, s.dir) })
	s.cleaner.wake() // for what was left before the start
	if s.o.Replicator != nil {
		s.helpers.Go(s.follow)
		s.helpers.Go(s.repeatAll)
	}
	return nil
}

// Close implements store.Store.
func (s *Store) Close() error {
	s.stopOnce.Do(func() { close(s.stop) })
	s.StopWaiting()
	s.work.Close()
	s.tasks.Wait()
	s.reads.Close()
	s.changes.Close()
	s.helpers.Wait()
	if err := s.failed(); err != nil && !errors.Is(err, spool.ErrStopped) {
		// already reported; the library stays open, because what it would still write cannot be
		// trusted
		return nil
	}
	if s.db == nil {
		return nil
	}
	s.inUse.Lock()
	db := s.db
	s.db = nil
	err := db.Close()
	s.progress.Close()
	return errors.Join(err, s.lock.Close())
}

// fail makes the store fail for good. It does nothing if err is nil or if the store has already
// failed.
func (s *Store) fail(err error) {
	if err == nil {
		return
	}
	err = fmt.Errorf("store: %s has failed: %w", s.dir, err)
	if !s.failure.CompareAndSwap(nil, &err) {
		return
	}
	s.log.Error(err.Error())
	if s.o.Failed != nil {
		go s.o.Failed(err)
	}
}

// failed returns the error with which the store has failed, or nil.
func (s *Store) failed() error {
	if p := s.failure.Load(); p != nil {
		return *p
	}
	return nil
}

// Failure returns why the store has failed or has discarded writes, or nil. Close does not repeat
// that error, so only this tells afterwards whether the disk has got everything.
func (s *Store) Failure() error { return s.failed() }

// Full implements store.Store.
func (s *Store) Full() bool { return s.space.full.Load() || s.Stalled() != nil }

// Stats has the numbers of a store. The first three count from when it was opened.
type Stats struct {
	Syncs        int64  // of the log
	BytesWritten uint64 // to the log and to tables, with all rewriting
	BytesLogged  uint64 // to the log
	Size         uint64 // bytes of all files, now
	Free         uint64 // bytes that the volume has left; 0 if that is not known
}

// Stats returns the numbers of the store. It must not be called after Close.
func (s *Store) Stats() Stats {
	if last := s.lastStats.Load(); last != nil && s.watchdog.isOverdue.Load() {
		return *last // The library may hold its lock while it waits for the disk.
	}
	now := s.readStats()
	s.lastStats.Store(&now)
	return now
}

func (s *Store) readStats() Stats {
	m := s.db.Metrics()
	total := m.Total()
	return Stats{
		Syncs: s.fs.syncs.Load(), BytesLogged: m.WAL.BytesWritten,
		BytesWritten: m.WAL.BytesWritten + total.TableBytesFlushed + total.TableBytesCompacted,
		Size:         m.DiskSpaceUsage(), Free: s.space.free.Load(),
	}
}

// logger receives the messages of Pebble and writes its errors to the log.
type logger Store

func (l *logger) Infof(string, ...any) {}

func (l *logger) Errorf(format string, args ...any) {
	l.log.Warn(fmt.Sprintf("store: "+format, args...))
}

// damage returns the error for a file that Pebble has found damaged.
func damage(i pebble.DataCorruptionInfo) error {
	return fmt.Errorf("%w: %s: %w; %s", ErrDamaged, i.Path, i.Details, ifDamaged)
}

// Fatalf must not return. Pebble calls it when it cannot write the log or the list of files.
func (l *logger) Fatalf(format string, args ...any) {
	(*Store)(l).fail(fmt.Errorf(format, args...))
	runtime.Goexit()
}
