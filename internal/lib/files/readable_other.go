//go:build !unix

package files

import "io/fs"

// ReadableByAll returns false, because this system has no such permission bits.
func ReadableByAll(fs.FileInfo) bool { return false }
