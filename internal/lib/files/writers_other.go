//go:build !linux

package files

// HasWriter reports false, because only Linux tells who has a file open for writing.
func HasWriter(string) bool { return false }
