// Package appender appends to a write-ahead log, and syncs it, in a thread that Go's scheduler does
// not know of (ADR 134).
//
// In a process that is mostly idle, an ordinary system call wakes the runtime's monitor, which then
// polls every few microseconds until the call has returned, and moves the other goroutines to
// another thread. That costs more CPU time than the sync. An Appender's thread is in one endless
// system call as far as the runtime knows, and its caller waits in Go's poller as if for a socket.
package appender

// Job is a series of system calls. It ends with the first one that does not have its usual result.
// The caller then continues with ordinary calls, which also find the cause.
type Job struct {
	// Guard is checked first.
	Guard Guard
	// Data is then written to the descriptor Log, at its offset, and synced with fdatasync.
	Log  uintptr
	Data []byte
	// Note is written after the sync to the beginning of the descriptor NoteFile. It may be empty.
	NoteFile uintptr
	Note     []byte
}

// Guard says how the log looks as long as no other program has removed or replaced it.
type Guard struct {
	Path    []byte // ends with a zero byte
	Inode   uint64
	MinSize int64
	// The byte before the offset Mark is not zero. If Mark is 0, no byte is read.
	Mark int64
}

// Result says how far a Job has come.
type Result struct {
	Written int   // bytes of Data
	Synced  bool  // the sync has succeeded
	SyncErr error // The sync has failed, and must not be repeated.
	Noted   bool  // all of Note is written
}
