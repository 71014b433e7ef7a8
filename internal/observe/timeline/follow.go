package timeline

import (
	"context"
	"time"
)

// A Follower gets the events that a filter selects, as they happen. Only one goroutine may use it.
// It costs nothing while nothing happens, and it never delays the broker.
type Follower struct {
	t      *Timeline
	r      reader
	wakeUp chan struct{} // gets a value if something has happened while the follower waits
}

// A reader is the place in the timeline up to which a Follower has read. Timeline.mu guards it.
type reader struct {
	selection
	at      int32  // the last entry that was read; 0: none, so the oldest is next
	seq     uint64 // the largest number that was read
	lost    uint64
	waiting *Follower // nil while it does not wait
}

// Follow returns a Follower for all events after the one with the number after, or for new events
// if after is 0. Close it.
func (t *Timeline) Follow(f Filter, after uint64) *Follower {
	w := &Follower{t: t, wakeUp: make(chan struct{}, 1)}
	w.r.selection = t.selects(f)
	t.mu.Lock()
	defer t.mu.Unlock()
	if after > 0 && after < t.seq { // after a restart t.seq is smaller
		w.r.After = max(f.After, after)
	} else {
		w.r.at, w.r.seq = t.all.newest, t.seq
	}
	t.readers = append(t.readers, &w.r)
	return w
}

// Close ends the Follower.
func (w *Follower) Close() {
	t := w.t
	t.mu.Lock()
	defer t.mu.Unlock()
	for i, r := range t.readers {
		if r == &w.r {
			last := len(t.readers) - 1
			t.readers[i], t.readers[last] = t.readers[last], nil
			t.readers = t.readers[:last]
			return
		}
	}
}

// pause is how long a Follower waits after an event, to get several at once. So what repeats a
// million times a second is told ten times.
const pause = 100 * time.Millisecond

// Next waits until there are events, and returns at most limit of them, the oldest first. lost is
// the number of events that the timeline has given up since the last call, because the Follower was
// too slow. Next returns the error of ctx when that ends.
func (w *Follower) Next(ctx context.Context, limit int) (_ []Event, lost uint64, err error) {
	for {
		found, lost, more := w.read(limit)
		switch {
		case len(found) > 0 || lost > 0:
			return events(found), lost, nil
		case more:
			continue
		}
		select {
		case <-w.wakeUp:
		case <-ctx.Done():
			return nil, 0, ctx.Err()
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil, 0, ctx.Err()
		}
	}
}

// read returns copies of the next entries, from a chunk of the timeline. more says that it has not
// seen all.
func (w *Follower) read(limit int) (found []entry, lost uint64, more bool) {
	t, r := w.t, &w.r
	t.mu.Lock()
	defer t.mu.Unlock()
	lost, r.lost = r.lost, 0
	r.waiting = nil
	for range chunk {
		next := t.all.oldest
		if r.at != 0 {
			next = t.at(r.at).links[chainAll].newer
		}
		if next == 0 {
			r.waiting = w
			return found, lost, false
		}
		if len(found) == limit {
			break
		}
		e := t.at(next)
		r.at, r.seq = next, e.seq
		if r.has(e) {
			found = append(found, *e)
		}
	}
	return found, lost, true
}

// losing counts an event that is removed before the reader has seen it.
func (r *reader) losing(e *entry) {
	if e.seq > r.seq && r.has(e) {
		r.lost++
	}
}

// tell wakes the Followers that wait.
func (t *Timeline) tell() {
	for _, r := range t.readers {
		if w := r.waiting; w != nil {
			r.waiting = nil
			select {
			case w.wakeUp <- struct{}{}:
			default: // the last call of Next has ended before it has read the value
			}
		}
	}
}
