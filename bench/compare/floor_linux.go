package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"syscall"
	"time"
)

// recordSize is about what a store writes for one small message, in bytes.
const recordSize = 200

// syncFloor returns the CPU time that one small write and its sync need at least, at a rate per
// second. It measures one thread on the brokers' core, so Go's other threads do not count.
func (l *lab) syncFloor(ctx context.Context, rate, writes int) (time.Duration, error) {
	f, err := os.CreateTemp(l.work, "floor")
	if err != nil {
		return 0, err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	// A sync into blocks that exist need not write the file's metadata.
	_, err = f.Write(bytes.Repeat([]byte{1}, writes*recordSize))
	if err := errors.Join(err, f.Sync()); err != nil {
		return 0, err
	}
	var used time.Duration
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // The pinned thread ends with this goroutine.
		pin := exec.CommandContext(ctx, "taskset", "-p", "-c", strconv.Itoa(l.brokerCore),
			strconv.Itoa(syscall.Gettid()))
		if out, err := pin.CombinedOutput(); err != nil {
			done <- fmt.Errorf("taskset: %w: %s", err, out)
			return
		}
		var err error
		used, err = syncAtRate(f, rate, writes)
		done <- err
	}()
	err = <-done
	return used / time.Duration(writes), err
}

// syncAtRate writes and syncs records, and returns the CPU time that the calling thread has used.
func syncAtRate(f *os.File, rate, writes int) (time.Duration, error) {
	fd, data := int(f.Fd()), make([]byte, recordSize)
	before, err := threadCPUTime()
	if err != nil {
		return 0, err
	}
	began := time.Now()
	for i := range writes {
		due := began.Add(time.Duration(i) * time.Second / time.Duration(rate))
		if wait := time.Until(due); wait > 0 {
			pause := syscall.NsecToTimespec(wait.Nanoseconds())
			_ = syscall.Nanosleep(&pause, nil) // After a signal, this write is only early.
		}
		if _, err := syscall.Pwrite(fd, data, int64(i*recordSize)); err != nil {
			return 0, err
		}
		if err := syscall.Fdatasync(fd); err != nil {
			return 0, err
		}
	}
	after, err := threadCPUTime()
	return after - before, err
}

func threadCPUTime() (time.Duration, error) {
	var u syscall.Rusage
	err := syscall.Getrusage(syscall.RUSAGE_THREAD, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano()), err
}
