//go:build !linux

package files

// As calls f. This system has no rights for a single thread, so f has those of the process.
func (Owner) As(f func()) error {
	f()
	return nil
}
