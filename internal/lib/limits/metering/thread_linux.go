package metering

import (
	"time"

	"golang.org/x/sys/unix"
)

const hasThreadClocks = true

// A threadClock shows the CPU time of one thread. Any thread may read it. It is never 0.
type threadClock int32

// currentThreadClock makes the id of the clock as pthread_getcpuclockid does.
func currentThreadClock() threadClock {
	const ofThreadByScheduler = 6
	return threadClock(^unix.Gettid()<<3 | ofThreadByScheduler)
}

// read returns 0 if the system refuses.
func (c threadClock) read() time.Duration {
	var t unix.Timespec
	if unix.ClockGettime(int32(c), &t) != nil {
		return 0
	}
	return time.Duration(t.Nano())
}
