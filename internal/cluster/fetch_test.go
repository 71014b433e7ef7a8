package cluster

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestATransferKeepsItsRateAndEndsAfterSilence(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		go func() { _, _ = there.Write(make([]byte, 6*copyBurst)) }()
		in := newTransfer(t.Context(), here, rate.NewLimiter(copyBurst, copyBurst), time.Minute)
		defer in.Close()
		began := time.Now()
		n, err := io.Copy(io.Discard, in)
		took := time.Since(began).Round(time.Second)
		if n != 6*copyBurst || !errors.Is(err, os.ErrDeadlineExceeded) || took != 65*time.Second {
			t.Errorf("%d bytes in %v: %v; want 5 s for all, and a minute of silence", n, took, err)
		}
	})
}

func TestOnlyLargeShardsWaitForASlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slots, done := make(chan struct{}, 1), make(chan *transfer, 3)
		for _, size := range []int{2 * largeShard, 2 * largeShard, largeShard / 2} {
			near, far := net.Pipe()
			from := newTransfer(t.Context(), near, rate.NewLimiter(rate.Inf, 1), time.Second)
			from.slots = slots
			go func() { _, _ = far.Write(make([]byte, size)) }()
			go func() {
				if _, err := io.CopyN(io.Discard, from, int64(size)); err != nil {
					t.Error(err)
				}
				done <- from
			}()
		}
		if time.Sleep(time.Minute); len(done) != 2 {
			t.Errorf("%d shards are copied, want the small one and a large one", len(done))
		}
		for range 3 {
			_ = testenv.Receive(t, done).Close()
		}
	})
}

func TestACopyOfTheLatestStateWaitsLongerAndForNoSlot(t *testing.T) {
	t.Parallel()
	f := newShardFetcher(func(context.Context, uint64, request) (net.Conn, error) {
		conn, _ := net.Pipe()
		return conn, nil
	})
	for latest, silence := range map[bool]time.Duration{false: copySilence, true: latestSilence} {
		in, err := f.fetch(t.Context(), 2, 0, latest)
		if err != nil {
			t.Fatal(err)
		}
		if got := in.(*transfer); got.silence != silence || (got.slots == nil) != latest {
			t.Errorf("latest is %t: %+v", latest, got)
		}
		_ = in.Close()
	}
}
