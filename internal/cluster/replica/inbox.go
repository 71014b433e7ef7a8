package replica

import "sync"

// input is what other goroutines have given to the Raft loop since its last turn.
type input struct {
	frames    [][]byte
	proposals []proposal
	calls     []func()
}

// inbox passes input to the Raft loop, which alone may use the groups. Adding never waits.
type inbox struct {
	wake chan struct{}   // It has a value after input was added.
	stop <-chan struct{} // It is closed when the loop ends.

	mu      sync.Mutex
	pending input
}

func newInbox(stop <-chan struct{}) *inbox {
	return &inbox{wake: make(chan struct{}, 1), stop: stop}
}

// post calls add with the lock held, and wakes the loop.
func (b *inbox) post(add func(*input)) {
	b.mu.Lock()
	add(&b.pending)
	b.mu.Unlock()
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

func (b *inbox) addFrame(frame []byte) {
	b.post(func(in *input) { in.frames = append(in.frames, frame) })
}

func (b *inbox) addProposal(p proposal) {
	b.post(func(in *input) { in.proposals = append(in.proposals, p) })
}

// callLater makes the loop run fn, and does not wait for that.
func (b *inbox) callLater(fn func()) {
	b.post(func(in *input) { in.calls = append(in.calls, fn) })
}

// call runs fn in the loop, and waits for it. It returns false if the Replica was closed first, and
// fn then never runs. So the caller may always read what fn writes.
func (b *inbox) call(fn func()) (ran bool) {
	var once sync.Once // It decides between the loop, which runs fn, and a caller that gives up.
	done := make(chan struct{})
	b.callLater(func() {
		once.Do(func() {
			fn()
			ran = true
		})
		close(done)
	})
	select {
	case <-done:
	case <-b.stop:
		once.Do(func() {}) // This waits for fn, or keeps it from running.
	}
	return ran
}

// take empties the inbox, and returns what it had.
func (b *inbox) take() input {
	b.mu.Lock()
	defer b.mu.Unlock()
	in := b.pending
	b.pending = input{}
	return in
}

// keepOnlyCalls discards the frames and the proposals. Their senders repeat them.
func (b *inbox) keepOnlyCalls() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pending.frames, b.pending.proposals = nil, nil
}
