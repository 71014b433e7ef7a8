package cluster

import (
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

// newCopySlots limits the copies of large shards to half of the cores. Each keeps a core busy on
// both nodes, and clients would wait for it.
func newCopySlots() chan struct{} { return make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)) }

// fetch implements replica.Options.Fetch.
func (p *Part) fetch(
	ctx context.Context, from uint64, shard byte, latest bool,
) (io.ReadCloser, error) {
	conn, err := p.mesh.Open(ctx, from, request{Shard: &shard, Latest: latest})
	if err != nil {
		return nil, err
	}
	if latest {
		return newTransfer(ctx, conn, p.copying, latestSilence), nil
	}
	t := newTransfer(ctx, conn, p.copying, copySilence)
	t.slots = p.copySlots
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

	slots chan struct{} // see newCopySlots; nil: it needs none
	read  int64         // bytes
	holds bool          // a slot
}

func newTransfer(
	ctx context.Context, conn net.Conn, limit *rate.Limiter, silence time.Duration,
) *transfer {
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	return &transfer{ctx: ctx, conn: conn, limit: limit, silence: silence, stop: stop}
}

func (t *transfer) Read(p []byte) (int, error) {
	if t.slots != nil && !t.holds && t.read >= largeShard {
		select {
		case t.slots <- struct{}{}:
			t.holds = true
		case <-t.ctx.Done():
			return 0, t.ctx.Err()
		}
	}
	_ = t.conn.SetReadDeadline(time.Now().Add(t.silence)) // if it is closed, Read says so
	n, err := t.conn.Read(p[:min(len(p), copyBurst)])
	if t.read += int64(n); err == nil {
		err = t.limit.WaitN(t.ctx, n)
	}
	return n, err
}

func (t *transfer) Close() error {
	if t.stop(); t.holds {
		t.holds = false
		<-t.slots
	}
	_ = t.conn.Close() // the other node may have closed first, and the shard has a sum
	return nil
}
