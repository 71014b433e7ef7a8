// Package namedpipe has the named pipes of Windows that take the place of the admin socket. Only
// the user who has made a pipe, administrators and the system can open it, and only on this
// machine. On other systems no path names a pipe.
package namedpipe

import (
	"errors"
	"runtime"
	"strings"
)

// prefix begins the path of each pipe of this machine.
const prefix = `\\.\pipe\`

// ErrForeign is the error if another user has made the pipe that is named after this one.
var ErrForeign = errors.New("the pipe belongs to another user")

// IsPath reports whether a path names a pipe.
func IsPath(path string) bool {
	return runtime.GOOS == "windows" && strings.HasPrefix(strings.ToLower(path), prefix)
}
