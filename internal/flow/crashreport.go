package flow

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync"

	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// crashFilePrefix begins the names of the files for Go's reports, in the folder of the store.
const crashFilePrefix = "crash-report-"

// crashReports has the files for Go's reports of crashes. Each process has one of its own, which
// stays empty if the process is killed or loses its power.
type crashReports struct {
	folder  string   // "": there is no store on disk
	own     string   // the path for this process; "" if it has none
	earlier []string // the paths of the reports that name an action or a connector

	cancel    context.CancelFunc // ends recording; nil if that has not begun
	recording sync.WaitGroup
}

// readEarlier reads the files of earlier processes. It returns the times of their crashes by the
// keys of made.Crashes, also together with an error.
func (c *crashReports) readEarlier() (map[string][]int64, error) {
	entries, failed := os.ReadDir(c.folder)
	if errors.Is(failed, os.ErrNotExist) { // An embedding program has brought its own store.
		return nil, nil
	}
	crashes := make(map[string][]int64)
	for _, entry := range entries {
		if !strings.HasPrefix(entry.Name(), crashFilePrefix) {
			continue
		}
		path := filepath.Join(c.folder, entry.Name())
		key, at, err := readCrashReport(path)
		if err == nil && key == "" {
			err = os.Remove(path)
		} else if err == nil {
			crashes[key] = append(crashes[key], at)
			c.earlier = append(c.earlier, path)
		}
		failed = errors.Join(failed, err)
	}
	return crashes, failed
}

// create creates the file of this process, and has Go write to it.
func (c *crashReports) create() error {
	f, err := os.CreateTemp(c.folder, crashFilePrefix)
	if err != nil {
		return err
	}
	c.own = f.Name()
	err = debug.SetCrashOutput(f, debug.CrashOptions{}) // It duplicates the descriptor.
	return errors.Join(err, f.Close())
}

// removeEarlier removes the reports of earlier processes.
func (c *crashReports) removeEarlier() {
	for _, path := range c.earlier {
		_ = files.Remove(path) // A crash that is read again does not count twice.
	}
}

// stopRecording ends the goroutine of Flows.recordCrashes.
func (c *crashReports) stopRecording() {
	if c.cancel != nil {
		c.cancel()
		c.recording.Wait()
	}
}

// close removes the file of this process.
func (c *crashReports) close() {
	if c.own == "" {
		return
	}
	// The next start removes an empty file that stays.
	_ = debug.SetCrashOutput(nil, debug.CrashOptions{})
	_ = os.Remove(c.own)
	c.own = ""
}

// readCrashReport returns the key that a report names, or "", and its time in milliseconds.
func readCrashReport(path string) (key string, at int64, _ error) {
	const headSize = 1 << 20 // The text of a panic comes first, and may quote much.
	f, err := files.Open(path)
	if err != nil {
		return "", 0, err
	}
	defer func() { _ = f.Close() }() // It was only read.
	info, err := f.Stat()
	if err != nil {
		return "", 0, err
	}
	head, err := io.ReadAll(io.LimitReader(f, headSize))
	return crashKeyIn(head), info.ModTime().UnixMilli(), err
}

var (
	// goroutineHeader matches the first line about a goroutine other than one of the scheduler. Go
	// indents the further lines in the text of a panic, so a target cannot make one up.
	goroutineHeader = lazyregexp.New(`(?m)^goroutine [1-9].*$`)
	// labelInHeader matches a name with or without quotes. Go writes them only where they are
	// needed, as for the %2F in each of these values, but a report of 0.5.0 always has them.
	labelInHeader = lazyregexp.New(`\{.*\b` + crashLabel + `"?: "([^"]+)"`)
)

// crashKeyIn returns the label of the goroutine at fault, which is the first one in a report. It
// returns "" if that has none, or if a signal from outside has ended the process.
func crashKeyIn(report []byte) string {
	if bytes.HasPrefix(report, []byte("SIGQUIT")) || bytes.HasPrefix(report, []byte("SIGABRT")) {
		return ""
	}
	label := labelInHeader.FindSubmatch(goroutineHeader.Find(report))
	if label == nil {
		return ""
	}
	key, _ := url.QueryUnescape(string(label[1])) // It returns "" for a damaged one.
	return key
}
