package access

import (
	"errors"
	"log/slog"
	"maps"
	"sync"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/files"
)

// ErrNoPasswordFile is the error for a file that no listener uses for passwords.
var ErrNoPasswordFile = errors.New("the configuration names no such password_file")

// passwordFiles are the password files in force.
type passwordFiles struct {
	log *slog.Logger

	// mu guards the fields below. No login takes it.
	mu      sync.Mutex
	waiting []*UserChange
	users   map[string]*auth.Passwords // The key of each map is the path.
	loaded  map[string]*loadedFile
}

// A UserChange is a change of a password file. Changes that wait at the same time share one rewrite
// of their file.
type UserChange struct {
	path string
	edit func(*auth.Editor) error
	err  error // It is the result, once the change no longer waits.
}

// QueueUserChange adds a change that the next call of ChangeUsers makes. edit may be called more
// than once, and must change nothing if it fails.
func (a *Access) QueueUserChange(path string, edit func(*auth.Editor) error) *UserChange {
	return a.passwords.queue(path, edit)
}

// ChangeUsers makes the queued changes as unio passwd does, and uses the files at once. Nothing
// else is read again, so the rules that somebody is writing at the moment do not come into force.
// It returns the result of one change, which an earlier call may have made. If its file would have
// a mistake, it stays as it is, and the error is a mistake.Errors. An error of edit is returned as
// it is.
//
// Calls must not overlap with each other or with the use of another configuration. If hasChanged is
// true, the caller must then call Review.Users.
func (a *Access) ChangeUsers(own *UserChange) (hasChanged bool, err error) {
	if err := a.awaitVolumes(); err != nil {
		a.passwords.refuseQueued(err)
		return false, own.err
	}
	a.passwords.changeQueued(func(old, next *auth.Passwords) {
		a.Authenticator.ReplacePasswords(old, next)
		hasChanged = true
	})
	return hasChanged, own.err
}

// AlgorithmOf returns the algorithm for new hashes in a password file that is in force.
func (a *Access) AlgorithmOf(path string) auth.Algorithm {
	if users, _ := a.passwords.inForce(path); users != nil {
		return users.Algorithm()
	}
	return auth.PBKDF2 // The change will be refused.
}

// HashOf returns the hash of a user in a password file that is in force, or nil.
func (a *Access) HashOf(path, name string) *auth.Hash {
	users, _ := a.passwords.inForce(path)
	return users.HashOf(name)
}

// CheckReachable returns an error if a user of a password file, or of ConsoleFile, could log in at
// no listener because its name looks like that of a tenant's user.
func (a *Access) CheckReachable(path, name string) error {
	users, _ := a.passwords.inForce(path)
	if users == nil && path != ConsoleFile {
		return nil // The change will be refused.
	}
	return a.Authenticator.CheckReachable(users, name)
}

// CheckReachable is Access.CheckReachable for a user of the Console.
func (c *Console) CheckReachable(name string) error {
	return c.review.access.CheckReachable(ConsoleFile, name)
}

// Users returns the users of a password file as it is on the disk. It reads the file only if the
// watcher has seen it change, so that requests do not pile up while its volume hangs.
func (a *Access) Users(path string) (*auth.Passwords, error) {
	users, f := a.passwords.inForce(path)
	if users != nil && !f.stale.Load() {
		return users, nil
	}
	return auth.LoadPasswords(path)
}

// inForce returns the users of a file, or nil.
func (p *passwordFiles) inForce(path string) (*auth.Passwords, *loadedFile) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.users[path], p.loaded[path]
}

// all returns the users of each file.
func (p *passwordFiles) all() map[string]*auth.Passwords {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.users)
}

// with returns a file that has a user, or "".
func (p *passwordFiles) with(name string) (path string) {
	for path, users := range p.all() {
		if users != nil && users.Has(name) {
			return path
		}
	}
	return ""
}

// use puts the files of a configuration in force.
func (p *passwordFiles) use(
	users map[string]*auth.Passwords, loaded *loadedFiles, shared files.Shared,
) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.users, p.loaded = users, loaded.byPath
	for path, inForce := range users {
		if _, isShared := shared.Read(path); isShared || inForce == nil {
			continue
		}
		if !inForce.HasAppendedChanges() {
			continue
		}
		if err := p.fold(path); err != nil {
			p.log.Warn("The password file could not be rewritten, so other programs do not see " +
				"its last changes: " + err.Error())
		}
	}
}

// fold replaces the changes that release 0.5.0 has appended to a file by ordinary lines. It is
// called with mu held.
func (p *passwordFiles) fold(path string) error {
	unlock, err := files.Lock(path)
	if err != nil {
		return err
	}
	defer unlock()
	isInForce := stampOf(path) == *p.loaded[path].loaded.Load()
	e, err := auth.OpenEditor(path)
	if err != nil {
		return err
	}
	if err := e.Save(); err != nil {
		return err
	}
	if isInForce {
		p.loaded[path].use(stampOf(path))
	}
	return nil
}

// replace notes other users for a file, and returns the earlier ones. They are nil if the file is
// not in force.
func (p *passwordFiles) replace(path string, next *auth.Passwords) (old *auth.Passwords) {
	p.mu.Lock()
	defer p.mu.Unlock()
	old = p.users[path]
	if old != nil {
		p.users[path] = next
	}
	return old
}

func (p *passwordFiles) queue(path string, edit func(*auth.Editor) error) *UserChange {
	c := &UserChange{path: path, edit: edit}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiting = append(p.waiting, c)
	return c
}

// refuseQueued gives an error to all changes that wait.
func (p *passwordFiles) refuseQueued(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.waiting {
		c.err = err
	}
	p.waiting = nil
}

// changeQueued makes all changes that wait, and calls replaced for each file that has changed.
func (p *passwordFiles) changeQueued(replaced func(old, next *auth.Passwords)) {
	ofFile := map[string][]*UserChange{}
	p.mu.Lock()
	for _, c := range p.waiting {
		ofFile[c.path] = append(ofFile[c.path], c)
	}
	p.waiting = nil
	p.mu.Unlock()
	for path, changes := range ofFile {
		if old, next := p.change(path, changes); next != nil {
			replaced(old, next)
		}
	}
}

// change sets the result of each change. next is nil if the file is as it was. It begins again if
// another program, which takes no lock, has changed the file meanwhile.
func (p *passwordFiles) change(path string, changes []*UserChange) (old, next *auth.Passwords) {
	const attempts = 5
	old, loaded := p.inForce(path)
	err := ErrNoPasswordFile
	for i := 0; i < attempts && old != nil; i++ {
		next, err = rewrite(path, changes)
		if !errors.Is(err, files.ErrChanged) {
			break
		}
	}
	for _, c := range changes {
		if c.err == nil {
			c.err = err
		}
	}
	if next != nil {
		p.replace(path, next)
		loaded.use(stampOf(path))
	}
	return old, next
}

// rewrite writes a file with those of the changes that succeed.
func rewrite(path string, changes []*UserChange) (*auth.Passwords, error) {
	unlock, err := files.Lock(path)
	if err != nil {
		return nil, err
	}
	defer unlock()
	e, err := auth.OpenEditor(path)
	if err != nil {
		return nil, err
	}
	hasChanged := false
	for _, c := range changes {
		c.err = c.edit(e)
		hasChanged = hasChanged || c.err == nil
	}
	if !hasChanged {
		return nil, nil //nolint:nilnil // Each change has its own error.
	}
	next, err := e.Passwords()
	if err != nil {
		return nil, err
	}
	if err := e.Save(); err != nil {
		return nil, err
	}
	return next, nil
}
