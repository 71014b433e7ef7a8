//go:build !linux

package metering

import "time"

// The CPU time of a thread is read only on Linux.
const hasThreadClocks = false

type threadClock int32

func currentThreadClock() threadClock   { return 0 }
func (threadClock) read() time.Duration { return 0 }
