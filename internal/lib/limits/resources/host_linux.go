package resources

import "syscall"

// hostMemory returns the bytes of the machine's memory, or 0 if it does not tell.
func hostMemory() uint64 {
	var info syscall.Sysinfo_t
	_ = syscall.Sysinfo(&info)                       // It stays zero after an error.
	return uint64(info.Totalram) * uint64(info.Unit) //nolint:unconvert // It may have 32 bits.
}
