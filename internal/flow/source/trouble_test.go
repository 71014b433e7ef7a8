package source

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// produceBatches writes batches to t that zstd packs very well. The values begin with their number.
func (s *site) produceBatches(batches, records, size int) {
	s.Helper()
	client := s.newClient(kgo.ProducerBatchCompression(kgo.ZstdCompression()),
		kgo.ProducerBatchMaxBytes(64<<20), kgo.ManualFlushing())
	for n := range batches * records {
		record := &kgo.Record{Topic: "t", Value: fmt.Append(nil, n, strings.Repeat(" ", size))}
		client.Produce(s.Context(), record, nil)
		if (n+1)%records == 0 {
			s.must(client.Flush(s.Context()))
		}
	}
}

func (s *site) awaitNumbers(n int) {
	s.Helper()
	s.await("all records", func() bool { return len(s.values) >= n })
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, v := range s.values {
		if strings.TrimSpace(v) != fmt.Sprint(i) {
			s.Fatalf("record %d is %.20q", i, v)
		}
	}
}

func TestABacklogIsUnpackedLittleByLittle(t *testing.T) {
	s := newSite(t)
	const batches, records, size = 40, 200, 1000
	s.produceBatches(batches, records, size)
	s.full.Store(true)
	r, _ := s.start(Options{Topics: topicT, Earliest: true})
	var most int64
	s.mu.Lock()
	s.afterStore = func() { most = max(most, r.Buffered()) }
	s.mu.Unlock()
	s.full.Store(false)
	s.awaitNumbers(batches * records)
	s.mu.Lock()
	defer s.mu.Unlock()
	if limit := limitsFor(testMemory).buffered; most == 0 || most > 2*limit {
		t.Errorf("%d bytes were in memory, and the limit is %d", most, limit)
	}
}

func TestAPostponedBatchIsFetchedAgainWithoutTheBackoffOfAFailure(t *testing.T) {
	s := newSite(t)
	b, err := newBuffer(limitsFor(testMemory), new(Turn))
	s.must(err)
	b.client, b.unassigned = s.client, b.limits.buffered
	if _, err := b.Decompress(nil, kgo.CodecZstd); !errors.Is(err, errBufferFull) {
		t.Fatal(err)
	}
	const failures = 10
	postponed, failed := b.pause(failures), b.pause(failures)
	if postponed > 10*time.Millisecond || failed < time.Second {
		t.Errorf("it waits %v for a postponed batch, and %v after a failure", postponed, failed)
	}
}

func TestRecordsAreGivenUpWhileTheBrokerIsShortOfMemory(t *testing.T) {
	s := newSite(t)
	s.produceBatches(1, 3*batchRecords, 10)
	s.afterStore = func() { s.short.Store(len(s.values) == batchRecords) }
	r, _ := s.start(Options{Topics: topicT, Earliest: true})
	s.await("an empty buffer", func() bool { return s.short.Load() && r.Buffered() == 0 })
	s.short.Store(false)
	s.awaitNumbers(3 * batchRecords)
}

func TestABatchThatIsTooLargeIsAProblemAndHoldsUpNoOtherTopic(t *testing.T) {
	s := newSite(t)
	s.createTopic("other")
	s.produceBatches(1, 10, testMemory/30)
	r, _ := s.start(Options{Topics: []string{"other", "t"}, Earliest: true})
	s.await("a problem", func() bool {
		return strings.Contains(fmt.Sprint(r.Status().Problem), "unpacks to more than 8 MiB")
	})
	s.produce("other", 0, "a")
	s.awaitValues("a")
}

func TestRecordsThatHaveReplacedALostEndAreRead(t *testing.T) {
	// The first leader had five records, and the second one has only two of them.
	for name, replacing := range map[string][]string{"fewer": {"a"}, "more": {"a", "b", "c", "d"}} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.produce("t", 0, "0", "1")
			_, stop := s.start(Options{Topics: topicT, Earliest: true})
			s.awaitValues("0", "1")
			stop()
			position, err := parseCheckpoint(s.checkpoint)
			s.must(err)
			position.Topics["t"].Next[0] = 5
			s.checkpoint, s.values = position.encode(), nil
			s.must(s.server.MoveTopicPartition("t", 0, 1-s.server.LeaderFor("t", 0)))
			s.produce("t", 0, replacing...)
			s.start(Options{Topics: topicT})
			s.awaitValues(replacing...)
			s.await("a warning", func() bool {
				return len(s.warnings) == 1 && strings.Contains(s.warnings[0], "lost 3 records")
			})
		})
	}
}

func TestNoRecordWaitsForTheCoordinatorOfTheGroup(t *testing.T) {
	s := newSite(t)
	s.must(s.server.MoveTopicPartition("t", 0, s.server.CoordinatorFor("g")))
	var isCommitting atomic.Bool
	s.server.ControlKey(kmsg.OffsetCommit.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		s.server.KeepControl()
		isCommitting.Store(true)
		s.server.SleepControl(func() { <-t.Context().Done() })
		return nil, nil, false
	})
	s.start(Options{Topics: topicT, Group: "g", RequestTimeout: time.Hour})
	s.await("a commit", isCommitting.Load)
	// Each check asks the coordinator's server for offsets, and no record is read meanwhile.
	var checks atomic.Int64
	s.server.ControlKey(kmsg.ListOffsets.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		checks.Add(1)
		return nil, nil, false
	})
	s.await("further checks", func() bool { return checks.Load() > 4 })
	s.produce("t", 0, "a")
	s.awaitValues("a")
}

// repeater unpacks each batch to so many bytes.
type repeater int

func (r repeater) Decompress([]byte, kgo.CompressionCodecType) ([]byte, error) {
	return make([]byte, r), nil
}

func TestSeveralServersDoNotEachFindRoomForABatch(t *testing.T) {
	s := newSite(t)
	b, err := newBuffer(limitsFor(testMemory), new(Turn))
	s.must(err)
	b.client, b.unpacker = s.client, repeater(b.limits.buffered)
	var unpacked atomic.Int64
	var servers sync.WaitGroup
	for range 6 {
		servers.Go(func() {
			if _, err := b.Decompress(nil, kgo.CodecZstd); err == nil {
				unpacked.Add(1)
			}
		})
	}
	servers.Wait()
	if n := unpacked.Load(); n != 1 {
		t.Errorf("%d batches were unpacked", n)
	}
}

func TestOneSourceAtATimeHoldsALargeBatch(t *testing.T) {
	s, turn := newSite(t), new(Turn)
	withBatchesOf := func(size int64) *buffer {
		b, err := newBuffer(limitsFor(testMemory), turn)
		s.must(err)
		b.client, b.unpacker = s.client, repeater(size)
		return b
	}
	unpacks := func(b *buffer, want error) {
		t.Helper()
		if _, err := b.Decompress(nil, kgo.CodecZstd); !errors.Is(err, want) {
			t.Fatalf("got %v, want %v", err, want)
		}
	}
	large := limitsFor(testMemory).batch
	first, second, small := withBatchesOf(large), withBatchesOf(large), withBatchesOf(1)
	unpacks(first, nil)
	unpacks(small, nil)
	unpacks(second, errNotOurTurn)
	first.forgetDiscarded()
	unpacks(second, nil)
	unpacks(first, errNotOurTurn)
}

func TestASourceThatIsStuckWithALargeBatchLetsAnotherOneRead(t *testing.T) {
	const records = 3 * batchRecords
	stuck, other, turn := newSite(t), anotherSite(t), new(Turn)
	for _, s := range []*site{stuck, other} {
		s.produceBatches(2, records, 3000)
	}
	stuck.afterStore = func() { stuck.full.Store(len(stuck.values) > 0) }
	r, _ := stuck.start(Options{Topics: topicT, Earliest: true, Turn: turn})
	stuck.await("a full queue", func() bool { return stuck.full.Load() && r.Buffered() > 0 })
	other.start(Options{Topics: topicT, Earliest: true, Turn: turn})
	other.awaitNumbers(2 * records)
	stuck.mu.Lock()
	stuck.afterStore = nil
	stuck.mu.Unlock()
	stuck.full.Store(false)
	stuck.awaitNumbers(2 * records)
}
