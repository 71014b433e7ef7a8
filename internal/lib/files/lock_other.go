//go:build !linux && !darwin && !freebsd

package files

// tryLock is one attempt of Lock. This system has no such locks.
func tryLock(string) (unlock func(), ok bool) { return func() {}, true }
