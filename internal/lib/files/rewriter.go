package files

import (
	"sync"
	"time"
)

const (
	// LargeSize is the size in bytes from which a file is not rewritten for each change. Its owner
	// appends the change somewhere, and has a Rewriter write the whole file later.
	LargeSize = 4 << 20
	// A file is rewritten so seldom that this writes at most rewriteRate bytes a second.
	rewriteRate = 5_000_000
	// rewriteRetry is the pause after an error.
	rewriteRetry = 30 * time.Second
)

// A Rewriter calls a function that rewrites a large file, once for many changes. Any goroutine may
// use it.
type Rewriter struct {
	// Rewrite must do nothing if the file is complete. It reports its errors itself.
	Rewrite func() error

	mu       sync.Mutex
	timer    *time.Timer // It is nil unless a call is planned.
	due      time.Time
	isClosed bool
}

// Plan makes sure that Rewrite is called soon. The time depends on the size of the file.
func (r *Rewriter) Plan(size int64) { r.planIn(time.Duration(size) * time.Second / rewriteRate) }

func (r *Rewriter) planIn(d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	due := time.Now().Add(d)
	if r.isClosed || r.timer != nil && !due.Before(r.due) {
		return
	}
	if r.timer != nil {
		r.timer.Stop()
	}
	r.timer, r.due = time.AfterFunc(d, r.run), due
}

func (r *Rewriter) run() {
	r.mu.Lock()
	r.timer = nil
	r.mu.Unlock()
	if r.Rewrite() != nil {
		r.planIn(rewriteRetry)
	}
}

// Close calls Rewrite for the last time.
func (r *Rewriter) Close() error {
	r.mu.Lock()
	r.isClosed = true
	if r.timer != nil {
		r.timer.Stop()
	}
	r.mu.Unlock()
	return r.Rewrite()
}
