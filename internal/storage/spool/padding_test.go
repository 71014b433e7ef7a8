package spool_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/storage/spool"
)

const firstLog = "000002.log"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// openFolder is open on the system's files: only those are padded.
func openFolder(t *testing.T, dir string) *database {
	t.Helper()
	d := &database{t: t, fs: spool.New(vfs.Default, dir, "test", slog.New(slog.DiscardHandler))}
	var err error
	d.DB, err = d.fs.OpenDB(dir, &pebble.Options{
		FS: d.fs, Logger: quiet{pebble.DefaultLogger},
		FormatMajorVersion: pebble.FormatValueSeparation,
	}, 0, func(err error) { d.failed.Store(&err) })
	must(t, err)
	return d
}

func (d *database) putSmall(n int) {
	d.t.Helper()
	must(d.t, d.Set(fmt.Append(nil, n), make([]byte, 500), pebble.Sync))
}

func logOf(t *testing.T, dir string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(dir, firstLog))
	must(t, err)
	return data
}

func TestSmallCommitsSeldomGrowTheLog(t *testing.T) {
	t.Parallel()
	const commits = 100
	dir, checkpoint := t.TempDir(), filepath.Join(t.TempDir(), "copy")
	d, sizes := openFolder(t, dir), map[int]bool{}
	for n := range commits {
		d.putSmall(n)
		sizes[len(logOf(t, dir))] = true
	}
	if len(sizes) > commits/10 {
		t.Errorf("%d of %d syncs had to store a new size", len(sizes), commits)
	}
	padded := logOf(t, dir)
	must(t, d.Checkpoint(checkpoint))
	d.close()
	for _, folder := range []string{dir, checkpoint} {
		if len(logOf(t, folder)) >= len(padded) {
			t.Errorf("the log in %s has the padding", folder)
		}
	}
	must(t, os.WriteFile(filepath.Join(dir, firstLog), padded, 0o600)) // as a crash leaves it
	for _, folder := range []string{dir, checkpoint} {
		d = openFolder(t, folder)
		for n := range commits {
			_, closer, err := d.Get(fmt.Append(nil, n))
			must(t, err)
			must(t, closer.Close())
		}
		d.close()
	}
}

func TestEarlierCopyOverAPaddedLogIsNoticed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	d := openFolder(t, dir)
	defer d.close()
	for n := range 20 {
		d.putSmall(n)
	}
	earlier := logOf(t, dir)
	d.putSmall(20)
	must(t, os.WriteFile(filepath.Join(dir, firstLog), earlier, 0o600))
	d.putSmall(21)
	if err := d.fs.Wait(); err == nil || !strings.Contains(err.Error(), "was replaced") {
		t.Errorf("the commit ends with %v", err)
	}
}
