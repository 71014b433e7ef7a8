// Package stack saves short-lived goroutines the growth of their stacks.
package stack

// Grow gives a new goroutine a stack of 8 KiB. Otherwise the stack grows in several steps, deep in
// the calls, and the runtime moves all their frames.
//
//go:noinline
func Grow() {
	var frame [4 << 10]byte
	keep(frame[:])
}

//go:noinline
func keep([]byte) {}
