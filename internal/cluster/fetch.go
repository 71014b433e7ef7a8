package cluster

import (
	"cmp"
	"context"
	"io"
	"net"
	"runtime"
	"time"

	"golang.org/x/time/rate"
)

const (
	copyBurst = 1 << 20 // bytes
	// How long another node may send nothing of a shard. For the latest state it must first ask
	// the others.
	copySilence   = 15 * time.Second
	latestSilence = time.Minute
)

// largeShard is the size, in bytes, from which a copy is bound by CPU and not by round trips.
const largeShard = 256 << 10

// shardFetcher copies shards from other nodes, within the limits that all such copies share.
type shardFetcher struct {
	requests requester
	limit    *rate.Limiter // in bytes a second
	// slots limits the copies of large shards to half of the cores. Each keeps a core busy on both
	// nodes, and clients would wait for it.
	slots chan struct{}
}

func newShardFetcher(requests requester) *shardFetcher {
	return &shardFetcher{
		requests: requests, limit: rate.NewLimiter(rate.Inf, copyBurst),
		slots: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)),
	}
}

// setRate sets the bytes a second of all copies together. 0 means no limit.
func (f *shardFetcher) setRate(limit rate.Limit) { f.limit.SetLimit(cmp.Or(limit, rate.Inf)) }

// fetch opens a stream with a copy of a shard from another node. latest is for backups: that node
// first makes sure that its copy is current, so it may be silent for longer. A backup copies one
// shard at a time, and takes none of the slots that limit concurrent copies.
func (f *shardFetcher) fetch(
	ctx context.Context, from uint64, shard byte, latest bool,
) (io.ReadCloser, error) {
	conn, err := f.requests(ctx, from, request{Shard: &shard, Latest: latest})
	if err != nil {
		return nil, err
	}
	if latest {
		return newTransfer(ctx, conn, f.limit, latestSilence), nil
	}
	t := newTransfer(ctx, conn, f.limit, copySilence)
	t.slots = f.slots
	return t, nil
}

// transfer reads a shard from another node, no faster than a limit. It fails if that node is
// silent, or if the context ends.
type transfer struct {
	ctx     context.Context
	conn    net.Conn
	limit   *rate.Limiter
	silence time.Duration
	stop    func() bool

	slots     chan struct{} // a semaphore for the copies of large shards; nil: none is needed
	read      int64         // bytes
	holdsSlot bool
}

func newTransfer(
	ctx context.Context, conn net.Conn, limit *rate.Limiter, silence time.Duration,
) *transfer {
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	return &transfer{ctx: ctx, conn: conn, limit: limit, silence: silence, stop: stop}
}

// Read reads within the rate limit. Once the shard turns out to be large, it first waits for a
// slot, which it holds until Close.
func (t *transfer) Read(p []byte) (int, error) {
	if t.slots != nil && !t.holdsSlot && t.read >= largeShard {
		select {
		case t.slots <- struct{}{}:
			t.holdsSlot = true
		case <-t.ctx.Done():
			return 0, t.ctx.Err()
		}
	}
	_ = t.conn.SetReadDeadline(time.Now().Add(t.silence)) // If it is closed, Read fails.
	// WaitN fails for more bytes than the limiter's burst.
	n, err := t.conn.Read(p[:min(len(p), copyBurst)])
	t.read += int64(n)
	if err == nil {
		err = t.limit.WaitN(t.ctx, n)
	}
	return n, err
}

func (t *transfer) Close() error {
	t.stop()
	if t.holdsSlot {
		t.holdsSlot = false
		<-t.slots
	}
	_ = t.conn.Close() // The other node may have closed first, and the shard has a checksum.
	return nil
}
