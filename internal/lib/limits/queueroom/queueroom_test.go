package queueroom

import (
	"testing"

	"github.com/uniomq/unio/store"
)

func TestQueuesThatGrowInTurnEachTakeHalfOfWhatIsLeft(t *testing.T) {
	t.Parallel()
	const size = 1000 - int64(Disk)
	room := Room{Medium: Disk, Floor: store.Limit{Messages: 10}, Free: 64_000}
	for _, want := range []int{32, 16, 10, 10} { // The last two have only their floors.
		var w store.Waiting
		for !room.Overflows(With(w, size), room.Ceiling(w)) {
			w, room.Free = With(w, size), room.Free-1000
		}
		if w.Messages != want || room.Capacity(w) != want {
			t.Errorf("a queue has %d messages, and room for %d; want %d", w.Messages,
				room.Capacity(w), want)
		}
	}
}

func TestTheOvershootOfAQueueLeavesHalfOfTheFreeRoom(t *testing.T) {
	t.Parallel()
	w := store.Waiting{Messages: 1_000_000, Bytes: 100 << 20}
	room := Room{Medium: Disk, Free: Disk.Weight(w)}
	limit := room.Backstop(w)
	overshoot := Disk.Weight(store.Waiting(limit)) - Disk.Weight(w)
	if overshoot < room.Free/4 || overshoot > room.Free/2+2*int64(Disk) {
		t.Errorf("the queue may overshoot by %d of %d free bytes", overshoot, room.Free)
	}
}
