package broker

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker/internal/wheel"
)

func TestSilentConnectionIsClosed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var b Broker
		var stop context.CancelFunc
		b.ctx, stop = context.WithCancel(t.Context())
		b.wheel = wheel.New()
		b.wg.Go(func() { b.wheel.Run(b.ctx) })
		nc, peer := net.Pipe()
		defer peer.Close()
		c := &conn{b: &b, identity: identity{ns: new(namespace)}, keepAlive: 3 * time.Second}
		c.Init(&b.engine, nc, c)
		began := time.Now()
		c.lastSeen.Store(began.UnixNano())
		b.wheel.Add(&c.timeout, c, c.keepAlive)
		_, err := nc.Read(make([]byte, 1))
		for errors.Is(err, os.ErrDeadlineExceeded) {
			// the broker wakes the reader before it closes the connection
			_, err = nc.Read(make([]byte, 1))
		}
		if !errors.Is(err, io.ErrClosedPipe) || time.Since(began) != 3*time.Second {
			t.Errorf("the read ended after %v with %v; want 3s and a closed connection",
				time.Since(began), err)
		}
		stop()
		b.wg.Wait()
	})
}
