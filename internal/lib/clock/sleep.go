package clock

import (
	"context"
	"time"
)

// Sleep waits for d, and reports false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// Poll looks at a condition once in each period, until it holds or ctx ends.
func Poll(ctx context.Context, period time.Duration, holds func() bool) {
	for !holds() {
		if !Sleep(ctx, period) {
			return
		}
	}
}
