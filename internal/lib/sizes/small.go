//go:build simulation

package sizes

import (
	"cmp"
	"math"
	"math/rand/v2"
)

// Simulated reports whether the program was built for the simulator.
const Simulated = true

// seed is 0 for the usual sizes.
var seed uint64

// Shrink makes all sizes follow from a seed, or be the usual ones if that is 0. It must be called
// before the first server is made.
func Shrink(from uint64) { seed = from }

// Choose returns a size from least to 8 times least, and at most usual. It is the same for all
// calls with one name.
func Choose[T int | int64](name string, usual, least T) T {
	number, isSmall := draw(name)
	if !isSmall {
		return usual
	}
	// The bound is drawn first, so the smallest sizes are the most likely ones.
	most := least << (number % 4)
	return min(usual, least+T(number/4%uint64(most-least+1)))
}

// LastPacketID returns last, or an id near 65,535 if that is 0.
func LastPacketID(last uint16) uint16 {
	const mostBeforeEnd = 16
	number, isNearEnd := draw("packet ids")
	if last != 0 || !isNearEnd {
		return last
	}
	return math.MaxUint16 - 1 - uint16(number%mostBeforeEnd)
}

// draw returns the random number of a name. A seed leaves one in four sizes as they are, because a
// small batch in one place may keep the next one from ever being full.
func draw(name string) (number uint64, isUnusual bool) {
	if seed == 0 {
		return 0, false
	}
	var hash uint64
	for _, letter := range name {
		hash = 31*hash + uint64(letter)
	}
	var source rand.PCG
	source.Seed(seed, hash)
	return source.Uint64(), source.Uint64()%4 != 0
}

// queueFloor and queueMemory are 0 for the usual values.
var queueFloor, queueMemory int

// ScaleQueues sets what QueueFloor and QueueMemory return. It must be called before the first
// server is made.
func ScaleQueues(floor, memory int) { queueFloor, queueMemory = floor, memory }

// QueueFloor returns the simulation's floor if that is below usual.
func QueueFloor(usual int) int { return min(usual, cmp.Or(queueFloor, usual)) }

// QueueMemory returns the simulation's room for queues in memory, if it has set one.
func QueueMemory(usual int64) int64 { return cmp.Or(int64(queueMemory), usual) }
