package disk_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/uniomq/unio/store/disk"
)

// TestAnEmptyStoreTakesLittleSpace also counts what the system has allocated for a file beyond its
// end.
func TestAnEmptyStoreTakesLittleSpace(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := openWith(t, dir, disk.Options{})
	defer closed(t, s)
	begin(t, s)
	files, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	total := int64(0)
	for _, f := range files {
		var info syscall.Stat_t
		if err := syscall.Stat(filepath.Join(dir, f.Name()), &info); err != nil {
			t.Fatal(err)
		}
		total += info.Blocks * 512
	}
	if total == 0 || total > 100_000 {
		t.Errorf("an empty store takes %d bytes", total)
	}
}
