package bench

import (
	"syscall"
	"time"
)

// sleep waits in the kernel. When all goroutines sleep, the timers of Go's runtime have a precision
// of only a millisecond, because epoll_wait(2) has no better one. With them the pacer would send in
// bursts, and every latency would include the delay.
func sleep(d time.Duration) {
	ts := syscall.NsecToTimespec(int64(d))
	_ = syscall.Nanosleep(&ts, nil) // a signal can end it early, so the caller checks the time
}
