package disk

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/storage/integrity"
)

// ErrNotOld means that a folder needs no upgrade.
var ErrNotOld = errors.New("the store has the format of this version already")

// Counts says how much of each kind a store has.
type Counts struct {
	Sessions, Subscriptions, Deliveries, Retained, Values int
}

// Upgrade converts the store in a folder from an earlier format. It builds a new store inside the
// folder, compares what both have, and only then replaces the old one. After an error or a crash
// the next Open or Upgrade finds the old store unchanged, or completes the replacement. The error
// may wrap ErrNotOld or ErrNoRoom. o.Replace is not used.
func Upgrade(dir string, o NewFolder) (Counts, error) {
	lock, err := lockStore(dir, vfs.Default)
	if err != nil {
		return Counts{}, err
	}
	_, counts, err := (&upgrade{fs: vfs.Default, dir: dir, o: o}).run()
	if err == nil && counts == nil {
		err = ErrNotOld
	}
	if err = errors.Join(err, lock.Close()); err != nil {
		return Counts{}, fmt.Errorf("store: %s: %w", dir, err)
	}
	return *counts, nil
}

// Check looks at the store in a folder, which may be in use, and changes nothing. It returns the
// error with which Open would refuse the store or its upgrade. If Open would convert the
// store, the notes say what will happen.
func Check(dir string, m MountPoints, t Tables) (notes []string, err error) {
	u := upgrade{fs: vfs.Default, dir: dir, o: NewFolder{MountPoints: m, Tables: t}}
	err = integrity.Retry(func() (err error) {
		notes, err = u.check()
		return err
	})
	return notes, err
}

func (u *upgrade) check() (notes []string, err error) {
	is, err := hasDatabase(u.fs, u.dir)
	switch {
	case swapping(u.fs, u.dir):
		return []string{"the next start completes an upgrade that was interrupted"}, nil
	case errors.Is(err, fs.ErrNotExist):
		return nil, checkReplaced(u.fs, u.dir)
	case err != nil:
		return nil, err
	case !is:
		return nil, checkFolder(u.fs, u.dir)
	}
	old, l, err := u.open()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, old.Close()) }()
	if !l.old() {
		return nil, nil
	}
	room, _, err := u.room()
	notes = append(notes, fmt.Sprintf("the next start upgrades it from %s to format %d, which needs "+
		"about %s of free space, and more if many sessions wait for the same messages; "+
		"release 0.1.0 cannot open it then", l, format, megabytes(room)))
	if err == nil && l.version == firstFormat {
		_, err = u.o.MountPoints.assign(old, func(note string) { notes = append(notes, note) })
	}
	return notes, err
}

// String implements fmt.Stringer.
func (l layout) String() string {
	if l.mixed {
		return fmt.Sprintf("a mix of the formats %d and %d", firstFormat, l.version)
	}
	return fmt.Sprintf("format %d", l.version)
}

// upgrade brings a store to the current format. The caller holds the lock of the folder.
type upgrade struct {
	fs   vfs.FS
	dir  string
	name string // of the store in the log; empty: dir
	o    NewFolder
}

// open checks the store, and opens it for reading.
func (u *upgrade) open() (*pebble.DB, layout, error) {
	db, l, err := openToRead(u.fs, u.dir)
	if err != nil {
		return nil, l, err
	}
	if err := u.o.Tables.check(db, l); err != nil {
		return nil, l, errors.Join(err, db.Close())
	}
	return db, l, nil
}

// run checks the store, and converts it if it is old. It returns the layout that the store has at
// the end, and counts if it has converted it.
func (u *upgrade) run() (layout, *Counts, error) {
	if err := finishSwap(u.fs, u.dir); err != nil {
		return layout{}, nil, fmt.Errorf("complete its upgrade: %w", err)
	}
	if is, err := hasDatabase(u.fs, u.dir); err != nil || !is {
		return layout{}, nil, err
	}
	old, l, err := u.open()
	if err != nil {
		return l, nil, err
	}
	if !l.old() {
		return l, nil, old.Close()
	}
	if u.name == "" { // a backup has checksums
		l.files.Warn(u.o.Log)
	}
	folder := u.fs.PathJoin(u.dir, stagingName)
	counts, err := u.convert(old, l, folder)
	if err = errors.Join(corrupt(err), old.Close()); err == nil {
		err = u.o.finish(u.fs, folder)
	}
	if err != nil {
		return l, nil, fmt.Errorf("it was not upgraded from %s, and is unchanged: %w",
			l, errors.Join(err, u.fs.RemoveAll(folder)))
	}
	if err := swap(u.fs, u.dir); err != nil {
		return l, nil, fmt.Errorf("complete its upgrade: %w", err)
	}
	u.say("upgraded to format %d: %d sessions, %d subscriptions, %d messages in queues, "+
		"%d retained messages, %d values", format,
		counts.Sessions, counts.Subscriptions, counts.Deliveries, counts.Retained, counts.Values)
	return layout{version: format, marked: true}, &counts, nil
}

// say writes a warning, so that a log that has only warnings and errors shows the upgrade, too.
func (u *upgrade) say(text string, args ...any) {
	cmp.Or(u.o.Log, slog.New(slog.DiscardHandler)).Warn(
		"store: " + cmp.Or(u.name, u.dir) + ": " + fmt.Sprintf(text, args...))
}

// room returns an estimate of the bytes that the conversion needs, and the size of its memory
// tables. The error says that the volume does not have them.
func (u *upgrade) room() (room, memTable uint64, err error) {
	err = eachFile(u.fs, u.dir, func(name string) error {
		if info, err := u.fs.Stat(u.fs.PathJoin(u.dir, name)); err == nil {
			room += uint64(info.Size())
		}
		return nil
	})
	v := measure(u.fs, u.dir)
	memTable = min(max(room/16, importBatch*2), v.memTableSize())
	room += memTables * memTable
	if err == nil {
		err = v.holds(room)
	}
	return room, memTable, err
}

// convert writes what an old store has to a new folder, and checks that everything is there.
func (u *upgrade) convert(old *pebble.DB, l layout, folder string) (want Counts, err error) {
	_, memTable, err := u.room()
	if err != nil {
		return want, err
	}
	u.say("upgrading from %s to format %d", l, format)
	w := &importer{progress: u.progress()}
	var fill func() error
	if l.version == firstFormat {
		mounts, err := u.o.MountPoints.assign(old, u.note)
		if err != nil {
			return want, err
		}
		if want, err = count(old, eachFirst); err != nil {
			return want, err
		}
		w.all = want.Sessions + want.Subscriptions + want.Deliveries + want.Retained + want.Values
		fill = func() error { return convertFirst(w, old, mounts) }
	} else {
		c, err := u.content(old, l)
		if err != nil {
			return want, err
		}
		want, fill = c.counts(), func() error { return w.write(c) }
	}
	free := measure(u.fs, u.dir).free
	if err := w.create(u.fs, folder, u.o.Sync, memTable, fill); errors.Is(err, ErrNoRoom) {
		return want, fmt.Errorf("%w: the %s that are free have held only %d of %d records, because the "+
			"new store has a shared message once in each shard; free more space, or move the store to "+
			"a larger volume", ErrNoRoom, megabytes(free), w.written, w.all)
	} else if err != nil {
		return want, err
	}
	u.say("upgrading: checking the new store")
	return want, u.compare(folder, want)
}

func (u *upgrade) note(text string) { u.say("%s", text) }

// content reads a store whose keys cannot be converted one by one.
func (u *upgrade) content(old *pebble.DB, l layout) (*Content, error) {
	if l.mixed {
		return u.unmix(old)
	}
	return (&Reader{db: old}).content()
}

// progressEvery is the time between two lines about the progress of an upgrade.
const progressEvery = 2 * time.Second

// progress returns the function that is told how far the conversion has come.
func (u *upgrade) progress() func(written, all int) {
	last := time.Now()
	return func(written, all int) {
		if u.o.Progress != nil {
			u.o.Progress(written, all)
		}
		if time.Since(last) >= progressEvery {
			last = time.Now()
			u.say("upgrading: %d of %d records", written, all)
		}
	}
}

// compare checks that a new store has as much as the old one, and that all of it can be read.
func (u *upgrade) compare(folder string, want Counts) error {
	db, _, err := openToRead(u.fs, folder)
	if err != nil {
		return err
	}
	got, err := count(db, each)
	if err == nil && got != want {
		err = fmt.Errorf("the new store has %+v, and the old one %+v", got, want)
	}
	if err == nil {
		err = (&Reader{db: db}).verify()
	}
	return errors.Join(err, db.Close())
}

// count counts the keys of a store. each reads those of a kind, in the store's format.
func count(
	db pebble.Reader, each func(pebble.Reader, byte, func(key, value []byte) error) error,
) (c Counts, err error) {
	for kind, n := range map[byte]*int{
		kindSession: &c.Sessions, kindSubscription: &c.Subscriptions, kindEntry: &c.Deliveries,
		kindRetained: &c.Retained, kindValue: &c.Values,
	} {
		err := each(db, kind, func([]byte, []byte) error {
			*n++
			return nil
		})
		if err != nil {
			return c, err
		}
	}
	return c, nil
}

func (c *Content) counts() Counts {
	n := Counts{Sessions: len(c.Sessions), Retained: len(c.Retained), Values: len(c.Values)}
	for i := range c.Sessions {
		n.Subscriptions += len(c.Sessions[i].Subscriptions)
		n.Deliveries += len(c.Sessions[i].Queue)
	}
	return n
}
