//go:build !linux

package files

import "os"

// copyAttributes does nothing, because only Linux has its ACLs in extended attributes.
func copyAttributes(*os.File, string) error { return nil }

// isMountPoint reports false, because only Linux mounts single files.
func isMountPoint(string) bool { return false }
