// Package source reads topics of Kafka for a flow, which then publishes their records.
//
// A [Reader] is not a member of a consumer group. It reads all partitions, and gives its [Queue]
// each batch of records together with the offsets that follow them. The Queue stores both in one
// transaction, so each record is stored exactly once. The caller runs one Reader at a time.
//
// Whenever something is wrong or has changed in Kafka, the Reader does the same: it closes its
// client, compares the stored offsets with the partitions (checkpoint.go), and begins again.
package source

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/clock"
)

const (
	// checkPeriod is how often a Reader asks for the partitions and their ends.
	checkPeriod    = 5 * time.Second
	requestTimeout = 10 * time.Second
	retryDelay     = time.Second
	longestPause   = 250 * time.Millisecond // This is how often a full Queue is asked again.

	batchRecords = 500
	batchBytes   = 1 << 20
	// fetchBytes is what one server sends at once, unless a single batch is larger. Then
	// responseBytes is the limit.
	fetchBytes    = 512 << 10
	responseBytes = 128 << 20
)

// Queue is the mailbox into which a Reader puts its records.
type Queue interface {
	// HasRoom reports whether the Reader should fetch more records.
	HasRoom() bool
	// IsShort reports whether the broker lacks memory or space. The Reader then gives up the
	// records that it has fetched, because they may be the cause.
	IsShort() bool
	// Store stores the records and the checkpoint in one transaction. Any error but ErrNoRoom ends
	// the Reader.
	Store(records [][]byte, checkpoint []byte) error
}

// ErrNoRoom says that a Queue has stored nothing, and that the Reader should try again later.
var ErrNoRoom = errors.New("the broker has no room for records")

// Options say what a Reader reads.
type Options struct {
	Connector sink.Connector // It must have the type kafka.
	Topics    []string
	// Earliest says that a topic without stored offsets is read from its beginning.
	Earliest bool
	// Group is the consumer group under which Kafka is told the offsets, or "".
	Group string
	// Warn is called with a sentence about records that are skipped or read again.
	Warn func(text string)
	// Memory returns how many bytes the whole process may use.
	Memory func() int64
	// Turn is shared by the Readers of a broker. If it is nil, the Reader has its own.
	Turn *Turn
	// These replace the defaults of five and ten seconds, unless they are zero.
	CheckPeriod, RequestTimeout time.Duration
}

// Reader reads records. Any goroutine may call Status while Run runs.
type Reader struct {
	o       Options
	lag     atomic.Int64
	skipped atomic.Int64
	buffer  atomic.Pointer[buffer] // It is nil between two sessions.
	// endedWithLarge carries buffer.hadLarge from one session to the next. Only Run uses it.
	endedWithLarge bool

	mu      sync.Mutex
	problem error // mu guards it.
}

// NewReader returns a Reader, which does nothing until Run is called.
func NewReader(o Options) *Reader {
	o.CheckPeriod = cmp.Or(o.CheckPeriod, checkPeriod)
	o.RequestTimeout = cmp.Or(o.RequestTimeout, requestTimeout)
	o.Turn = cmp.Or(o.Turn, new(Turn))
	return &Reader{o: o}
}

// Status is the state of a Reader on this node.
type Status struct {
	// Lag is how many offsets were left to read at the last check.
	Lag int64
	// Skipped is how many offsets Kafka has deleted before they were read.
	Skipped int64
	// Problem says why some or all partitions cannot be read, or is nil.
	Problem error
}

// Status returns the state of the Reader.
func (r *Reader) Status() Status {
	r.mu.Lock()
	defer r.mu.Unlock()
	return Status{Lag: r.lag.Load(), Skipped: r.skipped.Load(), Problem: r.problem}
}

// Buffered returns about how many bytes of records the Reader has in memory.
func (r *Reader) Buffered() int64 {
	if b := r.buffer.Load(); b != nil {
		return b.size()
	}
	return 0
}

// RecentlyBuffered is Buffered, or its peak of the last seconds.
func (r *Reader) RecentlyBuffered() int64 {
	if b := r.buffer.Load(); b != nil {
		return b.recentSize()
	}
	return 0
}

func (r *Reader) setProblem(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.problem = err
}

// storeError is an error of the Queue, as opposed to one of Kafka.
type storeError struct{ error }

// Run reads until ctx ends or the Queue fails. stored is the last checkpoint that the Queue has
// got, or nil.
func (r *Reader) Run(ctx context.Context, stored []byte, queue Queue) error {
	defer r.lag.Store(0)
	defer r.setProblem(nil)
	var err error
	for {
		position, damaged := parseCheckpoint(stored)
		if damaged != nil {
			return damaged
		}
		s := &session{Reader: r, queue: queue, position: position, stored: stored}
		s.fetchProblem = err
		err = s.run(ctx)
		stored = s.stored
		if errors.Is(err, ErrNoRoom) { // The broker has that problem, and shows it.
			err = nil
		}
		if failed, ok := errors.AsType[storeError](err); ok {
			return failed.error
		}
		if err != nil && ctx.Err() == nil {
			r.setProblem(err)
		}
		if !clock.Sleep(ctx, retryDelay) {
			return ctx.Err()
		}
	}
}
