//go:build !race

package netio

// raced says that the race detector is on.
const raced = false
