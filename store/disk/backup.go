package disk

import (
	"archive/tar"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/storage/integrity"
)

// A backup is a tar file. The first file is manifestName. Then come the store's files, below
// filesFolder. The last file is sumsName. It has the SHA-256 of each file before it, in the format
// of sha256sum(1). A backup without this last file is not complete.
const (
	manifestName = "backup.json"
	filesFolder  = "store/"
	sumsName     = "SHA256SUMS"
	backupFormat = 1
)

// Manifest describes a backup.
type Manifest struct {
	Format  int       `json:"format"` // of the backup
	Store   int       `json:"store"`  // format of the store in it
	Created time.Time `json:"created"`
}

// ErrBackup means that a backup is damaged, not complete, or from another version.
var ErrBackup = errors.New("the backup cannot be used")

// maxMeta is how many bytes of the manifest and of the sums are read at most.
const maxMeta = 64 << 20

// checkpointName is the folder, inside the store's folder, in which a backup is prepared.
const checkpointName = "checkpoint"

// Backup writes a copy of the store as it is now to w. The store stays in use. Only one backup can
// be made at a time. With a Gatherer it also has the shards that other machines have.
func (s *Store) Backup(w io.Writer) error {
	return s.backups.create(func(write func(io.Writer) error) error { return write(w) })
}

// backups makes copies of an open store, one at a time. It also keeps the damage that it finds.
type backups struct {
	db         *pebble.DB
	dir        string
	fs         vfs.FS // The database uses it.
	plainFS    vfs.FS // This is Options.FS, which keeps nothing back while the disk is full.
	replicator Replicator
	log        *slog.Logger
	stop       <-chan struct{}

	failed   func() error // It returns the error with which the store has failed.
	settle   func() error // It waits until the database has all entries of the Replicator.
	isBehind func() bool  // It reports whether writes wait in memory for the disk.
	behind   func() error // It returns the error for that case.

	copying sync.Mutex // It is held while a backup is made.
	// compactedErasures is the hash of the erasures at the last compactErased. copying guards it.
	compactedErasures [sha256.Size]byte
	// hasManifest says that Pebble has begun a manifest in this run.
	hasManifest atomic.Bool
	damaged     atomic.Pointer[error] // The last check of the files has found this.
}

// create makes a copy of the store as it is now, and calls fn with the function that writes it.
func (b *backups) create(fn func(write func(io.Writer) error) error) (err error) {
	if !b.copying.TryLock() {
		return errors.New("another backup is in progress")
	}
	defer b.copying.Unlock()
	if err := b.failed(); err != nil {
		return err
	}
	absent, err := b.gather()
	if err != nil {
		return err
	}
	folder := b.fs.PathJoin(b.dir, checkpointName)
	if err := b.fs.RemoveAll(folder); err != nil { // left by a process that ended during a backup
		return err
	}
	defer func() { err = errors.Join(err, b.fs.RemoveAll(folder)) }()
	if err := b.beginManifest(); err != nil {
		return fmt.Errorf("no backup was created: %w", err)
	}
	hasErasures, err := b.compactErased()
	if err != nil {
		return fmt.Errorf("no backup was created: %w", err)
	}
	// Checkpoint flushes the whole log, not only the synced part. So the backup has everything that
	// was acknowledged before. It has the state of one moment, because the log has a batch as a
	// whole or not at all.
	if b.isBehind() {
		return b.behind()
	}
	if err := b.db.Checkpoint(folder, pebble.WithFlushedWAL()); err != nil {
		return fmt.Errorf("no backup was created: %w", b.noteDamage(cmp.Or(b.findDamage(), err)))
	}
	if b.isBehind() { // the files that were copied may lack their ends
		return b.behind()
	}
	if err := b.noteDamage(b.checkCopy(folder)); err != nil {
		return fmt.Errorf("no backup was created: %w", err)
	}
	if err := b.complete(folder, absent, hasErasures); err != nil {
		return err
	}
	var more map[string][]byte
	if a, ok := b.replicator.(Attacher); ok {
		if more, err = a.Attachments(); err != nil {
			return fmt.Errorf("no backup was created: %w", err)
		}
	}
	return fn(func(w io.Writer) error { return writeBackup(w, b.fs, folder, format, more) })
}

// beginManifest makes sure that Pebble has written a manifest in this run, because a checkpoint
// would get an empty one otherwise. Pebble does that when it opens, unless there is no log to
// replay. A start that was killed can leave that.
func (b *backups) beginManifest() error {
	if b.hasManifest.Load() {
		return nil
	}
	return b.db.Flush()
}

// findDamage returns the error with which the next start would refuse the files, if there is one.
func (b *backups) findDamage() error {
	err := integrity.Retry(func() error {
		db, _, err := openToRead(b.plainFS, b.dir)
		if err != nil {
			return err
		}
		return db.Close()
	})
	if errors.Is(err, ErrDamaged) {
		return err
	}
	return nil
}

// checkCopy returns an error if files were damaged while the store was open.
func (b *backups) checkCopy(folder string) error {
	if err := integrity.CheckInUse(b.plainFS, b.dir); err != nil {
		return corrupt(err)
	}
	db, _, err := integrity.Open(b.plainFS, folder,
		integrity.Options{Whole: true, Ingests: replicated})
	if err != nil {
		return corrupt(err)
	}
	return db.Close()
}

// BackupFolder writes a copy of a store that no process has open to w. The error may wrap ErrInUse
// or ErrNoStore.
func BackupFolder(w io.Writer, dir string) error { return BackupFolderWith(w, dir, nil) }

// BackupFolderWith is BackupFolder with attachments: see Attacher.
func BackupFolderWith(w io.Writer, dir string, attachments map[string][]byte) error {
	lock, err := lockStore(dir, toRead)
	if err != nil {
		return err
	}
	db, l, err := openToRead(vfs.Default, dir)
	if err == nil {
		err = db.Close()
	}
	if err != nil {
		return fmt.Errorf("store: %s: %w", dir, errors.Join(err, lock.Close()))
	}
	err = writeBackup(w, vfs.Default, dir, cmp.Or(l.version, format), attachments)
	return errors.Join(err, lock.Close())
}

// writeBackup writes the backup of a folder that does not change meanwhile.
func writeBackup(
	w io.Writer, fs vfs.FS, folder string, version int, attachments map[string][]byte,
) error {
	names, err := fs.List(folder)
	if err != nil {
		return err
	}
	b := &backup{tar: tar.NewWriter(w), at: time.Now().UTC().Truncate(time.Second)}
	manifest, err := json.Marshal(Manifest{Format: backupFormat, Store: version, Created: b.at})
	if err != nil {
		return err
	}
	if err := b.add(manifestName, int64(len(manifest)), bytes.NewReader(manifest)); err != nil {
		return err
	}
	for _, name := range names {
		if err := b.addFile(fs, fs.PathJoin(folder, name), name); err != nil {
			return err
		}
	}
	if err := b.attach(attachments); err != nil {
		return err
	}
	if err := b.add(sumsName, int64(b.sums.Len()), &b.sums); err != nil {
		return err
	}
	return b.tar.Close()
}

type backup struct {
	tar  *tar.Writer
	at   time.Time
	sums bytes.Buffer
}

// lockName is the file that is locked while a process has the folder open. It is empty.
const lockName = "LOCK"

func (b *backup) addFile(fs vfs.FS, path, name string) error {
	info, err := fs.Stat(path)
	if err != nil || !info.Mode().IsRegular() || name == lockName ||
		strings.HasPrefix(name, attachedPrefix) { // that one is left from an earlier backup
		return err
	}
	f, err := fs.Open(path, vfs.SequentialReadsOption)
	if err != nil {
		return err
	}
	return errors.Join(b.add(filesFolder+name, info.Size(), f), f.Close())
}

func (b *backup) add(name string, size int64, r io.Reader) error {
	h := &tar.Header{
		Typeflag: tar.TypeReg, Name: name, Mode: 0o600, Size: size, ModTime: b.at,
		Format: tar.FormatPAX,
	}
	if err := b.tar.WriteHeader(h); err != nil {
		return err
	}
	sum := sha256.New()
	if _, err := io.CopyN(io.MultiWriter(b.tar, sum), r, size); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if name != sumsName {
		b.sums.WriteString(hex.EncodeToString(sum.Sum(nil)) + "  " + name + "\n")
	}
	return nil
}

// CheckBackup reads a backup to its end. If the backup is not usable, the error wraps ErrBackup.
func CheckBackup(r io.Reader) (Manifest, error) {
	return readBackup(r, func(string, io.Reader) error { return nil })
}

// Restore creates the store dir from a backup, in the same way as Import. It checks the backup, and
// converts a store of an earlier format. It also reads everything in the new store once.
func Restore(dir string, r io.Reader, o NewFolder) (m Manifest, err error) {
	err = o.build(dir, func(folder string) error {
		var err error
		m, err = readBackup(r, func(name string, r io.Reader) error {
			return writeFile(filepath.Join(folder, name), r)
		})
		if err != nil {
			return err
		}
		u := upgrade{fs: vfs.Default, dir: folder, name: "the backup", o: o}
		u.o.Finish = nil // build calls it
		var db *Reader
		l, _, err := u.run()
		if err == nil && !l.marked && l.version != 0 {
			err = markFolder(folder)
		}
		if err == nil {
			db, err = OpenReader(folder)
		}
		if errors.Is(err, ErrNoRoom) {
			return err
		}
		if err != nil {
			return damagedBackup(err)
		}
		if err := db.verify(); err != nil {
			return errors.Join(damagedBackup(err), db.Close())
		}
		return db.Close()
	})
	return m, err
}

func damagedBackup(err error) error {
	return fmt.Errorf("%w: %w; 'tar xf' unpacks its store as the folder store", ErrBackup, err)
}

func writeFile(path string, r io.Reader) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, r)
	return errors.Join(err, f.Close())
}

// readBackup calls file for each of the store's files. At the end it checks the sums of all files.
func readBackup(r io.Reader, file func(name string, r io.Reader) error) (m Manifest, err error) {
	in := &counted{r: r}
	b := &backupReader{tar: tar.NewReader(in), sums: make(map[string]string)}
	err = b.manifest(&m)
	for done := false; err == nil && !done; {
		done, err = b.next(file)
	}
	if errors.Is(err, ErrBackup) && !errors.Is(err, ErrVersion) {
		err = fmt.Errorf("%w (found at byte %d); take another backup", err, in.n)
	}
	return m, err
}

// counted counts the bytes that are read.
type counted struct {
	r io.Reader
	n int64
}

func (c *counted) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.n += int64(n)
	return n, err
}

type backupReader struct {
	tar  *tar.Reader
	sums map[string]string // the SHA-256 of each file that was read, by name
}

// unusable returns the error for a bad backup. It returns an error of the file system unchanged.
func unusable(err error) error {
	if _, ok := errors.AsType[*os.PathError](err); ok {
		return err
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = errors.New("it is truncated")
	}
	return fmt.Errorf("%w: %w", ErrBackup, err)
}

func (b *backupReader) manifest(m *Manifest) error {
	h, err := b.tar.Next()
	if err != nil {
		return unusable(err)
	}
	if h.Name != manifestName {
		return unusable(fmt.Errorf("expected %s first, not %q: this is not a backup of a store",
			manifestName, h.Name))
	}
	sum := sha256.New()
	text, err := io.ReadAll(io.LimitReader(io.TeeReader(b.tar, sum), maxMeta))
	if err != nil {
		return unusable(err)
	}
	if err := json.Unmarshal(text, m); err != nil {
		return unusable(fmt.Errorf("%s: %w", manifestName, err))
	}
	if m.Format != backupFormat || m.Store < firstFormat || m.Store > format {
		return unusable(fmt.Errorf("%w: it is a backup of format %d with a store of format %d, and "+
			"this version reads %d with 1 to %d; %s",
			ErrVersion, m.Format, m.Store, backupFormat, format, ifNewer))
	}
	b.note(h.Name, sum)
	return nil
}

func (b *backupReader) note(name string, sum hash.Hash) {
	b.sums[name] = hex.EncodeToString(sum.Sum(nil))
}

// next reads one file. done is true after the last file, when all sums are right.
func (b *backupReader) next(file func(string, io.Reader) error) (done bool, err error) {
	h, err := b.tar.Next()
	if err != nil {
		return false, unusable(err)
	}
	if h.Name == sumsName {
		return true, b.check()
	}
	name, ok := strings.CutPrefix(h.Name, filesFolder)
	if _, twice := b.sums[h.Name]; twice || !ok || h.Typeflag != tar.TypeReg || !plainName(name) {
		return false, unusable(fmt.Errorf("%q: not a file that a backup has", h.Name))
	}
	sum := sha256.New()
	r := &tarFile{r: io.TeeReader(b.tar, sum)}
	if err := file(name, r); err != nil {
		if r.err != nil {
			err = unusable(r.err)
		}
		return false, err
	}
	if _, err := io.Copy(io.Discard, r); err != nil {
		return false, unusable(err)
	}
	b.note(h.Name, sum)
	return false, nil
}

// tarFile keeps the error of a read, so that next can distinguish it from an error of the callback.
type tarFile struct {
	r   io.Reader
	err error
}

func (f *tarFile) Read(p []byte) (int, error) {
	n, err := f.r.Read(p)
	if err != nil && err != io.EOF {
		f.err = err
	}
	return n, err
}

// plainName reports whether name is a file name without a folder, on every system.
func plainName(name string) bool {
	if name == "" || name[0] == '.' || name == lockName {
		return false
	}
	return strings.Trim(name,
		"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_") == ""
}

// check compares the sums at the end of the backup with those of the files that were read.
func (b *backupReader) check() error {
	text, err := io.ReadAll(io.LimitReader(b.tar, maxMeta))
	if err != nil {
		return unusable(err)
	}
	lines := strings.SplitAfter(string(text), "\n")
	for _, line := range lines[:len(lines)-1] {
		want, name, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "  ")
		if got, ok := b.sums[name]; !ok || got != want {
			return unusable(fmt.Errorf("%q is missing or damaged", name))
		}
		delete(b.sums, name)
	}
	if lines[len(lines)-1] != "" || len(b.sums) > 0 {
		return unusable(fmt.Errorf("%d files are not in %s", len(b.sums), sumsName))
	}
	return nil
}
