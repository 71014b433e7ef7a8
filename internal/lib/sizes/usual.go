//go:build !simulation

package sizes

// Simulated reports whether the program was built for the simulator.
const Simulated = false

// Shrink has no effect in this build.
func Shrink(uint64) {}

// Choose returns usual. A simulation may get a size from least to 8 times least instead, which
// follows from the name. So least must be a size with which the code is still correct.
func Choose[T int | int64](_ string, usual, _ T) T { return usual }

// LastPacketID returns last, the packet id that a session has used last. It is 0 for a new session,
// for which a simulation may get an id near 65,535 instead.
func LastPacketID(last uint16) uint16 { return last }

// ScaleQueues has no effect in this build.
func ScaleQueues(_, _ int) {}

// QueueFloor returns usual, the number of messages that a queue keeps without room. A simulation
// may get a lower one, unless it is 0.
func QueueFloor(usual int) int { return usual }

// QueueMemory returns usual, the room for queues in memory. A simulation may get another one.
func QueueMemory(usual int64) int64 { return usual }
