//go:build !unix

package files

import (
	"errors"
	"io/fs"
	"os"
)

const noFollow = 0

// owner returns false: this system has no user ids.
func owner(fs.FileInfo) (uid, gid int, ok bool) { return 0, 0, false }

func ownedByRoot(fs.FileInfo) bool { return false }

func linkCount(fs.FileInfo) int { return 1 }

func duplicate(*os.File) (*os.File, error) { return nil, errors.ErrUnsupported }

// syncFolder does nothing, because this system cannot sync folders.
func syncFolder(string) error { return nil }

// mayMakeFiles returns nil: on this system only an attempt shows whether it is allowed.
func mayMakeFiles(string) error { return nil }
