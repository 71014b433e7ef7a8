//go:build !linux

package charge

import "time"

// threadTime returns 0, because the CPU time of a thread is read only on Linux.
func threadTime() time.Duration { return 0 }
