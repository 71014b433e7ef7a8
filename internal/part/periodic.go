package part

import (
	"context"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
)

// Periodic is the periodic work of a part. The zero value is stopped.
type Periodic struct {
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// Start calls work on each beat of period: see clock.UntilBeat.
func (p *Periodic) Start(period time.Duration, work func()) {
	var ctx context.Context
	ctx, p.cancel = context.WithCancel(context.Background())
	p.running.Go(func() {
		for clock.Sleep(ctx, clock.UntilBeat(time.Now(), period)) {
			work()
		}
	})
}

// Stop waits until work has returned.
func (p *Periodic) Stop() {
	if p.cancel != nil {
		p.cancel()
	}
	p.running.Wait()
}
