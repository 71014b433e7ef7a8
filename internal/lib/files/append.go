package files

import (
	"os"
	"runtime"
)

// TakeBack shortens a file that is open for appending to size bytes.
func TakeBack(f AppendFile, size int64) error {
	if runtime.GOOS == "windows" {
		// A handle for appending has no right to truncate. The name still leads to the same file,
		// because Windows does not rename or remove a file that package os has open.
		return os.Truncate(f.Name(), size)
	}
	return f.Truncate(size)
}

// AppendFile is an *os.File. A test makes it refuse as Windows does.
type AppendFile interface {
	Name() string
	Truncate(size int64) error
}
