//go:build linux && (amd64 || arm64)

package appender

import (
	"errors"
	"io/fs"
	"os"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Appender is a thread that runs one Job at a time.
type Appender struct {
	mu      sync.Mutex // held during a job
	running sync.WaitGroup
	// The thread blocks in a read of the eventfd requests. It answers by the eventfd responses,
	// which is in Go's poller.
	requests, responses uintptr
	responseFile        *os.File
	poller              syscall.RawConn
	exchange            func(uintptr) bool // step, which is allocated only once
	requested           bool

	// The thread uses these between a request and its response.
	job     *Job // nil: the thread must end
	result  Result
	syncErr syscall.Errno
	stat    unix.Statx_t
	mark    byte
}

// New starts an Appender. Close must follow.
func New() (*Appender, error) {
	requests, err := unix.Eventfd(0, unix.EFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	responses, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		return nil, errors.Join(err, unix.Close(requests))
	}
	a := &Appender{requests: uintptr(requests), responses: uintptr(responses)}
	a.responseFile = os.NewFile(a.responses, "appender")
	a.exchange = a.step
	a.poller, err = a.responseFile.SyscallConn()
	if err == nil {
		err = a.responseFile.SetReadDeadline(time.Time{}) // It fails if the poller has refused it.
	}
	if err != nil {
		return nil, errors.Join(err, a.responseFile.Close(), unix.Close(requests))
	}
	a.running.Go(a.serve)
	return a, nil
}

// Run runs a job, and waits for its end. After Close it does nothing of the job.
func (a *Appender) Run(job *Job) Result {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.job, a.result, a.syncErr, a.requested = job, Result{}, 0, false
	_ = a.poller.Read(a.exchange) // It fails only if the file is closed, and before the request.
	a.job = nil
	if a.syncErr != 0 {
		a.result.SyncErr = a.syncErr
	}
	return a.result
}

// step sends the request at its first call. Later calls report whether the response is there.
func (a *Appender) step(uintptr) bool {
	if a.requested {
		return receive(a.responses)
	}
	a.requested = true
	send(a.requests)
	return false
}

// Close ends the thread.
func (a *Appender) Close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.responseFile.Close() != nil {
		return // It is closed already.
	}
	send(a.requests)
	a.running.Wait()
	_ = unix.Close(int(a.requests)) // An eventfd has nothing to write back.
}

// Inode returns what Guard.Inode must be for a file.
func Inode(info fs.FileInfo) uint64 {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return stat.Ino
	}
	return 0
}

// execute and all that it calls run on the thread: see serve.
//
//go:nosplit
//go:norace
func (a *Appender) execute(job *Job) {
	if !a.isUnchanged(job.Log, &job.Guard) {
		return
	}
	n, errno := callDisk(unix.SYS_WRITE, job.Log,
		uintptr(unsafe.Pointer(unsafe.SliceData(job.Data))), uintptr(len(job.Data)), 0, 0)
	if errno != 0 {
		return
	}
	a.result.Written = int(n)
	if a.result.Written < len(job.Data) {
		return
	}
	_, a.syncErr = callDisk(unix.SYS_FDATASYNC, job.Log, 0, 0, 0, 0)
	a.result.Synced = a.syncErr == 0
	if !a.result.Synced || len(job.Note) == 0 {
		return
	}
	n, errno = callDisk(unix.SYS_PWRITE64, job.NoteFile,
		uintptr(unsafe.Pointer(unsafe.SliceData(job.Note))), uintptr(len(job.Note)), 0, 0)
	a.result.Noted = errno == 0 && int(n) == len(job.Note)
}

// isUnchanged checks a guard. It does not ask for the times of the file, because Linux would then
// have to store new ones with each write.
//
//go:nosplit
//go:norace
func (a *Appender) isUnchanged(log uintptr, guard *Guard) bool {
	workingDir := unix.AT_FDCWD
	_, errno := callDisk(unix.SYS_STATX, uintptr(workingDir),
		uintptr(unsafe.Pointer(unsafe.SliceData(guard.Path))), 0, unix.STATX_INO|unix.STATX_SIZE,
		uintptr(unsafe.Pointer(&a.stat)))
	if errno != 0 || a.stat.Ino != guard.Inode || int64(a.stat.Size) < guard.MinSize {
		return false
	}
	if guard.Mark == 0 {
		return true
	}
	a.mark = 0
	_, errno = callDisk(unix.SYS_PREAD64, log, uintptr(unsafe.Pointer(&a.mark)), 1,
		uintptr(guard.Mark-1), 0)
	return errno == 0 && a.mark != 0
}

// send signals an eventfd. That never blocks or fails, because its counter stays small.
//
//go:nosplit
//go:norace
func send(eventfd uintptr) {
	one := uint64(1)
	_, _, _ = syscall.RawSyscall6(unix.SYS_WRITE, eventfd, uintptr(unsafe.Pointer(&one)), 8,
		0, 0, 0)
}

// receive reads an eventfd, and reports whether it was signalled.
//
//go:nosplit
//go:norace
func receive(eventfd uintptr) bool {
	var count uint64
	_, _, errno := syscall.RawSyscall6(unix.SYS_READ, eventfd, uintptr(unsafe.Pointer(&count)), 8,
		0, 0, 0)
	return errno == 0
}
