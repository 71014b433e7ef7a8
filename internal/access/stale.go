package access

import (
	"bytes"
	"maps"
	"os"
	"slices"
	"sync/atomic"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/files"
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
	stale  atomic.Bool // the last result of check, for event loops and logins
}

func (f *loadedFile) use(s stamp) {
	f.loaded.Store(&s)
	f.stale.Store(false)
}

func (f *loadedFile) check() bool {
	now := stampOf(f.path)
	stale := now != stamp{} && now != *f.loaded.Load()
	f.stale.Store(stale)
	return stale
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

// StaleFiles returns the files that have changed since they were loaded.
func (a *Access) StaleFiles() (paths []string) {
	for path, f := range a.loaded.Load().byPath {
		if f.follow(a.shared); f.check() {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return paths
}

// HiddenFiles describes the files in force whose later versions the broker cannot see.
func (a *Access) HiddenFiles() (texts []string) {
	paths := slices.Collect(maps.Keys(a.loaded.Load().byPath))
	for _, s := range a.Dynamic() {
		if s != nil {
			paths = append(paths, s.Path())
		}
	}
	slices.Sort(paths)
	for _, path := range slices.Compact(paths) {
		if files.IsReplacedBehindMount(path) {
			texts = append(texts, path+" "+files.ErrBehindMount.Error())
		}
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
