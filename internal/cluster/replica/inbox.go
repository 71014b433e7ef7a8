package replica

import "sync"

// inbox is what other goroutines have for the loop.
type inbox struct {
	frames    [][]byte
	proposals []proposal
	calls     []func()
}

// post gives something to the loop.
func (r *Replica) post(fn func(*inbox)) {
	r.mu.Lock()
	fn(&r.inbox)
	r.mu.Unlock()
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// call runs fn in the loop, and waits for it. It returns false if the Replica was closed first, and
// fn then never runs. So the caller may always read what fn writes.
func (r *Replica) call(fn func()) (ran bool) {
	var once sync.Once
	done := make(chan struct{})
	r.post(func(in *inbox) {
		in.calls = append(in.calls, func() {
			once.Do(func() {
				fn()
				ran = true
			})
			close(done)
		})
	})
	select {
	case <-done:
	case <-r.stop.Done():
		once.Do(func() {}) // waits for fn, or keeps it from running
	}
	return ran
}
