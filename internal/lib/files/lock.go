package files

import (
	"context"
	"fmt"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
)

const (
	lockPatience = 20 * time.Second
	lockPoll     = 10 * time.Millisecond
)

// Lock keeps others who call it from changing a file, in this process and in others. It is for the
// time from reading the file to replacing it. It also waits while HasWriter is true. If the file
// cannot be opened, or the system has no such locks, it locks nothing: the caller's next step meets
// the first problem anyway.
func Lock(path string) (unlock func(), err error) {
	err = poll(path, func() (ok bool) {
		unlock, ok = tryLock(path)
		return ok
	})
	return unlock, err
}

// AwaitWriters waits while HasWriter is true, as long as Lock would.
func AwaitWriters(path string) error {
	return poll(path, func() bool { return !HasWriter(path) })
}

// poll calls isFree until it reports that nobody else is changing a file.
func poll(path string, isFree func() bool) error {
	ctx, cancel := context.WithTimeout(context.Background(), lockPatience)
	defer cancel()
	for !isFree() {
		if !clock.Sleep(ctx, lockPoll) {
			return fmt.Errorf("another program has been changing %s for %v; try again later",
				path, lockPatience)
		}
	}
	return nil
}
