// Package spool is the file system below a Pebble database. Pebble cannot go on after it has failed
// to write its log or its manifest: it panics, or retries without a pause. So it never sees such an
// error.
//
// If the disk is full or the process has no descriptor left, the operation and all later ones wait
// in a queue in memory, and Pebble is told that they have succeeded. A goroutine repeats them in
// their order. So the disk always has what a crash at an earlier moment would have left. The owner
// of the database has two duties: it calls [FS.Wait] before it relies on a sync, and it takes no
// new work while [FS.Stalled] returns an error, because only that bounds the queue.
//
// Any other error is final, and so is each failed sync. The FS reports it, and changes nothing on
// the disk from then on.
package spool

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/lib/errno"
	"github.com/uniomq/unio/internal/lib/limits/resources"
)

// FS spools the changes of the files in one folder. It passes on what concerns other folders.
type FS struct {
	vfs.FS
	dir  string
	name string // for the log
	log  *slog.Logger

	stop     chan struct{}
	stopOnce sync.Once
	watcher  sync.WaitGroup
	stalled  atomic.Pointer[error] // see Stalled
	held     atomic.Bool           // the queue is not empty, or the FS has ended

	mu      sync.Mutex // guards the fields below
	queue   []operation
	drained chan struct{} // closed when the queue becomes empty; nil: it is empty
	tables  *vfs.MemFS    // whole copies of the tables with writes in the queue; nil: none
	cause   error         // why the queue waits
	low     error         // the volume has next to nothing free
	ended   error         // why nothing is written any more
	stopped bool
	failed  func(error)
	newest  *file // the log that is written

	// unreadable is why waitingReads reads wait for a descriptor, or nil if none does.
	unreadable   error
	waitingReads int

	compactions compactions
	census      census
	slow        slowSpell
}

// operation is one change of the disk.
type operation struct {
	do      func() error // it is called again if it fails for lack of room
	keep    func() error // called with the lock held if it must wait; may be nil
	discard func()       // called if it will never be done; may be nil
}

// New returns the file system for the database in dir. Its messages begin with name. The caller
// opens the database, and then calls Start.
func New(below vfs.FS, dir, name string, log *slog.Logger) *FS {
	return &FS{
		FS: below, dir: below.PathDir(below.PathJoin(dir, "file")), name: name, log: log,
		stop: make(chan struct{}),
	}
}

// Start returns the error if a write has failed for good. Otherwise failed will get such an error,
// once, before the operation returns to Pebble. Stop must follow.
func (s *FS) Start(failed func(error)) error {
	s.mu.Lock()
	err := s.ended
	s.failed = failed
	s.mu.Unlock()
	if err != nil {
		return err
	}
	s.measure()
	_ = s.foreign() // the first count only notes the files
	s.watcher.Go(s.watch)
	return nil
}

// Stop ends all waiting for room. Operations are still done if they succeed at once. It may be
// called several times.
func (s *FS) Stop() {
	s.stopOnce.Do(func() {
		close(s.stop)
		s.watcher.Wait()
		s.replay()
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.stopped = true; len(s.queue) > 0 {
			s.giveUp(s.cause)
		}
	})
}

// ErrStopped means that writes were discarded, because there was no room for them until Stop.
// Pebble has seen no error, and can be closed.
var ErrStopped = errors.New("stopped while nothing could be written; what was acknowledged is " +
	"kept, but wills that waited for room are lost")

// giveUp ends the FS because it is stopped without room. The caller holds the lock.
func (s *FS) giveUp(cause error) { s.end(fmt.Errorf("%w: %w", ErrStopped, cause)) }

// Stalled returns why the database should get no more work for now, or nil.
func (s *FS) Stalled() error {
	if err := s.stalled.Load(); err != nil {
		return *err
	}
	return nil
}

// Behind reports whether the disk lacks something that Pebble has written.
func (s *FS) Behind() bool { return s.held.Load() }

// Wait waits until the disk has all that Pebble has written. After an error it never will.
func (s *FS) Wait() error {
	if !s.held.Load() {
		return nil
	}
	s.mu.Lock()
	drained := s.drained
	s.mu.Unlock()
	if drained != nil {
		<-drained
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ended
}

// run does an operation now, or later if it cannot be done now or others wait before it.
func (s *FS) run(op operation) {
	var cause error
	for {
		if !s.held.Load() {
			if cause = op.do(); cause == nil {
				return
			} else if !noRoom(cause) {
				s.fail(cause)
			}
		}
		if taken, err := s.hold(op, cause); taken {
			s.fail(err)
			return
		}
	}
}

// hold puts an operation into the queue. cause is its error, or nil if it was not tried: then hold
// does not take it if the queue has become empty meanwhile.
func (s *FS) hold(op operation, cause error) (taken bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if cause == nil && !s.held.Load() {
		return false, nil
	}
	if op.keep != nil {
		err = op.keep()
	}
	if s.stopped && s.ended == nil {
		s.giveUp(cause)
	}
	if s.ended != nil {
		if op.discard != nil {
			op.discard()
		}
		return true, err
	}
	if s.queue = append(s.queue, op); len(s.queue) == 1 {
		s.held.Store(true)
		s.drained, s.cause = make(chan struct{}), cause
		s.update()
	}
	return true, err
}

// replay does the operations in the queue, as far as there is room.
func (s *FS) replay() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.queue) > 0 {
		op := s.queue[0]
		s.queue[0].discard = nil // it is in use
		s.mu.Unlock()
		err := op.do()
		if err != nil && !noRoom(err) {
			s.fail(err)
		}
		s.mu.Lock()
		if err != nil || s.ended != nil {
			return
		}
		s.queue[0] = operation{}
		if s.queue = s.queue[1:]; len(s.queue) == 0 {
			close(s.drained)
			s.queue, s.drained, s.tables, s.cause = nil, nil, nil, nil
			s.held.Store(false)
			s.update()
		}
	}
}

// fail ends the FS and reports that. It does nothing if err is nil.
func (s *FS) fail(err error) {
	if err == nil {
		return
	}
	if errors.Is(err, fs.ErrNotExist) {
		// not wrapped: creating the folder again is no remedy
		err = errors.New("the folder or a file in it was removed while the broker ran: " +
			err.Error())
	}
	s.mu.Lock()
	first, failed := s.ended == nil, s.failed
	if first {
		s.end(err)
	}
	s.mu.Unlock()
	if first && failed != nil {
		failed(err)
	}
}

// end discards the queue, and all later operations. The caller holds the lock.
func (s *FS) end(err error) {
	s.ended = err
	s.held.Store(true)
	for _, op := range s.queue {
		if op.discard != nil {
			op.discard()
		}
	}
	if s.drained != nil {
		close(s.drained)
	}
	s.queue, s.drained = nil, nil
}

// update sets what Stalled returns, and logs a change. The caller holds the lock.
func (s *FS) update() {
	err := cmp.Or(s.cause, s.low, s.unreadable, s.compactions.stall())
	switch was := s.stalled.Load() != nil; {
	case err != nil:
		s.stalled.Store(&err)
		if !was {
			s.log.Error(fmt.Sprintf("%s: nothing can be written: %v. Everything that needs the "+
				"disk is refused until %s.", s.name, err, remedy(err)))
		}
	case was:
		s.stalled.Store(nil)
		s.log.Warn(s.name + ": writing works again.")
	}
}

func remedy(err error) string {
	if resources.Exhausted(err) {
		return "files or connections are closed, or the limit of open files is raised"
	}
	return "space is freed"
}

// noRoom reports whether an operation has failed for lack of space or of descriptors.
func noRoom(err error) bool {
	if _, ok := errors.AsType[final](err); ok {
		return false
	}
	return errno.IsDiskFull(err) || resources.Exhausted(err)
}

// final is the error of an operation that must not be repeated. After a failed sync the system may
// have dropped the data, and a second sync would succeed without it.
type final struct{ error }

func (f final) Unwrap() error { return f.error }

func once(err error) error {
	if err == nil {
		return nil
	}
	return final{err}
}
