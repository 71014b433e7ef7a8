//go:build !linux && !darwin && !freebsd

package files

// VolumeSize returns 0, because the size of a file system is not known on this system.
func VolumeSize(string) int64 { return 0 }
