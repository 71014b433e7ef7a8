package integrity

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/store/wire"
)

// Folder is what the manifest and the logs of a folder say.
type Folder struct {
	fs  vfs.FS
	dir string

	synced   []extent // from PROGRESS; nil: it is missing or damaged
	manifest string   // its name; empty: there is none
	oldest   uint32   // the first log that is not in a table yet
	whole    []extent // the manifest and the logs from oldest on, up to their first gaps
	damage   []error
	// The manifest is missing or damaged, so it may not list all tables.
	unlisted bool

	last string        // the log with the last batch so far
	next pebble.SeqNum // the sequence number after that batch
	gaps []error       // sequence numbers that are missing between two logs

	holes []error // in logs, where a power cut may have made them
}

// examine reads the manifest and the logs of a folder.
func examine(fsys vfs.FS, dir string) (*Folder, error) {
	synced, err := readProgress(fsys, dir) // first, because a broker may be writing
	if err != nil && !errors.Is(err, errUnreadable) {
		return nil, err
	}
	f := &Folder{fs: fsys, dir: dir, synced: synced, unlisted: true}
	desc, err := pebble.Peek(dir, fsys)
	if err != nil {
		return nil, err
	}
	if desc.Exists {
		f.manifest = fsys.PathBase(desc.ManifestFilename)
		if err := f.read(f.manifest); err != nil {
			return nil, err
		}
		f.unlisted = len(f.damage) > 0
	} else {
		f.damage = append(f.damage, damagef("the file marker.manifest.* is missing in %s", dir))
	}
	names, err := fsys.List(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range synced {
		names = append(names, e.name)
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		return logNumber(name) < max(f.oldest, 1)
	})
	slices.SortFunc(names, func(a, b string) int { return cmp.Compare(logNumber(a), logNumber(b)) })
	for _, name := range slices.Compact(names) {
		if err := f.read(name); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// Doubt returns a warning if the folder lacks what a full check needs, and else nothing.
func (f *Folder) Doubt() string {
	if f.synced != nil || f.manifest == "" {
		return ""
	}
	return f.fs.PathJoin(f.dir, ProgressName) + " is missing or damaged, so the end of the newest " +
		"log was not checked; this is normal once after an upgrade"
}

// read reads the manifest or a log, and notes its damage.
func (f *Folder) read(name string) error {
	path := f.fs.PathJoin(f.dir, name)
	size, damage, err := f.scan(name)
	if errors.Is(err, fs.ErrNotExist) {
		f.damage = append(f.damage, damagef("%s is missing", path))
		return nil
	}
	f.whole = append(f.whole, extent{name: name, size: size})
	if i := indexOf(f.synced, name); err == nil && damage == nil && i >= 0 {
		damage, err = f.synced[i].check(f.fs, path)
	}
	if damage != nil {
		f.damage = append(f.damage, damage)
	}
	return err
}

// scan returns where the whole chunks of a file end. It finds damage without PROGRESS, which
// earlier releases have not written: a later chunk may prove that this is not the end.
func (f *Folder) scan(name string) (end int64, damage, err error) {
	path, listing, gap := f.fs.PathJoin(f.dir, name), name == f.manifest, false
	var r record
	size, err := eachChunk(f.fs, path, func(c *chunk) {
		switch gap = gap || c.afterGap; {
		case !gap:
			end = c.end
			if !r.add(c) {
				break
			} else if listing {
				f.oldest = max(f.oldest, oldestLog(r.data))
			} else {
				f.follow(path, r.data)
			}
		case damage == nil && (listing || c.synced > uint64(end)):
			// The manifest is synced after each record. In a log, each chunk says how far it was.
			damage = damagef("%s ends at byte %d, but the data at byte %d shows that more was written",
				path, end, c.start)
		case c.afterGap && !listing:
			f.holes = append(f.holes, damagef("%s is unreadable before byte %d", path, c.start))
		}
	})
	if err == nil && damage == nil && listing && (end < size || end == 0) {
		damage = f.tornManifest(end)
	}
	return end, damage, err
}

// follow notes a batch of a log. Each one begins with the sequence number after the one before.
func (f *Folder) follow(path string, batch []byte) {
	h, ok := batchrepr.ReadHeader(batch)
	if !ok {
		return
	}
	if f.last != "" && f.last != path && h.SeqNum > f.next {
		f.gaps = append(f.gaps, damagef("%d changes are missing between %s and %s: a log is cut short "+
			"or deleted", uint64(h.SeqNum-f.next), f.last, path))
	}
	f.last, f.next = path, h.SeqNum+pebble.SeqNum(h.Count)
}

// tornManifest checks a manifest that ends within a record. After a power cut the log that this
// record would replace is still there. If it is gone, the manifest was cut later.
func (f *Folder) tornManifest(end int64) error {
	oldest := f.oldest
	if oldest == 0 {
		oldest = 2 // the first log of a new database
	}
	_, err := f.fs.Stat(f.fs.PathJoin(f.dir, fmt.Sprintf("%06d%s", oldest, logSuffix)))
	if end > 0 && !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return damagef("%s is cut short or damaged at byte %d", f.fs.PathJoin(f.dir, f.manifest), end)
}

// oldestLog returns the oldest log that is needed after a record of the manifest, or 0 if the
// record does not say it. See VersionEdit.Encode in Pebble's package manifest.
func oldestLog(record []byte) uint32 {
	const tagComparator, tagLogNumber = 1, 2
	d := wire.Decoder{P: record}
	tag := d.Uint()
	if tag == tagComparator {
		d.Text()
		tag = d.Uint()
	}
	if tag != tagLogNumber {
		return 0
	}
	return uint32(d.Uint())
}

func isManifest(name string) bool { return strings.HasPrefix(name, "MANIFEST-") }
