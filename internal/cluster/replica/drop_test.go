package replica_test

import (
	"crypto/rand"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/cluster/replica"
)

func TestTheLogOfAGroupThatHasMovedLeavesTheDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		tables := func() (size int64) {
			names, _ := disk.List("logs")
			for _, name := range names {
				info, err := disk.Stat("logs/" + name)
				if err == nil && strings.HasSuffix(name, ".sst") {
					size += info.Size()
				}
			}
			return size
		}
		ms := &machines{disk: disk}
		ms.start(t, 1)
		value := make([]byte, 100<<10)
		for tables() < 100<<10 {
			_, _ = rand.Read(value)
			ms.put(t, "key", value)
			synctest.Wait()
		}
		ms.disk = nil
		ms.start(t, 2)
		ms.set(t, replica.Member{ID: 1, Leaving: true})
		ms.await(t, 0, 1)
		time.Sleep(13 * time.Second)
		if size := tables(); size >= 100<<10 {
			t.Errorf("%d bytes stay", size)
		}
	})
}
