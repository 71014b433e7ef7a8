//go:build linux && (amd64 || arm64)

package appender_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"github.com/uniomq/unio/internal/storage/appender"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// folder has a log that begins with "old", an empty file for notes, and a job that appends "new".
type folder struct {
	*appender.Appender
	log, notes string
	job        appender.Job
}

func newFolder(t *testing.T) *folder {
	t.Helper()
	a, err := appender.New()
	must(t, err)
	t.Cleanup(a.Close)
	log, notes := create(t, "log"), create(t, "notes")
	_, err = log.WriteString("old")
	must(t, err)
	info, err := log.Stat()
	must(t, err)
	return &folder{Appender: a, log: log.Name(), notes: notes.Name(), job: appender.Job{
		Guard: appender.Guard{
			Path: append([]byte(log.Name()), 0), Inode: appender.Inode(info), MinSize: 3, Mark: 3,
		},
		Log: log.Fd(), Data: []byte("new"),
		NoteFile: notes.Fd(), Note: []byte("synced"),
	}}
}

func create(t *testing.T, name string) *os.File {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), name))
	must(t, err)
	t.Cleanup(func() { must(t, f.Close()) })
	return f
}

func (f *folder) want(t *testing.T, got, want appender.Result, log, notes string) {
	t.Helper()
	if got != want {
		t.Errorf("the result is %+v, want %+v", got, want)
	}
	for path, want := range map[string]string{f.log: log, f.notes: notes} {
		text, err := os.ReadFile(path)
		if string(text) != want {
			t.Errorf("%s has %q (%v), want %q", filepath.Base(path), text, err, want)
		}
	}
}

func TestAJobWritesSyncsAndNotes(t *testing.T) {
	t.Parallel()
	f := newFolder(t)
	whole := appender.Result{Written: 3, Synced: true, Noted: true}
	f.want(t, f.Run(&f.job), whole, "oldnew", "synced")
	f.want(t, f.Run(&f.job), whole, "oldnewnew", "synced")
	f.Close()
	f.want(t, f.Run(&f.job), appender.Result{}, "oldnewnew", "synced")
}

func TestNothingIsWrittenToALogThatWasChanged(t *testing.T) {
	t.Parallel()
	overwrite := func(path, text string) error { return os.WriteFile(path, []byte(text), 0o600) }
	for name, c := range map[string]struct {
		change func(path string) error
		left   string
	}{
		"removed":   {os.Remove, ""},
		"truncated": {func(path string) error { return os.Truncate(path, 2) }, "ol"},
		"rewound":   {func(path string) error { return overwrite(path, "o\x00\x00") }, "o\x00\x00"},
		"replaced": {func(path string) error {
			return errors.Join(os.Remove(path), overwrite(path, "other"))
		}, "other"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFolder(t)
			must(t, c.change(f.log))
			f.want(t, f.Run(&f.job), appender.Result{}, c.left, "")
		})
	}
}

func TestAJobEndsAtItsFirstFailure(t *testing.T) {
	t.Parallel()
	f := newFolder(t)
	readOnly, err := os.Open(f.log)
	must(t, err)
	defer func() { must(t, readOnly.Close()) }()
	job := f.job
	job.Log = readOnly.Fd()
	f.want(t, f.Run(&job), appender.Result{}, "old", "")
	job = f.job
	job.NoteFile = readOnly.Fd()
	f.want(t, f.Run(&job), appender.Result{Written: 3, Synced: true}, "oldnew", "")
}

// A pipe stands for a disk that hangs, and then fails: it takes the data only as they are read, and
// cannot be synced.
func TestOtherGoroutinesRunWhileAJobWaits(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	f := newFolder(t)
	r, w, err := os.Pipe()
	must(t, err)
	defer func() { must(t, errors.Join(r.Close(), w.Close())) }()
	must(t, syscall.SetNonblock(int(w.Fd()), false))
	f.job.Log, f.job.Data, f.job.Guard.Mark = w.Fd(), make([]byte, 4<<20), 0
	result := make(chan appender.Result, 1)
	go func() { result <- f.Run(&f.job) }()
	_, err = io.CopyN(io.Discard, r, 1)
	must(t, err)
	runtime.GC()
	_, err = io.CopyN(io.Discard, r, int64(len(f.job.Data)-1))
	must(t, err)
	f.want(t, <-result, appender.Result{Written: len(f.job.Data), SyncErr: syscall.EINVAL},
		"old", "")
}
