//go:build !linux && !windows && !darwin && !freebsd

package resources

// hostMemory returns 0, because the machine's memory is not known.
func hostMemory() uint64 { return 0 }
