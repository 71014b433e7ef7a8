//go:build e2e

package files

import (
	"bytes"
	"encoding/binary"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// aclForReader returns an ACL with which one more user may read, as the kernel stores it.
func aclForReader(uid uint32) []byte {
	const version, noID = 2, ^uint32(0)
	const owner, user, group, mask, others = 0x01, 0x02, 0x04, 0x10, 0x20
	acl := binary.LittleEndian.AppendUint32(nil, version)
	for _, entry := range []struct {
		tag, rights uint16
		id          uint32
	}{{owner, 6, noID}, {user, 4, uid}, {group, 0, noID}, {mask, 4, noID}, {others, 0, noID}} {
		acl, _ = binary.Append(acl, binary.LittleEndian, entry)
	}
	return acl
}

func TestAReplacedFileKeepsItsACLAndAttributes(t *testing.T) {
	t.Parallel()
	path := testenv.WriteFile(t, filepath.Join(t.TempDir(), "users"), "old")
	attributes := map[string][]byte{aclAttribute: aclForReader(1883), "user.origin": []byte("ann")}
	for name, value := range attributes {
		if err := unix.Setxattr(path, name, value, 0); err != nil {
			t.Fatalf("the file system has no %s: %v", name, err)
		}
	}
	if err := Replace(path, []byte("new")); err != nil {
		t.Fatal(err)
	}
	for name, want := range attributes {
		got := make([]byte, 100)
		n, err := unix.Getxattr(path, name, got)
		if err != nil || !bytes.Equal(got[:n], want) {
			t.Errorf("%s is lost: %v", name, err)
		}
	}
}
