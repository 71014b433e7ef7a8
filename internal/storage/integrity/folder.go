package integrity

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/store/wire"
)

// What a new database of Pebble begins with.
const (
	firstLog    = 2
	firstSeqNum = 10
)

// Folder is what the manifest and the logs of a folder say.
type Folder struct {
	fs  vfs.FS
	dir string

	synced   []extent // from PROGRESS; nil: it is missing or damaged
	manifest string   // its name; empty: there is none
	former   []extent // earlier manifests that still have a marker
	oldest   uint32   // the first log that is not in a table yet
	torn     bool     // the manifest ends within a record
	whole    []extent // the manifest and the logs from oldest on, up to their first gaps
	damage   []error
	// The manifest is missing or damaged, so it may not list all tables.
	unlisted bool

	last string        // the log with the last batch so far
	next pebble.SeqNum // the sequence number after that batch; at first, after the manifest's
	gaps []error       // sequence numbers that are missing before a log
	// The first batch of the logs leaves no gap after the manifest.
	joined bool

	holes []error // in logs, where a power cut may have made them
}

// examine reads the manifest and the logs of a folder.
func examine(fsys vfs.FS, dir string) (*Folder, error) {
	synced, err := readProgress(fsys, dir) // first, because a broker may be writing
	if err != nil && !errors.Is(err, errUnreadable) {
		return nil, err
	}
	f := &Folder{fs: fsys, dir: dir, synced: synced, unlisted: true, next: firstSeqNum}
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
	if err := f.checkMarkers(names); err != nil {
		f.damage = append(f.damage, err)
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
	if f.torn && !f.unlisted {
		f.checkTornManifest()
	}
	if f.unlisted && !f.joined && f.last != "" {
		f.gaps = f.gaps[1:] // it only repeats that the manifest is behind
	}
	return f, nil
}

// checkMarkers finds the files of another database beside those of the last run. Pebble would open
// the one with the later marker, and delete the other. A crash may leave two markers, too, but then
// PROGRESS has both manifests, or neither.
func (f *Folder) checkMarkers(names []string) error {
	for _, name := range names {
		other := name[strings.LastIndexByte(name, '.')+1:]
		if !strings.HasPrefix(name, "marker.manifest.") || other == f.manifest ||
			!slices.Contains(names, other) {
			continue
		}
		if f.tracked() != (indexOf(f.synced, other) >= 0) {
			return damagef("%s has the files of two databases, with %s and %s", f.dir, other,
				f.manifest)
		}
		f.former = append(f.former, extent{name: other})
	}
	return nil
}

// tracked reports whether the last run has written PROGRESS. Each run begins a new manifest, and an
// earlier release leaves the file as it is.
func (f *Folder) tracked() bool { return indexOf(f.synced, f.manifest) >= 0 }

// Warn logs a warning if the folder lacks what a full check needs. log may be nil.
func (f *Folder) Warn(log *slog.Logger) {
	if !f.tracked() && f.manifest != "" && log != nil {
		log.Warn(f.fs.PathJoin(f.dir, ProgressName) + " is missing, damaged or outdated, so the end " +
			"of the newest log was not checked; this is normal once after an upgrade")
	}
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
	var hole, closed chunk // the first one after a gap, and the trailer
	size, err := eachChunk(f.fs, path, func(c *chunk) {
		if !gap && c.afterGap() {
			gap, hole = true, *c
		}
		switch {
		case c.position == trailer:
			closed = *c
		case !gap:
			end = c.end
			if !r.add(c) {
				break
			} else if listing {
				f.edit(r.data)
			} else {
				f.follow(path, r.data)
			}
		case damage == nil && (listing || c.synced > uint64(end)):
			// The manifest is synced after each record. In a log, each chunk says how far it was.
			damage = damagef("%s ends at byte %d, but the data at byte %d shows that more was written",
				path, end, c.start)
		}
	})
	if listing {
		f.torn = end < size || end == 0
	}
	if err != nil || damage != nil || !gap {
		return end, damage, err
	}
	damage = damagef("%s is unreadable from byte %d to %d", path, hole.expected, hole.start)
	if !f.tracked() && (closed.end > 0 || !f.mayBeUnwritten(name, hole.expected, hole.start)) {
		return end, damage, nil
	}
	f.holes = append(f.holes, damage)
	return end, nil, nil
}

// sector is the least that a disk writes as a whole.
const sector = 512

// mayBeUnwritten reports whether a power cut can have left a hole in a log. Sectors that were not
// synced reach the disk in any order. One that has not has its earlier content up to its end. In
// the first log that is zeros, and later logs may reuse the file of an earlier one.
func (f *Folder) mayBeUnwritten(name string, from, to int64) bool {
	if logNumber(name) != firstLog {
		return from/sector != to/sector
	}
	file, err := f.fs.Open(f.fs.PathJoin(f.dir, name))
	if err != nil {
		return true
	}
	defer func() { _ = file.Close() }() // it was only read
	var buffer, zeros [sector]byte
	for ; from < to; from += sector - from%sector {
		rest := buffer[from%sector:]
		if n, _ := file.ReadAt(rest, from); bytes.Equal(rest[:n], zeros[:n]) {
			return true
		}
	}
	return false
}

// follow notes a batch of a log. Each one begins with the sequence number after the one before.
func (f *Folder) follow(path string, batch []byte) {
	h, ok := batchrepr.ReadHeader(batch)
	if !ok {
		return
	}
	if f.last == "" {
		f.joined = h.SeqNum <= f.next
	}
	if f.last != path && h.SeqNum > f.next {
		f.gaps = append(f.gaps, damagef("%d changes are missing between %s and %s: a log is cut short "+
			"or deleted", uint64(h.SeqNum-f.next), cmp.Or(f.last, "the tables"), path))
	}
	f.last, f.next = path, h.SeqNum+pebble.SeqNum(h.Count)
}

// checkTornManifest checks a manifest that ends within a record. After a power cut the log that
// this record would replace is still there. If it is gone, the manifest was cut later. After a
// restart the manifest names a log that never existed, so only the sequence numbers can tell.
func (f *Folder) checkTornManifest() {
	oldest := fmt.Sprintf("%06d%s", max(f.oldest, firstLog), logSuffix)
	if end := f.whole[0].size; end == 0 || indexOf(f.whole, oldest) < 0 && !f.joined {
		f.unlisted = true
		f.damage = slices.Insert(f.damage, 0,
			damagef("%s is cut short or damaged at byte %d", f.fs.PathJoin(f.dir, f.manifest), end))
	}
}

// edit notes the oldest log and the last sequence number of a record of the manifest. No table has
// a higher one. See VersionEdit.Encode in Pebble's package manifest.
func (f *Folder) edit(record []byte) {
	const (
		tagComparator, tagLog, tagNextFile, tagLastSeqNum    = 1, 2, 3, 4
		tagPreviousLog, tagCreatedBacking, tagRemovedBacking = 9, 105, 106
	)
	for d := (wire.Decoder{P: record}); len(d.P) > 0; {
		switch d.Uint() {
		case tagComparator:
			d.Text()
		case tagLog:
			f.oldest = max(f.oldest, uint32(d.Uint()))
		case tagCreatedBacking:
			d.Uint()
			d.Uint()
		case tagNextFile, tagPreviousLog, tagRemovedBacking:
			d.Uint()
		case tagLastSeqNum:
			f.next = max(f.next, pebble.SeqNum(d.Uint())+1)
		default: // the tables follow
			return
		}
	}
}

func isManifest(name string) bool { return strings.HasPrefix(name, "MANIFEST-") }
