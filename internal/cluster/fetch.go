package cluster

import (
	"context"
	"io"
	"net"
	"time"

	"golang.org/x/time/rate"
)

const (
	copyBurst = 1 << 20 // bytes
	// How long another machine may send nothing of a shard. For the latest state it must first ask
	// the others.
	copySilence   = 15 * time.Second
	latestSilence = time.Minute
)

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
	return newTransfer(ctx, conn, p.copying, copySilence), nil
}

// transfer reads a shard from another machine, no faster than a limit. It fails if that machine is
// silent, or if the context ends.
type transfer struct {
	ctx     context.Context
	conn    net.Conn
	limit   *rate.Limiter
	silence time.Duration
	stop    func() bool
}

func newTransfer(
	ctx context.Context, conn net.Conn, limit *rate.Limiter, silence time.Duration,
) *transfer {
	return &transfer{ctx, conn, limit, silence, context.AfterFunc(ctx, func() { _ = conn.Close() })}
}

func (t *transfer) Read(p []byte) (int, error) {
	_ = t.conn.SetReadDeadline(time.Now().Add(t.silence)) // if it is closed, Read says so
	n, err := t.conn.Read(p[:min(len(p), copyBurst)])
	if err == nil {
		err = t.limit.WaitN(t.ctx, n)
	}
	return n, err
}

func (t *transfer) Close() error {
	t.stop()
	_ = t.conn.Close() // the other machine may have closed first, and the shard has a sum
	return nil
}
