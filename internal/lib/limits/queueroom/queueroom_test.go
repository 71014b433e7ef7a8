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
		if capacity, _ := room.Capacity(w); w.Messages != want || capacity != want {
			t.Errorf("%d messages, and room for %d; want %d", w.Messages, capacity, want)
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

func TestQueuesThatGrowTogetherLeaveHalfOfTheRoomAndAShareForTheNext(t *testing.T) {
	t.Parallel()
	const queues, all = 30, 60_000_000
	var each int64
	roomOf := func(others int64) Room {
		return Room{Medium: Disk, Free: all - queues*each, Claimed: others * each, Claims: others}
	}
	for each < roomOf(queues-1).Ceiling(store.Waiting{Bytes: each}) {
		each += 1000
	}
	next := roomOf(queues).Ceiling(store.Waiting{})
	if queues*each > all/2 || queues*each < all*49/100 || next < each*9/10 {
		t.Errorf("each queue has %d bytes, and the next has room for %d", each, next)
	}
}

func TestAFloorThatIsLargerThanTheDiskFillsIt(t *testing.T) {
	t.Parallel()
	room := Room{Medium: Disk, Floor: StoredFloor, Free: 9 * 1064}
	if n, fills := room.Capacity(store.Waiting{Messages: 1, Bytes: 1000}); n != 10 || !fills {
		t.Errorf("got %d, %t", n, fills)
	}
}
