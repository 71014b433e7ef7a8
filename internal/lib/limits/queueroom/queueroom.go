// Package queueroom has the rule for queues that are bounded by room, and not by a count: a queue
// that is above its floor, and alone holds more than the room that is still free, stops growing.
// Each new message then displaces its oldest. See ADR 167.
package queueroom

import (
	"math"
	"time"

	"github.com/uniomq/unio/store"
)

const (
	// SessionFloor is how many messages the queue of a client keeps, however little room there is.
	SessionFloor = 1000
	// MaxUnstored is the greatest weight of a queue that ends with its connection. It keeps one
	// stalled subscriber from growing the heap, whose collections delay everybody.
	MaxUnstored = 64 << 20
	// AbandonedAfter is for how long the queue of an absent client grows beyond its floor, unless
	// the session has an expiry of its own. Each message costs a sync, which wears out an SD card.
	AbandonedAfter = 30 * 24 * time.Hour
)

// StoredFloor is the floor of a flow's queue, and of a bridge's queue on a disk.
var StoredFloor = store.Limit{Messages: 1_000_000, Bytes: 1 << 30}

// A Medium is where queues are kept. Its value is about how many bytes a message needs there
// besides its size.
type Medium int64

// The media.
const (
	Disk   Medium = 64
	Memory Medium = 256
)

// Weight returns how many bytes of the medium a queue takes.
func (m Medium) Weight(w store.Waiting) int64 { return w.Bytes + int64(w.Messages)*int64(m) }

// A Room is what one queue can grow into at a moment.
type Room struct {
	Medium Medium
	// Floor is what the queue keeps in any case: so many messages or bytes, whichever is less.
	Floor store.Limit
	// Free is how many bytes are left beside all queues.
	Free int64
	// Claimed is the part of Free that others may need without growing, because a disk gives back
	// the room of displaced messages only later. Claims is how many claim it. Each one counts with
	// no more than this queue's own weight, so that a short queue finds room beside long ones.
	Claimed, Claims int64
	// Most is the greatest weight of this queue. Zero means that only Free counts.
	Most int64
	// IsOfQuota says that Free is what the quota of a tenant has left.
	IsOfQuota bool
}

// Ceiling returns the weight at which a queue stops growing. Each byte that it gains is one less
// that is free, so without claims that is halfway between the two.
func (r Room) Ceiling(w store.Waiting) int64 {
	room := r.Medium.Weight(w) + max(r.Free, 0)
	ceiling := max((room-r.Claimed)/2, room/(2+r.Claims))
	if r.Most > 0 {
		return min(ceiling, r.Most)
	}
	return ceiling
}

// Overflows reports whether a queue must give up its oldest message to weigh at most so much.
func (r Room) Overflows(w store.Waiting, weight int64) bool {
	return Exceeds(w, r.Floor) && r.Medium.Weight(w) > weight
}

// Capacity returns how many messages a queue holds before it displaces any, if those to come are as
// large as those that it has. fillsDisk says that the disk is full before the queue has reached its
// floor. Then the capacity is what the disk holds.
func (r Room) Capacity(w store.Waiting) (capacity int, fillsDisk bool) {
	n := int64(max(w.Messages, 1))
	size := max(w.Bytes/n, 1)
	weight, floor := size+int64(r.Medium), int64(math.MaxInt32)
	if r.Floor.Messages > 0 {
		floor = int64(r.Floor.Messages)
	}
	if r.Floor.Bytes > 0 {
		floor = min(floor, r.Floor.Bytes/size)
	}
	if fits := n + max(r.Free, 0)/weight; r.Medium == Disk && fits < floor {
		return int(fits), true
	}
	return int(min(max(r.Ceiling(w)/weight, floor, n), math.MaxInt32)), false
}

// minSlack is how far a queue may overshoot when no room is left.
const minSlack = 1 << 20

// Backstop returns the limit at which a store drops new messages after all, because the oldest are
// not displaced in time. w is the queue within its ceiling. Its overshoot takes at most half of
// what is free, or twice minSlack.
func (r Room) Backstop(w store.Waiting) store.Limit {
	spare := max(r.Ceiling(w)-r.Medium.Weight(w), 0) + max(r.Free/4, minSlack)
	return store.Limit{
		Messages: int(min(int64(w.Messages)+spare/int64(r.Medium)+1, math.MaxInt32)),
		Bytes:    w.Bytes + spare + 1,
	}
}

// Exceeds reports whether a queue has more than a limit allows. One message never has too many
// bytes.
func Exceeds(w store.Waiting, l store.Limit) bool {
	return l.Messages > 0 && w.Messages > l.Messages ||
		l.Bytes > 0 && w.Messages > 1 && w.Bytes > l.Bytes
}

// With returns a queue with one more message of a size.
func With(w store.Waiting, size int64) store.Waiting {
	return store.Waiting{Messages: w.Messages + 1, Bytes: w.Bytes + size}
}

// Without returns a queue that has lost a message of a size.
func Without(w store.Waiting, size int64) store.Waiting {
	return store.Waiting{Messages: w.Messages - 1, Bytes: w.Bytes - size}
}

// Tighter returns the limit that keeps to both a and b.
func Tighter(a, b store.Limit) store.Limit {
	return store.Limit{Messages: lower(a.Messages, b.Messages), Bytes: lower(a.Bytes, b.Bytes)}
}

// lower returns the lower of two limits, of which zero stands for none.
func lower[T int | int64](a, b T) T {
	if a <= 0 || b <= 0 {
		return max(a, b)
	}
	return min(a, b)
}
