package admin

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/transport/httpserver"
)

// watchStep is the time between two looks at the rights of a request that is being answered. Asking
// covers every way in which they end: a deletion on any node, a logout, and the passing of time.
const watchStep = 200 * time.Millisecond

// watch runs answer, and ends it when the caller has lost the rights that the request began with.
// First it cancels the context. A step later it closes the connection, because the handler may be
// waiting for a client that does not read. It reports whether the rights were lost.
func watch(ctx context.Context, answer func(context.Context)) (lost bool) {
	c := CallerOf(ctx)
	if c == nil || c.still == nil {
		answer(ctx)
		return false
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answered := make(chan struct{})
	var watching sync.WaitGroup
	watching.Go(func() {
		for {
			select {
			case <-answered:
				return
			case <-time.After(watchStep):
			}
			if lost {
				_ = httpserver.ConnOf(ctx).Bottom().Close() // TLS would wait for a last write
				return
			}
			if lost = !c.still(); lost {
				close(c.ended)
				cancel()
			}
		}
	})
	defer watching.Wait()
	defer close(answered)
	answer(ctx)
	return // the result is set when the goroutine has ended
}

// rightsEnded is the answer to a request whose caller has lost rights since it began.
func rightsEnded() *Problem {
	return NewProblem(http.StatusUnauthorized, "rights_ended",
		"the key, the session or the account has ended or changed during this request")
}
