package disk_test

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
	"github.com/uniomq/unio/store/storetest"
)

// BenchmarkCommit measures a commit without the time of a disk. The files are in memory, because
// the sync of a real disk would hide everything else.
func BenchmarkCommit(b *testing.B) {
	storetest.Bench(b, func(b *testing.B) store.Store {
		return openWith(b, "store",
			disk.Options{FS: vfs.NewMem(), Failed: func(err error) { b.Error(err) }})
	})
}
