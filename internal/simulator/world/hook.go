package world

import (
	"bytes"
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/simulator/process"
	"github.com/uniomq/unio/mqtt"
)

// hook is an interceptor of all servers, like a validation that asks a web service. While it is
// slow, it holds some messages for so long that their sessions may move meanwhile.
type hook struct {
	mu        sync.Mutex
	random    *rand.Rand
	slowUntil time.Duration
}

var _ broker.Blocking = (*hook)(nil)

func (h *hook) slow(length time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.slowUntil = max(h.slowUntil, process.Now()+length)
}

// MayBlock implements broker.Blocking.
func (*hook) MayBlock() bool { return true }

// Concerns implements broker.Blocking. It selects the family b in all spaces.
func (*hook) Concerns(topic []byte) bool { return bytes.Contains(topic, []byte("b/")) }

// Intercept implements broker.Interceptor.
func (h *hook) Intercept(from broker.Source, _ *mqtt.Publish) error {
	if ctx, mayWait := from.MayWait(); mayWait && from.Client != nil {
		h.hold(ctx)
	}
	return nil
}

func (h *hook) hold(ctx context.Context) {
	const longest = 3 * time.Second
	var d time.Duration
	h.mu.Lock()
	if process.Now() < h.slowUntil && h.random.IntN(4) == 0 {
		d = time.Duration(h.random.Int64N(int64(longest)))
	}
	h.mu.Unlock()
	if d > 0 {
		clock.Sleep(ctx, d)
	}
}
