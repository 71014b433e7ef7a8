package files

import (
	"fmt"
	"runtime"

	"golang.org/x/sys/unix"
)

// As calls f in a thread that has only the user's rights to files. f must not start goroutines,
// because they would run in other threads. The process must be root, if it is not the user already.
func (o Owner) As(f func()) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // it is never unlocked, so the thread ends with this goroutine
		err := o.enter()
		if err == nil {
			f()
		}
		done <- err
	}()
	return <-done
}

// enter gives this thread the user's rights to files, and no others.
func (o Owner) enter() error {
	if err := unix.Setgroups(o.Groups); err != nil {
		return fmt.Errorf("set the groups of user %d: %w", o.UID, err)
	}
	if err := unix.Setfsgid(o.GID); err != nil {
		return err
	}
	return unix.Setfsuid(o.UID)
}
