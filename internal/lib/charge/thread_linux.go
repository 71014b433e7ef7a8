package charge

import (
	"syscall"
	"time"
)

// threadTime returns the CPU time that the calling thread has used.
func threadTime() time.Duration {
	const ofThread = 1 // This is RUSAGE_THREAD.
	var usage syscall.Rusage
	if syscall.Getrusage(ofThread, &usage) != nil {
		return 0
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
