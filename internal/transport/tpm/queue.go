package tpm

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxWaiting is how many callers wait for one key. Further ones fail at once, so that they do
	// not use up the broker's places for connections that have not logged in.
	maxWaiting = 64
	// maxWait is how long a caller waits for its turn and its signature together.
	maxWait = 5 * time.Second
	// slowOperation is the time from which a signature counts as slow.
	slowOperation = 2 * time.Second
	// How old the last result may be before the key is tried without a handshake.
	recheckAfterFailure = 5 * time.Second
	recheckAfterSuccess = time.Minute
	// overloadMemory is how long it counts as a failure that a caller has not got its turn.
	overloadMemory = 30 * time.Second
)

var (
	errNoAnswer = fmt.Errorf("it has not signed within %v", maxWait)
	errTooMany  = errors.New("more handshakes have come than it can sign")
	errSlow     = fmt.Errorf("it is slow: a signature takes more than %v", slowOperation)
)

// An operation is what a TPM is to do.
type operation func() (signature []byte, err error)

// A queue runs operations one at a time, and remembers how the last one went.
type queue struct {
	turn    chan struct{} // It holds a value while an operation runs.
	waiting atomic.Int32

	mu      sync.Mutex // It guards the fields below.
	began   time.Time  // It is the beginning of the operation that runs, or zero.
	ended   time.Time  // It is the time of the last result, or zero.
	failure error      // It is the last result.
	// lastRefusal is when a caller last has not got its turn, or zero.
	lastRefusal time.Time
}

func newQueue() *queue { return &queue{turn: make(chan struct{}, 1)} }

type result struct {
	signature []byte
	err       error
}

// run waits for its turn, and for the result of an operation.
func (q *queue) run(op operation) ([]byte, error) {
	defer q.waiting.Add(-1)
	if q.waiting.Add(1) > maxWaiting {
		q.noteRefusal()
		return nil, errTooMany
	}
	timeout := time.NewTimer(maxWait)
	defer timeout.Stop()
	select {
	case q.turn <- struct{}{}:
	case <-timeout.C:
		q.noteRefusal()
		return nil, errNoAnswer
	}
	select {
	case r := <-q.start(op):
		return r.signature, r.err
	case <-timeout.C:
		return nil, errNoAnswer
	}
}

func (q *queue) noteRefusal() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.lastRefusal = time.Now()
}

// start runs an operation in a goroutine, which then ends the turn that the caller has taken.
func (q *queue) start(op operation) <-chan result {
	q.mu.Lock()
	q.began = time.Now()
	q.mu.Unlock()
	done := make(chan result, 1)
	go func() {
		signature, err := withoutPanic(op)
		q.finish(err)
		<-q.turn
		done <- result{signature, err}
	}()
	return done
}

// withoutPanic keeps a malformed response from ending the process.
func withoutPanic(op operation) (signature []byte, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("its response cannot be read: %v", cause)
		}
	}()
	return op()
}

func (q *queue) finish(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if err == nil && time.Since(q.began) > slowOperation {
		err = errSlow
	}
	q.began, q.ended, q.failure = time.Time{}, time.Now(), err
}

// check returns what is wrong now, without waiting. If the last result is old, it starts a probe,
// whose result a later call returns.
func (q *queue) check(probe operation) error {
	isDue, err := q.health()
	if isDue {
		select {
		case q.turn <- struct{}{}:
			q.start(probe)
		default: // The operation that runs will have a result.
		}
	}
	return err
}

func (q *queue) health() (needsProbe bool, _ error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case !q.began.IsZero() && time.Since(q.began) >= maxWait:
		return false, errNoAnswer
	case q.failure != nil:
		return time.Since(q.ended) >= recheckAfterFailure, q.failure
	case !q.lastRefusal.IsZero() && time.Since(q.lastRefusal) < overloadMemory:
		return false, errTooMany
	}
	return q.ended.IsZero() || time.Since(q.ended) >= recheckAfterSuccess, nil
}
