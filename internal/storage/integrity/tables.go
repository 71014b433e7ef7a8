package integrity

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/lib/cores"
)

// maxChecked is how many bytes of tables Open reads, so that a large database still opens soon.
// Pebble checks the rest when it reads it.
const maxChecked = 1 << 30

const tableSuffix = ".sst"

func tableName(t *pebble.SSTableInfo) string { return t.BackingSSTNum.String() + tableSuffix }

// checkTables checks the checksums of the tables, the newest levels first.
func checkTables(fsys vfs.FS, dir string, db *pebble.DB, whole bool) error {
	levels, err := db.SSTables()
	if err != nil {
		return asDamage(err)
	}
	tables := slices.Concat(levels...)
	errs := make([]error, len(tables))
	slots := make(chan struct{}, cores.Count())
	var all sync.WaitGroup
	for i, size := 0, uint64(0); i < len(tables) && (whole || size < maxChecked); i++ {
		size += tables[i].Size
		slots <- struct{}{}
		all.Go(func() {
			path := fsys.PathJoin(dir, tableName(&tables[i]))
			err := withTable(fsys, path, (*sstable.Reader).ValidateBlockChecksums)
			if !errors.Is(err, fs.ErrNotExist) { // else a broker has just compacted it
				errs[i] = err
			}
			<-slots
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// withTable calls fn with an open table.
func withTable(fsys vfs.FS, path string, fn func(*sstable.Reader) error) (err error) {
	defer func() {
		if p := recover(); p != nil { // older formats have no checksum in their footer
			err = fmt.Errorf("%v", p)
		}
		if err != nil {
			err = asDamage(fmt.Errorf("%s: %w", path, err))
		}
	}()
	f, err := fsys.Open(path)
	if err != nil {
		return err
	}
	file, err := sstable.NewSimpleReadable(f)
	if err != nil {
		return errors.Join(err, f.Close())
	}
	o := new(pebble.Options)
	o.EnsureDefaults()
	r, err := sstable.NewReader(context.Background(), file, o.MakeReaderOptions())
	if err != nil {
		return errors.Join(err, file.Close())
	}
	defer func() { _ = r.Close() }() // it was only read
	return fn(r)
}
