package disk_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// refused expects that Open refuses a folder, with an error that names it and has a text, and that
// it changes nothing.
func refused(t *testing.T, dir string, want error, text string) {
	t.Helper()
	before := hashes(t, dir)
	defer func() {
		if !maps.Equal(hashes(t, dir), before) {
			t.Errorf("%s was changed", dir)
		}
	}()
	s, err := disk.Open(dir, disk.Options{})
	if err == nil {
		closed(t, s)
	}
	if !errors.Is(err, want) || !strings.Contains(err.Error(), dir) ||
		!strings.Contains(err.Error(), text) {
		t.Errorf("got %v; want %v, with the folder and %q", err, want, text)
	}
}

func TestAForeignFolderIsRefused(t *testing.T) {
	t.Parallel()
	refused(t, changed(t, t.TempDir(), "key", "value"), disk.ErrForeign, "persistence_location")
	dir := t.TempDir()
	servertest.Write(t, filepath.Join(dir, "letter.txt"), "")
	refused(t, dir, disk.ErrForeign, "letter.txt")
	if all, err := os.ReadDir(dir); len(all) != 1 || err != nil {
		t.Errorf("the folder has %v, %v", all, err)
	}
}

func TestTheRootOfANewVolumeIsNotForeign(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, name := range []string{"lost+found", "backup.sock"} { // of a killed first start
		if err := os.Mkdir(filepath.Join(dir, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	s := openWith(t, dir, disk.Options{})
	closed(t, s)
}

func TestAFormatFromTheFutureIsRefused(t *testing.T) {
	t.Parallel()
	refused(t, changed(t, t.TempDir(), "\x00\x00", "\x63"), disk.ErrVersion,
		"format 99, and this version reads 1 to 3; install the version")
}

// A copy may lack the empty file that names the list of tables. A new store would delete the data.
func TestAStoreWithoutItsMarkerIsNotNew(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "store")
	if err := disk.Import(dir, sample(), disk.NewFolder{}); err != nil {
		t.Fatal(err)
	}
	markers, err := filepath.Glob(filepath.Join(dir, "marker.*"))
	for _, name := range markers {
		err = errors.Join(err, os.Remove(name))
	}
	if err != nil {
		t.Fatal(err)
	}
	refused(t, dir, disk.ErrDamaged, "unio db restore")
}

// keysOf returns the keys and the values of a store.
func keysOf(t *testing.T, dir string) (lines []string) {
	t.Helper()
	db, err := pebble.Open(dir, &pebble.Options{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	it, err := db.NewIter(nil)
	if err != nil {
		t.Fatal(err)
	}
	for ok := it.First(); ok; ok = it.Next() {
		lines = append(lines, fmt.Sprintf("%x %x", it.Key(), it.Value()))
	}
	if err := errors.Join(it.Close(), db.Close()); err != nil {
		t.Fatal(err)
	}
	return lines
}

func TestKeysAndValuesKeepTheirFormat(t *testing.T) {
	t.Parallel()
	c := sample()
	c.Sessions[0].MountPoint = "tenant/"
	c.Sessions[0].Will = &store.Will{Message: c.Retained[0], Delay: 5, At: expires}
	c.Sessions[1].Queue[0].Group = "$share/g/a/#"
	c.Sessions[1].Queue = append(c.Sessions[1].Queue, c.Sessions[1].Queue[0]) // one body for both
	lines := keysOf(t, made(t, c))
	version := strings.TrimPrefix(lines[0], "0000 0")
	now := strings.Join(lines, "\n") + "\n"
	if was := string(golden.Read(t, "keys-"+version+".txt", []byte(now))); was != now {
		t.Errorf("got\n%swant\n%s", now, was)
	}
}

func TestEntriesAndExportsKeepTheirLevel(t *testing.T) {
	t.Parallel()
	m := newReplicated().(replicated)
	s := m.Open(t)
	m.log.s.SetLevel(1) // The logs of every level are replayed.
	startStore(t, s, store.Recovery{Now: expires})
	defer closed(t, m.log.s)
	done := make(chan error)
	s.Attach(t.Context(), store.Attach{
		ClientID: "dev", MountPoint: "tenant/", Keep: true, Expiry: 60, Now: expires,
		Will: &store.Will{Message: sample().Retained[0], Delay: 5, Expiry: 6, HasExpiry: true},
	}, func(_ store.Attached, err error) { done <- err })
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	shard := store.ShardOf(store.Key("dev", "tenant/"))
	committed(t, m.log.s, func(tx *store.Tx) {
		tx.Send(shard, []byte("parcel"))
		tx.Once(shard, 7, 8)
	})
	var export bytes.Buffer
	if err := m.log.s.Export(&export, shard); err != nil {
		t.Fatal(err)
	}
	lines := []string{fmt.Sprintf("shard %d %x", shard, export.Bytes())}
	m.log.mu.Lock()
	defer m.log.mu.Unlock()
	for _, entry := range slices.CompactFunc(slices.Clone(m.log.entries[shard]), bytes.Equal) {
		lines = append(lines, fmt.Sprintf("entry %x", entry))
	}
	golden.Level(t, "shard", lines)
}

// changed sets keys of a store.
func changed(t *testing.T, dir string, keysAndValues ...string) string {
	t.Helper()
	db, err := pebble.Open(dir, &pebble.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for pair := range slices.Chunk(keysAndValues, 2) {
		err = errors.Join(err, db.Set([]byte(pair[0]), []byte(pair[1]), nil))
	}
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestAnUnknownKeyIsRefused(t *testing.T) {
	t.Parallel()
	keys := []string{"", "x", "\xff", "\x07Z", "\x00\x00\x00", "\x07Sshort", "\x07\xff"}
	for _, key := range keys {
		refused(t, changed(t, made(t, sample()), key, ""), disk.ErrDamaged, "unio db restore")
	}
	// after a good key of its kind, only the cursor comes to it
	key := string([]byte{store.ShardOf("one"), 'U', 0xFF})
	s := openWith(t, changed(t, made(t, sample()), key, ""), disk.Options{})
	err := s.Start(func([]any) {}, store.Recovery{
		Session: func(store.Session) error { return nil },
	})
	if !errors.Is(err, disk.ErrDamaged) {
		t.Errorf("got %v", err)
	}
	closed(t, s)
}

func TestFilesOfANewerLibraryAreRefused(t *testing.T) {
	t.Parallel()
	dir := made(t, sample())
	marker := filepath.Join(dir, "marker.format-version.000099.999")
	servertest.Write(t, marker, "")
	refused(t, dir, disk.ErrVersion, "install the version")
}

// Restore renames the old store away, and then the new one into its place.
func TestAStoreThatWasBeingReplacedDoesNotBeginEmpty(t *testing.T) {
	t.Parallel()
	dir := made(t, sample())
	if err := os.Rename(dir, dir+".new-123.old"); err != nil {
		t.Fatal(err)
	}
	if _, err := disk.Open(dir, disk.Options{}); !errors.Is(err, disk.ErrDamaged) ||
		!strings.Contains(err.Error(), "rename "+dir+".new-123.old") {
		t.Errorf("got %v", err)
	}
}

func TestAStoreWithAFileThatIsCutShortIsRefused(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"MANIFEST-000001", "000005.sst"} {
		for _, name := range []string{"format1", "format2"} {
			dir := oldStore(t, name)
			path := filepath.Join(dir, file)
			info, err := os.Stat(path)
			if err == nil { // the table has the data of this log, so Pebble may reuse it
				err = errors.Join(os.Remove(dir+"/000002.log"), os.Truncate(path, info.Size()-9))
			}
			if err != nil {
				t.Fatal(err)
			}
			refused(t, dir, disk.ErrDamaged, file)
		}
	}
}
