// Package logqueue lets a program log without waiting for the destination of its log. A [Queue]
// keeps lines in memory, and one goroutine writes them. If the destination is blocked or slow, for
// example a terminal that nobody reads or a slow disk, lines are lost and counted, but no caller
// has to wait.
package logqueue

import (
	"context"
	"fmt"
	"log/slog"
	"sync"

	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
)

// MaxBytes is the largest amount of memory, in bytes, for the lines that wait in one Queue.
const MaxBytes = 1 << 20

// lineCost is the memory for a line in addition to its text, in bytes.
const lineCost = 32

// A Sink writes lines. Each line ends in a newline, and is valid only during the call. A Queue
// makes one call at a time.
type Sink interface {
	WriteLine(level slog.Level, line []byte) error
}

// A TextSink is a Sink that ignores the level, and can write several lines in one call.
type TextSink interface {
	Sink
	WriteLines(text []byte) error
}

// maxWrite is how many bytes of whole lines a TextSink gets at once. A pipe does not mix a write of
// this size with those of other processes.
const maxWrite = 4096

// Queue is a Sink that never waits. Several goroutines may use it.
type Queue struct {
	sink  Sink
	lost  func(lines int, cause error)
	wake  chan struct{} // holds one value if the goroutine has something to do
	ended chan struct{} // closed when the goroutine has ended

	mu      sync.Mutex // guards the following fields
	waiting batch
	byOwner map[string]int // bytes of the waiting lines that have an owner
	// lines that were lost because the queue was full, since the goroutine last checked
	lostLines int
	closed    bool
}

// batch is a number of lines to write one after the other.
type batch struct {
	text  []byte
	lines []line
}

// line is the end of a line in text. If done is set, it is no line, but a mark for Flush.
type line struct {
	level slog.Level
	end   int
	done  chan struct{}
}

// New returns a queue in front of sink. The caller must close it. The queue's goroutine calls lost
// when it can write lines again after some were lost, and before it ends. The arguments are the
// number of lost lines, and the last error of sink, or nil if the queue was full. lost may write to
// the queue, but the last call is too late for that.
func New(sink Sink, lost func(lines int, cause error)) *Queue {
	q := &Queue{sink: sink, lost: lost, wake: make(chan struct{}, 1), ended: make(chan struct{})}
	q.byOwner = make(map[string]int)
	go q.run()
	return q
}

// WriteLine copies a line into the queue. The line is lost if there is no room for it, or if the
// queue is closed. The error is always nil.
func (q *Queue) WriteLine(level slog.Level, text []byte) error {
	return q.WriteLineOf("", level, text)
}

// WriteLineOf is WriteLine for a line that an owner, such as a tenant, has caused. The lines of an
// owner get only as much room as stays free for the others. Lines without one may fill the queue.
func (q *Queue) WriteLineOf(owner string, level slog.Level, text []byte) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	w, cost := &q.waiting, len(text)+lineCost
	used := len(w.text) + len(w.lines)*lineCost + cost
	hasShare := owner == "" || fairbuf.Admits(q.byOwner[owner]+cost, used, MaxBytes)
	if q.closed || used > MaxBytes || !hasShare {
		q.lostLines++
		return nil
	}
	if owner != "" {
		q.byOwner[owner] += cost
	}
	w.text = append(w.text, text...)
	w.lines = append(w.lines, line{level: level, end: len(w.text)})
	q.wakeUp()
	return nil
}

// Flush waits until all earlier lines are written or lost, or until ctx ends.
func (q *Queue) Flush(ctx context.Context) error {
	done := make(chan struct{})
	q.mu.Lock()
	if q.closed {
		done = q.ended
	} else {
		q.waiting.lines = append(q.waiting.lines, line{end: len(q.waiting.text), done: done})
		q.wakeUp()
	}
	q.mu.Unlock()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("write the last lines of the log: %w", context.Cause(ctx))
	}
}

// Close stops accepting lines, and waits until all earlier lines are written or lost, or until ctx
// ends. If the error is nil, the queue no longer uses the sink.
func (q *Queue) Close(ctx context.Context) error {
	q.mu.Lock()
	q.closed = true
	q.wakeUp()
	q.mu.Unlock()
	return q.Flush(ctx)
}

// wakeUp wakes the goroutine.
func (q *Queue) wakeUp() {
	select {
	case q.wake <- struct{}{}:
	default: // it is awake, or will wake up
	}
}

func (q *Queue) run() {
	defer close(q.ended)
	var b batch
	missing, cause := 0, error(nil)
	for range q.wake {
		n, closed := q.take(&b)
		missing += n
		failed, wrote, err := q.write(&b)
		if missing += failed; err != nil {
			cause = err
		}
		if missing > 0 && (wrote || closed) {
			q.lost(missing, cause)
			missing, cause = 0, nil
		}
		if closed {
			return
		}
	}
}

// keptBytes limits the memory that a batch keeps for later lines, in bytes.
const keptBytes = 64 << 10

// take moves the waiting lines to b. The queue then uses the old memory of b for new lines.
func (q *Queue) take(b *batch) (missing int, closed bool) {
	if cap(b.text) > keptBytes || cap(b.lines) > keptBytes/lineCost {
		*b = batch{}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	*b, q.waiting = q.waiting, batch{b.text[:0], b.lines[:0]}
	clear(q.byOwner)
	missing, q.lostLines = q.lostLines, 0
	return missing, q.closed
}

// write writes lines. It returns how many of them failed, and whether the last one was written.
func (q *Queue) write(b *batch) (failed int, wrote bool, cause error) {
	start := 0
	for rest := b.lines; len(rest) > 0; {
		if rest[0].done != nil {
			close(rest[0].done)
			rest = rest[1:]
			continue
		}
		n, err := q.writeSome(b.text, start, rest)
		if wrote = err == nil; !wrote {
			failed += n
			cause = err
		}
		start, rest = rest[n-1].end, rest[n:]
	}
	clear(b.lines)
	return failed, wrote, cause
}

// writeSome makes one call of the sink for the first n lines, which begin in text at start.
func (q *Queue) writeSome(text []byte, start int, lines []line) (n int, _ error) {
	sink, takesSeveral := q.sink.(TextSink)
	if !takesSeveral {
		return 1, q.sink.WriteLine(lines[0].level, text[start:lines[0].end])
	}
	n = 1
	for n < len(lines) && lines[n].done == nil && lines[n].end-start <= maxWrite {
		n++
	}
	return n, sink.WriteLines(text[start:lines[n-1].end])
}
