// Package fifo has a queue in memory that never copies much data at once. A slice doubles when it
// grows. With a million elements, or with many slices that grow at the same time, a single append
// would copy so much that an event loop could not serve its clients in the meantime.
package fifo

// chunkLen is the length of a chunk. The last chunk may be shorter.
const chunkLen = 128

// smallCap is the capacity of the largest chunk that an empty queue keeps.
const smallCap = 32

// Queue is a first-in, first-out queue. The zero value is an empty queue.
type Queue[T any] struct {
	chunks [][]T
	head   int // chunks[0][:head] was removed
	n      int
}

// Len returns the number of elements.
func (q *Queue[T]) Len() int { return q.n }

// Push adds an element at the end.
func (q *Queue[T]) Push(v T) {
	last := len(q.chunks) - 1
	if last < 0 || len(q.chunks[last]) == chunkLen {
		var chunk []T // the first one grows as it is used: most queues are short
		if last >= 0 {
			chunk = make([]T, 0, chunkLen)
		}
		q.chunks = append(q.chunks, chunk)
		last++
	}
	q.chunks[last] = append(q.chunks[last], v)
	q.n++
}

// At returns the element at position i, where 0 is the first one. i must be less than Len. The
// pointer is valid until the next Push or Pop.
func (q *Queue[T]) At(i int) *T {
	i += q.head
	return &q.chunks[i/chunkLen][i%chunkLen]
}

// Pop removes the first element. The queue must not be empty.
func (q *Queue[T]) Pop() {
	clear(q.chunks[0][q.head : q.head+1])
	q.head++
	q.n--
	switch {
	case q.n == 0 && len(q.chunks) == 1 && cap(q.chunks[0]) <= smallCap:
		q.chunks[0], q.head = q.chunks[0][:0], 0
	case q.n == 0:
		clear(q.chunks)
		q.chunks, q.head = q.chunks[:0], 0
		if cap(q.chunks) > smallCap {
			q.chunks = nil
		}
	case q.head == chunkLen:
		q.chunks[0] = nil
		q.chunks, q.head = q.chunks[1:], 0
	}
}
