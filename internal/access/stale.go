package access

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/part"
)

// staleHint is added to a refusal by a file that is not in force as it is on the disk.
const staleHint = " (the file is newer than the last reload: run 'unio reload')"

// A stamp tells the versions of a file apart. It is zero for a file that cannot be found.
type stamp struct{ modified, size int64 }

func stampOf(path string) stamp {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return stamp{}
	}
	return stamp{info.ModTime().UnixNano(), info.Size()}
}

// loadedFile is a configuration, flow, password, ACL or rules file that is in force.
type loadedFile struct {
	path   string
	loaded atomic.Pointer[stamp]
	stale  atomic.Bool // It is the last result of check.
}

func (f *loadedFile) use(s stamp) {
	f.loaded.Store(&s)
	f.stale.Store(false)
}

func (f *loadedFile) check() bool {
	loaded := f.loaded.Load()
	now := stampOf(f.path)
	f.stale.Store(now != stamp{} && now != *loaded)
	if f.loaded.Load() != loaded { // The broker has changed the file itself meanwhile.
		f.stale.Store(false)
	}
	return f.stale.Load()
}

// follow accepts a change that the cluster has written, and has put in force itself.
func (f *loadedFile) follow(shared files.Shared) {
	inForce, ok := shared.Read(f.path)
	if !ok {
		return
	}
	if now := stampOf(f.path); now != *f.loaded.Load() && now.size == int64(len(inForce)) {
		if text, _ := files.Read(f.path, files.MaxUsers); bytes.Equal(text, inForce) {
			f.use(now)
		}
	}
}

// loadedFiles are those of one configuration.
type loadedFiles struct {
	byPath    map[string]*loadedFile
	passwords map[string]*loadedFile // by listener
}

// stampFiles is called before the files are read, so that a change in between counts.
func stampFiles(cfg *config.Config) *loadedFiles {
	all := &loadedFiles{map[string]*loadedFile{}, map[string]*loadedFile{}}
	add := func(paths ...string) {
		for _, path := range paths {
			if path != "" && all.byPath[path] == nil {
				all.byPath[path] = &loadedFile{path: path}
				all.byPath[path].use(stampOf(path))
			}
		}
	}
	add(cfg.FlowFile)
	for _, section := range cfg.Sections() {
		for _, s := range section.Settings {
			add(s.Origin.File)
		}
	}
	for _, l := range cfg.Listeners {
		add(l.PasswordFile, l.ACLFile, l.RulesFile)
		all.passwords[l.Name()] = all.byPath[l.PasswordFile]
	}
	return all
}

// A fileWatcher checks the files in force each second, and before a reload or an edit. Nothing else
// touches them, so a volume that hangs holds up only one round of checks.
type fileWatcher struct {
	part.Periodic
	turn        chan struct{}             // It has a value during a round.
	checking    atomic.Pointer[fileCheck] // It is nil between two rounds.
	behindMount atomic.Pointer[[]string]  // See files.IsReplacedBehindMount.
}

type fileCheck struct {
	path  string
	began time.Time
}

const (
	// slowFileCheck is how long the check of one file may take before changes are refused.
	slowFileCheck = time.Second
	// maxFileCheck is how long it may take before that is a problem.
	maxFileCheck = 5 * time.Second
)

// ErrVolumeHangs is the error of a reload or an edit that would wait for a volume.
var ErrVolumeHangs = errors.New("does not respond")

// checkVolumes returns ErrVolumeHangs while the check of a file has lasted for longer than limit.
func (w *fileWatcher) checkVolumes(limit time.Duration) error {
	c := w.checking.Load()
	if c == nil || time.Since(c.began) <= limit {
		return nil
	}
	return fmt.Errorf("the volume of %s %w, so reloads and changes of files are refused until "+
		"it does: what the broker has loaded stays in force", c.path, ErrVolumeHangs)
}

// awaitVolumes returns nil when a new round of checks has ended, or ErrVolumeHangs. A change that
// waited for a volume itself would hold up all other changes, and the broker's stop.
func (a *Access) awaitVolumes() error {
	if a.loaded.Load().byPath == nil { // No configuration is in force yet.
		return nil
	}
	turn, ended := a.watcher.turn, make(chan struct{})
	for {
		if err := a.watcher.checkVolumes(slowFileCheck); err != nil {
			return err
		}
		select {
		case turn <- struct{}{}:
			turn = nil
			go func() {
				defer close(ended)
				a.checkFilesInTurn()
			}()
		case <-ended:
			return nil
		case <-time.After(slowFileCheck / 4):
		}
	}
}

// checkFiles is one round of the fileWatcher.
func (a *Access) checkFiles() {
	a.watcher.turn <- struct{}{}
	a.checkFilesInTurn()
}

// checkFilesInTurn is checkFiles for a caller that has taken the turn. It gives the turn back.
func (a *Access) checkFilesInTurn() {
	defer func() { <-a.watcher.turn }()
	defer a.watcher.checking.Store(nil)
	var behindMount []string
	for _, path := range a.pathsInForce() {
		a.watcher.checking.Store(&fileCheck{path, time.Now()})
		if f := a.loaded.Load().byPath[path]; f != nil {
			f.follow(a.shared)
			f.check()
		}
		if files.IsReplacedBehindMount(path) {
			behindMount = append(behindMount, path)
		}
	}
	a.watcher.behindMount.Store(&behindMount)
}

// checkMounts lets a reload report a file that was replaced since the last round of the watcher.
func (a *Access) checkMounts() {
	isVisible := func(path string) bool { return !files.IsReplacedBehindMount(path) }
	a.watcher.behindMount.Store(new(slices.DeleteFunc(a.pathsInForce(), isVisible)))
}

// pathsInForce returns the loaded files and those of dynamic security, sorted.
func (a *Access) pathsInForce() []string {
	paths := slices.Collect(maps.Keys(a.loaded.Load().byPath))
	for _, s := range a.Dynamic() {
		if s != nil {
			paths = append(paths, s.Path())
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// StaleFiles returns the files that the watcher has found changed since they were loaded.
func (a *Access) StaleFiles() (paths []string) {
	for path, f := range a.loaded.Load().byPath {
		if f.stale.Load() {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return paths
}

// HiddenFiles describes the files in force whose later versions the broker cannot see, because of
// their mount or a volume that hangs. It touches no file.
func (a *Access) HiddenFiles() (texts []string) {
	if paths := a.watcher.behindMount.Load(); paths != nil {
		for _, path := range *paths {
			texts = append(texts, path+" "+files.ErrBehindMount.Error())
		}
	}
	if err := a.watcher.checkVolumes(maxFileCheck); err != nil {
		texts = append(texts, err.Error())
	}
	return texts
}

// hintAtStaleFile adds staleHint to what the password file has said about a refused client. It
// touches no file, because each login would keep a thread for as long as the volume hangs.
func (a *Access) hintAtStaleFile(c *broker.Client, d *auth.Decision) {
	f := a.loaded.Load().passwords[c.Listener]
	for i, s := range d.Said {
		if s.Backend == auth.PasswordFileName && c.HasUsername && f != nil && f.stale.Load() {
			d.Said[i].Answer.Reason += staleHint
		}
	}
}
