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
