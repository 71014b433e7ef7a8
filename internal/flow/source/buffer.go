package source

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/uniomq/unio/internal/lib/backoff"
)

const (
	// mostBuffered is how much a client may have unpacked before it stops unpacking.
	mostBuffered = 8 << 20
	// mostInBatch is the size to which one batch may unpack.
	mostInBatch = 128 << 20
	// recordCost is about how many bytes a kgo.Record takes besides its contents.
	recordCost = 200
)

// errBufferFull makes the client leave the rest of a response. It fetches that again later.
var errBufferFull = errors.New("the records that were unpacked before must be stored first")

// bufferLimits are the two constants above, lowered to fit the memory of the process.
type bufferLimits struct{ buffered, batch int64 }

func limitsFor(memory int64) bufferLimits {
	return bufferLimits{buffered: min(memory/32, mostBuffered), batch: min(memory/4, mostInBatch)}
}

type partitionID struct {
	topic  string
	number int32
}

// buffer bounds the records in the memory of a client. The client's own limits count only what
// Kafka sends, which may unpack to a thousand times that size.
type buffer struct {
	limits   bufferLimits
	unpacker kgo.Decompressor
	client   *kgo.Client // It is set before the client fetches anything.

	turn *Turn
	// hadLarge says that the last batch needed the turn.
	hadLarge atomic.Bool
	// hasPostponed says that a batch has just got errBufferFull or errNotOurTurn.
	hasPostponed atomic.Bool

	mu sync.Mutex
	// unassigned has the bytes that were just unpacked, until the client says where they belong.
	unassigned int64
	// unpacking has the cost of the batches whose response the client is still working through.
	unpacking      map[partitionID]int64
	unpackingTotal int64
	// peak is the largest size since peakAt.
	peak   int64
	peakAt time.Time
}

func newBuffer(limits bufferLimits, turn *Turn) (*buffer, error) {
	// Only a client can make a decompressor with a limit. This one never connects.
	maker, err := kgo.NewClient(kgo.MaxDecompressBatchBytes(int(limits.batch)))
	if err != nil {
		return nil, err
	}
	defer maker.Close()
	unpacker := maker.OptValue(kgo.WithDecompressor).(kgo.Decompressor)
	return &buffer{
		limits: limits, unpacker: unpacker, turn: turn, unpacking: make(map[partitionID]int64),
	}, nil
}

// size returns about how many bytes the records in the client take.
func (b *buffer) size() int64 {
	waiting := b.client.BufferedFetchBytes() + recordCost*b.client.BufferedFetchRecords()
	b.mu.Lock()
	defer b.mu.Unlock()
	return waiting + b.unassigned + b.unpackingTotal
}

func (b *buffer) isFull() bool { return b.size() >= b.limits.buffered }

// Decompress implements kgo.Decompressor.
func (b *buffer) Decompress(packed []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	unpacked, err := b.unpack(packed, codec)
	if errors.Is(err, errBufferFull) || errors.Is(err, errNotOurTurn) {
		b.hasPostponed.Store(true)
	}
	return unpacked, err
}

func (b *buffer) unpack(packed []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	b.turn.unpacking.Lock()
	defer b.turn.unpacking.Unlock()
	size := b.size()
	if size >= b.limits.buffered {
		return nil, errBufferFull
	}
	// Only unpacking tells the size of a batch. After a large one, the next is likely large, too.
	hasTurn := b.hadLarge.Load()
	if hasTurn && !b.turn.take(b) {
		return nil, errNotOurTurn
	}
	unpacked, err := b.unpacker.Decompress(packed, codec)
	isLarge := int64(len(unpacked)) > b.limits.buffered
	b.hadLarge.Store(isLarge)
	if isLarge && !hasTurn && !b.turn.take(b) {
		return nil, errNotOurTurn
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.unassigned += int64(len(unpacked))
	size += int64(len(unpacked))
	if size >= b.peak || time.Since(b.peakAt) > peakTime {
		b.peak, b.peakAt = size, time.Now()
	}
	return unpacked, err
}

// pause returns how long the client waits after failures. It takes a postponed batch for one, and
// would wait for seconds after each part of a backlog.
func (b *buffer) pause(failures int) time.Duration {
	if b.hasPostponed.Swap(false) {
		return 10 * time.Millisecond
	}
	return backoff.Delay(250*time.Millisecond, 5*time.Second, failures-1)
}

// peakTime is how long a peak counts. Its memory is free only after the next garbage collection.
const peakTime = 5 * time.Second

// recentSize is size, or a recent peak if that was higher.
func (b *buffer) recentSize() int64 {
	size := b.size()
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Since(b.peakAt) > peakTime {
		return size
	}
	return max(size, b.peak)
}

// OnFetchBatchRead implements kgo.HookFetchBatchRead.
func (b *buffer) OnFetchBatchRead(
	_ kgo.BrokerMetadata, topic string, number int32, batch kgo.FetchBatchMetrics,
) {
	if batch.NumRecords == 0 {
		return
	}
	cost := int64(batch.UncompressedBytes) + recordCost*int64(batch.NumRecords)
	b.mu.Lock()
	defer b.mu.Unlock()
	if batch.CompressionType != 0 {
		b.unassigned = max(b.unassigned-int64(batch.UncompressedBytes), 0)
	}
	b.unpacking[partitionID{topic, number}] += cost
	b.unpackingTotal += cost
}

// OnFetchRecordBuffered implements kgo.HookFetchRecordBuffered. From now on the client counts the
// records of this partition.
func (b *buffer) OnFetchRecordBuffered(r *kgo.Record) {
	id := partitionID{r.Topic, r.Partition}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.unpackingTotal -= b.unpacking[id]
	delete(b.unpacking, id)
}

// forgetDiscarded stops counting batches that the client has unpacked and not kept, such as those
// of an aborted transaction. No hook reports them.
func (b *buffer) forgetDiscarded() {
	b.mu.Lock()
	defer b.mu.Unlock()
	clear(b.unpacking)
	b.unassigned, b.unpackingTotal = 0, 0
}
