package cluster

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"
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
