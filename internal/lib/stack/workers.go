package stack

import (
	"runtime"
	"sync"
)

// A Job is something that [Workers] run.
type Job interface{ Run() }

// Workers are goroutines that run short jobs. A job behaves as if it had a goroutine of its own: it
// may wait, and the jobs behind it then get another worker. But as long as no job waits, one worker
// runs them in a row, on a stack that has grown already. The zero value is ready for use.
type Workers[J Job] struct {
	running sync.WaitGroup

	mu     sync.Mutex // guards the fields below
	urgent queue[J]   // see Start
	paced  queue[J]   // see Pace
	// summoned is true while a worker has been woken or started, and has not looked at the queues
	// yet.
	summoned bool
	yielding bool       // a worker lets other goroutines run, and then takes a paced job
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
	w.urgent.push(j)
	w.summon()
}

// Pace is like Start, for a job that takes much processor time. Such jobs begin in their order, and
// before each of them the goroutines that are ready to run get a turn. So a flood of them does not
// hold up the work that has begun.
func (w *Workers[J]) Pace(j J) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.paced.push(j)
	w.summon()
}

// summon makes sure that a worker which runs no job will take the next one. mu is held.
func (w *Workers[J]) summon() {
	if w.summoned || !w.hasJob() {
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

// hasJob reports whether there is a job for one more worker. mu is held.
func (w *Workers[J]) hasJob() bool { return !w.urgent.empty() || !w.paced.empty() && !w.yielding }

// work is the goroutine of a worker.
func (w *Workers[J]) work() {
	Grow()
	w.mu.Lock()
	for {
		w.summoned = false
		for w.hasJob() {
			j := w.take()
			w.summon() // j may wait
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

// take removes the next job from its queue. mu is held, but take may release it for a while.
func (w *Workers[J]) take() J {
	if !w.urgent.empty() {
		return w.urgent.pop()
	}
	w.yielding = true
	w.mu.Unlock()
	runtime.Gosched()
	w.mu.Lock()
	w.yielding = false
	return w.paced.pop()
}

// Close waits for the jobs, and ends the workers. No job may be added during or after it.
func (w *Workers[J]) Close() {
	w.mu.Lock()
	w.closed, w.idle = true, 0
	if w.wake != nil {
		w.wake.Broadcast()
	}
	w.mu.Unlock()
	w.running.Wait()
}

// queue holds jobs in the order in which they came.
type queue[J any] struct {
	jobs []J
	next int // index of the oldest job
}

// maxKeptJobs is the capacity above which an empty queue frees its memory.
const maxKeptJobs = 256

func (q *queue[J]) empty() bool { return len(q.jobs) == 0 }

func (q *queue[J]) push(j J) { q.jobs = append(q.jobs, j) }

func (q *queue[J]) pop() J {
	j := q.jobs[q.next]
	q.next++
	if 2*q.next >= len(q.jobs) {
		n := copy(q.jobs, q.jobs[q.next:])
		clear(q.jobs[n:])
		q.jobs, q.next = q.jobs[:n], 0
	}
	if q.empty() && cap(q.jobs) > maxKeptJobs {
		q.jobs = nil
	}
	return j
}
