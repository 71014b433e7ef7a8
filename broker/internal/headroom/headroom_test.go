package headroom

import (
	"testing"

	"github.com/uniomq/unio/store"
)

func queueOf(messages int) func() store.Waiting {
	w := store.Waiting{Messages: messages, Bytes: 10 * int64(messages)}
	return func() store.Waiting { return w }
}

func TestARoomShrinksWithItsQueueButNotBelowWhatIsArriving(t *testing.T) {
	t.Parallel()
	var r Room
	for range 5 {
		r.Grow(10)
	}
	r.Arrived(10)
	if got := r.Shrink(queueOf(0)); got != queueOf(4)() {
		t.Errorf("with 4 messages on their way, the room is %+v", got)
	}
	for range 4 {
		r.Arrived(10)
	}
	for _, c := range []struct{ waiting, want int }{{9, 4}, {3, 3}, {9, 3}, {0, 0}} {
		if got := r.Shrink(queueOf(c.waiting)); got != queueOf(c.want)() {
			t.Errorf("%+v: the room is %+v", c, got)
		}
	}
}

func TestARoomIsBounded(t *testing.T) {
	t.Parallel()
	var r Room
	const size = 1 << 20
	for range 100 {
		r.Grow(size)
	}
	if room, hasGrown := r.Grow(size); hasGrown || room.Messages != MaxBytes/size-1 {
		t.Errorf("the room is %+v", room)
	}
}
