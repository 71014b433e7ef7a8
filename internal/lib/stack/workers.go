package stack

import "sync"

// A Job is something that [Workers] run.
type Job interface{ Run() }

// Workers are goroutines that run short jobs. A job behaves as if it had a goroutine of its own: it
// may wait, and the jobs behind it then get another worker. But as long as no job waits, one worker
// runs them in a row, on a stack that has grown already. The zero value is ready for use.
type Workers[J Job] struct {
	running sync.WaitGroup

	mu    sync.Mutex // guards the fields below
	queue []J        // the jobs from index next on wait for a worker
	next  int
	// summoned is true while a worker has been woken or started, and has not looked at the queue
	// yet. It is always true while a job waits.
	summoned bool
	idle     int        // the number of workers that wait for wake
	wake     *sync.Cond // nil until the first worker is idle
	closed   bool
}

// maxIdleWorkers is enough for a worker that runs jobs, and the one that stands by meanwhile.
const maxIdleWorkers = 2

// Start runs a job in another goroutine. It does not wait.
func (w *Workers[J]) Start(j J) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.queue = append(w.queue, j)
	w.summon()
}

// summon makes sure that a worker which runs no job will look at the queue. mu is held.
func (w *Workers[J]) summon() {
	if w.summoned {
		return
	}
	w.summoned = true
	if w.idle == 0 {
		w.running.Go(w.work)
		return
	}
	w.idle--
	w.wake.Signal()
}

// work is the goroutine of a worker.
func (w *Workers[J]) work() {
	Grow()
	w.mu.Lock()
	for {
		w.summoned = false
		for w.next < len(w.queue) {
			j := w.take()
			w.mu.Unlock()
			j.Run()
			w.mu.Lock()
		}
		if w.closed || w.idle == maxIdleWorkers {
			break
		}
		if w.wake == nil {
			w.wake = sync.NewCond(&w.mu)
		}
		w.idle++
		w.wake.Wait()
	}
	w.mu.Unlock()
}

// take removes the oldest job from the queue. That job may wait, so take summons a worker for the
// others. mu is held.
func (w *Workers[J]) take() J {
	j := w.queue[w.next]
	w.next++
	if 2*w.next >= len(w.queue) {
		n := copy(w.queue, w.queue[w.next:])
		clear(w.queue[n:])
		w.queue, w.next = w.queue[:n], 0
	}
	if len(w.queue) > 0 {
		w.summon()
	}
	return j
}

// Close waits for the jobs, and ends the workers. Start must not be called during or after it.
func (w *Workers[J]) Close() {
	w.mu.Lock()
	w.closed, w.idle = true, 0
	if w.wake != nil {
		w.wake.Broadcast()
	}
	w.mu.Unlock()
	w.running.Wait()
}
