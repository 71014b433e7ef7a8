package deadletter

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store"
)

// One transaction takes at most so many letters and bytes, or a single larger letter.
const (
	batchLetters = 500
	batchBytes   = 4 << 20
)

// roomCheck is how often a retry looks whether the bridge has made room in its queue.
const roomCheck = 10 * time.Millisecond

// ErrUnfinished means that the time of a request has ended before all letters were taken.
var ErrUnfinished = errors.New("the bridge's queue is too full, or the disk is too slow")

// Take removes the letter with an id, or for 0 all that are there now, and returns their number. If
// retry is true, the same transactions put them at the end of the queue, the oldest first. Once ctx
// has ended, it begins no second transaction.
func (ls *Letters) Take(ctx context.Context, id uint64, retry bool) (taken int, _ error) {
	ls.taking.Lock()
	defer ls.taking.Unlock()
	for span := ls.spanOf(id); ls.hasAny(span); {
		room, takesOne, err := ls.room(retry)
		if err != nil {
			return taken, err
		}
		batch := ls.claim(span, room, takesOne)
		if err := ls.commit(batch, retry); err != nil {
			ls.giveBack(batch)
			return taken, err
		}
		taken += len(batch)
		if len(batch) == 0 {
			clock.Sleep(ctx, roomCheck)
		}
		if ctx.Err() != nil && ls.hasAny(span) {
			return taken, ErrUnfinished
		}
	}
	return taken, nil
}

// spanOf returns the letters that Take is about. Those that are refused again get later ids.
func (ls *Letters) spanOf(id uint64) store.Span {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if id == 0 {
		return store.Span{To: ls.committed}
	}
	return store.Span{After: id - 1, To: min(id, ls.committed)}
}

func (ls *Letters) hasAny(span store.Span) bool {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.countUpTo(span.To) > ls.countUpTo(span.After)
}

// room returns how much may be taken now, and whether one letter may be taken whatever its size is.
func (ls *Letters) room(retry bool) (_ store.Waiting, takesOne bool, _ error) {
	if retry {
		return ls.link.RoomToRequeue()
	}
	return store.Waiting{Messages: math.MaxInt, Bytes: math.MaxInt64}, true, nil
}

// claim removes the first letters of a span from the index, so that no new one displaces them.
func (ls *Letters) claim(span store.Span, room store.Waiting, takesOne bool) []entry {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	first, end := ls.countUpTo(span.After), ls.countUpTo(span.To)
	next, bytes := first, int64(0)
	for ; next < end && next-first < batchLetters && bytes < batchBytes; next++ {
		bytes += ls.index[next].size
		fits := next-first < room.Messages && bytes <= room.Bytes
		if !fits && (next > first || !takesOne) {
			break
		}
	}
	return ls.removeFromIndex(first, next)
}

// giveBack undoes claim.
func (ls *Letters) giveBack(batch []entry) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for _, e := range batch {
		ls.add(e)
	}
	slices.SortFunc(ls.index, func(a, b entry) int { return cmp.Compare(a.id, b.id) })
}

// commit deletes claimed letters from the store, and for a retry puts them into the queue.
func (ls *Letters) commit(batch []entry, retry bool) error {
	if len(batch) == 0 {
		return nil
	}
	var again []store.Delivery
	var deleted []store.Value
	for _, e := range batch {
		key := keyOf(ls.mailbox, e.id)
		deleted = append(deleted, store.Value{Table: table, Key: key})
		if !retry {
			continue
		}
		data, isFound, err := ls.store.Get(table, key)
		if err != nil {
			return err
		}
		if !isFound { // An earlier commit has taken effect, although it has reported an error.
			continue
		}
		letter, err := decode(e.id, data)
		if err != nil {
			return err
		}
		letter.Ordinal = 0
		again = append(again, letter.Delivery)
	}
	return ls.link.Requeue(again, deleted)
}
