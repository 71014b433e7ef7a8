package files

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	aclAttribute = "system.posix_acl_access"
	// maxAttribute is the largest size of a value, and of the list of names.
	maxAttribute = 64 << 10
)

// copyAttributes gives a new file the ACL and the other extended attributes of the file at a path.
// Only the ACL must succeed, because a security module may refuse its own labels.
func copyAttributes(to *os.File, path string) error {
	fd, buffer := int(to.Fd()), make([]byte, maxAttribute)
	n, err := unix.Llistxattr(path, buffer)
	if err != nil {
		return nil //nolint:nilerr // The file system has no attributes.
	}
	_ = unix.Fremovexattr(fd, aclAttribute) // The folder may have given it a default ACL.
	for name := range strings.SplitSeq(string(buffer[:n]), "\x00") {
		isAboutContent := name == "security.ima" || name == "security.evm"
		if name == "" || isAboutContent {
			continue
		}
		size, err := unix.Lgetxattr(path, name, buffer)
		if err == nil {
			err = unix.Fsetxattr(fd, name, buffer[:size], 0)
		}
		if err != nil && name == aclAttribute {
			return errors.Join(errACL, fmt.Errorf("%s: %w", path, err))
		}
	}
	return nil
}

// isMountPoint reports whether something is mounted at a path. Kernels before 5.8 do not tell, and
// then it reports true.
func isMountPoint(path string) bool {
	var info unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, 0, 0, &info) != nil {
		return true
	}
	return info.Attributes_mask&^info.Attributes&unix.STATX_ATTR_MOUNT_ROOT == 0
}
