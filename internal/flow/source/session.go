package source

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/uniomq/unio/internal/flow/sink/kafka"
	"github.com/uniomq/unio/internal/lib/backoff"
	"github.com/uniomq/unio/internal/lib/clock"
)

// session is the work of a Reader with one client.
type session struct {
	*Reader
	queue    Queue
	position *checkpoint
	stored   []byte // This is the last checkpoint that the Queue has got.
	client   *kgo.Client
	held     *buffer
	group    *groupCommitter
	topics   []string // These are the topics that the client reads.
	// fetchProblem is the error of a fetch since the last check, or the one that has ended the last
	// session. So a fault that comes at each fetch is shown without a break.
	fetchProblem error
	// stoppedProblem is about a partition that the client has given up for good.
	stoppedProblem error
}

// run reads until something fails, or returns nil when the offsets must be compared again.
func (s *session) run(ctx context.Context) error {
	if err := s.connect(); err != nil {
		return err
	}
	defer s.close()
	for isFetching := false; ; {
		changed, err := s.check(ctx)
		if err != nil || changed && isFetching {
			return err
		}
		if !isFetching {
			if !s.awaitSpaceToStart(ctx) {
				continue
			}
			isFetching = true
			s.client.AddConsumePartitions(s.position.offsets(s.topics))
		}
		if err := s.readFor(ctx, s.o.CheckPeriod); err != nil {
			return ignoreMoved(err)
		}
		if s.held.limits != limitsFor(s.o.Memory()) {
			return nil
		}
	}
}

func (s *session) connect() (err error) {
	s.held, err = newBuffer(limitsFor(s.o.Memory()), s.o.Turn)
	if err != nil {
		return err
	}
	s.held.hadLarge.Store(s.endedWithLarge)
	s.client, err = kafka.NewClient(s.o.Connector,
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), // The offsets must pass the markers of transactions.
		kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.FetchMaxBytes(fetchBytes), kgo.BrokerMaxReadBytes(responseBytes),
		kgo.WithDecompressor(s.held), kgo.WithHooks(s.held), kgo.RetryBackoffFn(s.held.pause))
	if err != nil {
		return err
	}
	s.group, err = newGroupCommitter(s.o)
	if err != nil {
		s.client.Close()
		return err
	}
	s.held.client = s.client
	s.buffer.Store(s.held)
	return nil
}

func (s *session) close() {
	s.client.Close()
	s.o.Turn.release(s.held)
	s.endedWithLarge = s.held.hadLarge.Load()
	s.group.close()
	s.buffer.Store(nil)
}

// ignoreMoved returns nil for an error about an offset that a partition no longer has. The next
// check finds out what has happened.
func ignoreMoved(err error) error {
	if errors.Is(err, kerr.OffsetOutOfRange) || isLostEnd(err) {
		return nil
	}
	return err
}

func isLostEnd(err error) bool {
	_, isLost := errors.AsType[*kgo.ErrDataLoss](err)
	return isLost
}

// check compares the offsets with the partitions, and stores and reports any change of them.
func (s *session) check(ctx context.Context) (changed bool, _ error) {
	limited, cancel := context.WithTimeout(ctx, s.o.RequestTimeout)
	defer cancel()
	cluster, err := describe(limited, s.client, s.o.Topics)
	if err != nil {
		return false, err
	}
	cluster.askEpochEnds(limited, s.client, s.position)
	result := s.position.reconcile(cluster, s.o.Earliest)
	if result.changed {
		if err := s.store(nil); err != nil {
			return false, err
		}
	}
	for _, text := range result.warnings {
		s.o.Warn(text)
	}
	s.skipped.Add(result.skipped)
	s.lag.Store(result.lag)
	s.group.commit(ctx, s.position, cluster)
	s.setProblem(errors.Join(result.problem, s.fetchProblem, s.stoppedProblem, s.group.problem()))
	changed = result.changed || !slices.Equal(s.topics, result.readable)
	s.topics = result.readable
	return changed, nil
}

// readFor stores the records that arrive within some time.
func (s *session) readFor(ctx context.Context, period time.Duration) error {
	polling, cancel := context.WithTimeout(ctx, period)
	defer cancel()
	s.fetchProblem = nil
	defer s.held.forgetDiscarded()
	for s.awaitQueueSpace(polling) {
		fetches := s.client.PollRecords(polling, batchRecords)
		failures := fetches.Errors()
		for _, failed := range failures {
			if isLostEnd(failed.Err) { // The client has gone back, and the offsets have not.
				return failed.Err
			}
		}
		if err := s.storeRecords(fetches.Records()); err != nil {
			return err
		}
		for _, failed := range failures {
			if failed.Topic == "" && polling.Err() != nil {
				continue
			}
			if err := s.judge(failed); err != nil {
				return err
			}
		}
		if fetches.NumRecords() == 0 && slices.ContainsFunc(failures, awaitsTurn) {
			clock.Sleep(polling, turnRetry)
		}
	}
	if s.isInTheWay() {
		return ErrNoRoom
	}
	return ctx.Err()
}

func awaitsTurn(failed kgo.FetchError) bool { return errors.Is(failed.Err, errNotOurTurn) }

// judge returns the error of a partition, unless the client can go on with the others.
func (s *session) judge(failed kgo.FetchError) error {
	err := fmt.Errorf("partition %d of %s: %w", failed.Partition, failed.Topic, failed.Err)
	switch {
	case errors.Is(err, errBufferFull), awaitsTurn(failed):
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		s.fetchProblem = err // The client retries.
	case errors.Is(err, kgo.ErrMaxDecompress):
		s.stoppedProblem = fmt.Errorf("partition %d of %s is not read, because its next batch "+
			"unpacks to more than %d MiB; a batch may have a quarter of memory_limit, and at most "+
			"%d MiB", failed.Partition, failed.Topic, s.held.limits.batch>>20, mostInBatch>>20)
	default:
		return err
	}
	return nil
}

// awaitSpaceToStart waits until the Queue can take records, before the client begins to fetch. It
// returns false if ctx ends first, or when the next check of the topics is due.
func (s *session) awaitSpaceToStart(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, s.o.CheckPeriod)
	defer cancel()
	clock.Poll(ctx, longestPause, s.queue.HasRoom)
	return ctx.Err() == nil
}

// awaitQueueSpace waits until the Queue can take records, while the client is fetching. It returns
// false if ctx ends first, or if the records in the client must be given up.
func (s *session) awaitQueueSpace(ctx context.Context) bool {
	for checks := 0; !s.queue.HasRoom(); checks++ {
		pause := backoff.Delay(time.Millisecond, longestPause, checks)
		if s.isInTheWay() || !clock.Sleep(ctx, pause) {
			return false
		}
	}
	return ctx.Err() == nil
}

// isInTheWay reports whether the client has records while the broker is short of room, or keeps
// another Reader waiting.
func (s *session) isInTheWay() bool {
	return s.queue.IsShort() && s.held.size() > 0 || s.o.Turn.isOverdue(s.held, s.o.CheckPeriod)
}

// storeRecords stores records in batches of a limited size.
func (s *session) storeRecords(records []*kgo.Record) error {
	var batch [][]byte
	size := 0
	for i, record := range records {
		isNew := s.position.advance(record)
		if isNew && !record.Attrs.IsControl() {
			encoded := encode(record)
			batch = append(batch, encoded)
			size += len(encoded)
		}
		if size < batchBytes && i < len(records)-1 {
			continue
		}
		if err := s.store(batch); err != nil {
			return err
		}
		batch, size = nil, 0
	}
	return nil
}

func (s *session) store(records [][]byte) error {
	next := s.position.encode()
	err := s.queue.Store(records, next)
	switch {
	case errors.Is(err, ErrNoRoom):
		return err
	case err != nil:
		return storeError{err}
	}
	s.stored = next
	return nil
}
