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
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/flow/sink/kafka"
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
	fetchBytes    = 2 << 20
	responseBytes = 128 << 20
)

// Queue is the mailbox into which a Reader puts its records.
type Queue interface {
	// HasRoom reports whether the Reader should fetch more records.
	HasRoom() bool
	// Store stores the records and the checkpoint in one transaction. An error ends the Reader.
	Store(ctx context.Context, records [][]byte, checkpoint []byte) error
}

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
	// These replace the defaults of five and ten seconds, unless they are zero.
	CheckPeriod, RequestTimeout time.Duration
}

// Reader reads records. Any goroutine may call Status while Run runs.
type Reader struct {
	o       Options
	lag     atomic.Int64
	skipped atomic.Int64

	mu      sync.Mutex
	problem error // mu guards it.
}

// NewReader returns a Reader, which does nothing until Run is called.
func NewReader(o Options) *Reader {
	o.CheckPeriod = cmp.Or(o.CheckPeriod, checkPeriod)
	o.RequestTimeout = cmp.Or(o.RequestTimeout, requestTimeout)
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
	position, err := parseCheckpoint(stored)
	if err != nil {
		return err
	}
	for {
		s := &session{Reader: r, queue: queue, position: position, fetchProblem: err}
		err = s.run(ctx)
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

// session is the work of a Reader with one client.
type session struct {
	*Reader
	queue    Queue
	position *checkpoint // It is ahead of the store only while store runs.
	client   *kgo.Client
	topics   []string // These are the topics that the client reads.
	// fetchProblem is the error of a fetch since the last check, or the one that has ended the last
	// session. So a fault that comes at each fetch is shown without a break.
	fetchProblem error
}

// run reads until something fails, or returns nil when the offsets must be compared again.
func (s *session) run(ctx context.Context) (err error) {
	s.client, err = kafka.NewClient(s.o.Connector,
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), // The offsets must pass the markers of transactions.
		kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.FetchMaxBytes(fetchBytes), kgo.BrokerMaxReadBytes(responseBytes))
	if err != nil {
		return err
	}
	defer s.client.Close()
	if _, err := s.check(ctx); err != nil {
		return err
	}
	s.client.AddConsumePartitions(s.position.offsets(s.topics))
	for {
		if err := s.readFor(ctx, s.o.CheckPeriod); err != nil {
			return ignoreMoved(err)
		}
		if changed, err := s.check(ctx); changed || err != nil {
			return err
		}
	}
}

// ignoreMoved returns nil for the error about an offset that a partition no longer has. The next
// check finds out what has happened.
func ignoreMoved(err error) error {
	if errors.Is(err, kerr.OffsetOutOfRange) {
		return nil
	}
	return err
}

// check compares the offsets with the partitions, and stores and reports any change of them.
func (s *session) check(ctx context.Context) (changed bool, _ error) {
	limited, cancel := context.WithTimeout(ctx, s.o.RequestTimeout)
	defer cancel()
	cluster, err := describe(limited, s.client, s.o.Topics)
	if err != nil {
		return false, err
	}
	result := s.position.reconcile(cluster, s.o.Earliest)
	if result.changed {
		if err := s.store(ctx, nil); err != nil {
			return false, err
		}
	}
	for _, text := range result.warnings {
		s.o.Warn(text)
	}
	s.skipped.Add(result.skipped)
	s.lag.Store(result.lag)
	groupProblem := s.commitToGroup(ctx, cluster)
	s.setProblem(errors.Join(result.problem, s.fetchProblem, groupProblem))
	changed = result.changed || !slices.Equal(s.topics, result.readable)
	s.topics = result.readable
	return changed, nil
}

// readFor stores the records that arrive within some time.
func (s *session) readFor(ctx context.Context, period time.Duration) error {
	polling, cancel := context.WithTimeout(ctx, period)
	defer cancel()
	s.fetchProblem = nil
	for s.awaitRoom(polling) {
		fetches := s.client.PollRecords(polling, batchRecords)
		if err := s.storeRecords(ctx, fetches.Records()); err != nil {
			return err
		}
		for _, failed := range fetches.Errors() {
			if failed.Topic == "" && polling.Err() != nil {
				continue
			}
			err := fmt.Errorf("partition %d of %s: %w", failed.Partition, failed.Topic, failed.Err)
			if !errors.Is(err, kerr.TopicAuthorizationFailed) {
				return err
			}
			s.fetchProblem = err // The client retries, and reads the other topics meanwhile.
		}
	}
	return ctx.Err()
}

// awaitRoom waits until the Queue has room. It reports false if ctx ends first.
func (s *session) awaitRoom(ctx context.Context) bool {
	for pause := time.Millisecond; !s.queue.HasRoom(); pause = min(2*pause, longestPause) {
		if !clock.Sleep(ctx, pause) {
			return false
		}
	}
	return ctx.Err() == nil
}

// storeRecords stores records in batches of a limited size.
func (s *session) storeRecords(ctx context.Context, records []*kgo.Record) error {
	var batch [][]byte
	size := 0
	for i, record := range records {
		isNew := s.position.advance(record.Topic, record.Partition, record.Offset)
		if isNew && !record.Attrs.IsControl() {
			encoded := encode(record)
			batch = append(batch, encoded)
			size += len(encoded)
		}
		if size < batchBytes && i < len(records)-1 {
			continue
		}
		if err := s.store(ctx, batch); err != nil {
			return err
		}
		batch, size = nil, 0
	}
	return nil
}

func (s *session) store(ctx context.Context, records [][]byte) error {
	if err := s.queue.Store(ctx, records, s.position.encode()); err != nil {
		return storeError{err}
	}
	return nil
}
