package access

import (
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/files"
)

// ErrNoPasswordFile is the error for a file that no listener uses for passwords.
var ErrNoPasswordFile = errors.New("the configuration names no such password_file")

// passwordFiles are the password files in force.
type passwordFiles struct {
	log *slog.Logger

	// mu guards the fields below. It is held while a file is changed, so no login takes it.
	mu        sync.Mutex
	users     map[string]*auth.Passwords // The key of each map is the path.
	loaded    map[string]*loadedFile
	rewriters map[string]*files.Rewriter
	// rewritten has the stamps before and after the last rewrite, which both mean the same users.
	rewritten map[string][2]stamp
}

// ChangeUsers changes a password file as unio passwd does, and uses it at once. Nothing else is
// read again, so the rules that somebody is writing at the moment do not come into force. If the
// file would have a mistake, it stays as it is, and the error is a mistake.Errors. An error of
// change is returned as it is.
//
// The caller must then call Review.Users, and must not use another configuration meanwhile.
func (a *Access) ChangeUsers(path string, change func(auth.UserEditor) error) error {
	old, next, err := a.passwords.change(path, change)
	if err == nil {
		a.Authenticator.ReplacePasswords(old, next)
	}
	return err
}

// Users returns the users of a password file as it is on the disk.
func (a *Access) Users(path string) (*auth.Passwords, error) {
	p := &a.passwords
	p.mu.Lock()
	users, f := p.users[path], p.loaded[path]
	p.mu.Unlock()
	if users != nil && *f.loaded.Load() == stampOf(path) {
		return users, nil
	}
	return auth.LoadPasswords(path)
}

// use puts the files of a configuration in force.
func (p *passwordFiles) use(
	users map[string]*auth.Passwords, loaded *loadedFiles, shared files.Shared,
) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.users, p.loaded = users, loaded.byPath
	for path, inForce := range users {
		if inForce == nil {
			continue
		}
		p.followRewrite(path)
		if _, isShared := shared.Read(path); !isShared && inForce.HasAppendedChanges() {
			p.planRewrite(path, 0)
		}
	}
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

// change begins again if another program, which takes no lock, has changed the file meanwhile.
func (p *passwordFiles) change(
	path string, change func(auth.UserEditor) error,
) (old, next *auth.Passwords, err error) {
	const attempts = 5
	for range attempts {
		old, next, err = p.tryChange(path, change)
		if !errors.Is(err, files.ErrChanged) {
			break
		}
	}
	return old, next, err
}

func (p *passwordFiles) tryChange(
	path string, change func(auth.UserEditor) error,
) (old, next *auth.Passwords, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	old = p.users[path]
	if old == nil {
		return nil, nil, ErrNoPasswordFile
	}
	unlock, err := files.Lock(path)
	if err != nil {
		return nil, nil, err
	}
	defer unlock()
	now, isEdited := stampOf(path), false
	if now.size >= files.LargeSize && now == *p.loaded[path].loaded.Load() {
		next, isEdited, err = amendUsers(path, old, change)
		p.planRewrite(path, now.size)
	} else {
		next, err = editUsers(path, change)
	}
	if err != nil {
		return nil, nil, err
	}
	p.users[path] = next
	if !isEdited {
		p.loaded[path].use(stampOf(path))
	}
	return old, next, nil
}

// amendUsers appends a change. isEdited says that another program has changed the file meanwhile.
func amendUsers(
	path string, old *auth.Passwords, change func(auth.UserEditor) error,
) (next *auth.Passwords, isEdited bool, err error) {
	a := old.Amend()
	if err := change(a); err != nil {
		return nil, false, err
	}
	next, err = a.Save(path)
	if err != nil || !files.HasWriter(path) {
		return next, false, err
	}
	// That program may write back what it has read before. A change that stands twice acts once.
	if err := files.AwaitWriters(path); err != nil {
		return nil, true, err
	}
	next, err = a.Save(path)
	return next, true, err
}

func editUsers(path string, change func(auth.UserEditor) error) (*auth.Passwords, error) {
	e, err := auth.OpenEditor(path)
	if err != nil {
		return nil, err
	}
	if err := change(e); err != nil {
		return nil, err
	}
	next, err := e.Passwords()
	if err != nil {
		return nil, err
	}
	return next, e.Save()
}

// planRewrite is called with mu held.
func (p *passwordFiles) planRewrite(path string, size int64) {
	if p.rewriters == nil {
		p.rewriters, p.rewritten = map[string]*files.Rewriter{}, map[string][2]stamp{}
	}
	if p.rewriters[path] == nil {
		p.rewriters[path] = &files.Rewriter{Rewrite: func() error {
			err := p.rewrite(path)
			if err != nil {
				p.log.Warn("The password file could not be rewritten, so other programs do not " +
					"see its last changes yet: " + err.Error())
			}
			return err
		}}
	}
	p.rewriters[path].Plan(size)
}

// rewrite replaces the appended changes of a file by ordinary lines.
func (p *passwordFiles) rewrite(path string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	unlock, err := files.Lock(path)
	if err != nil {
		return err
	}
	defer unlock()
	before := stampOf(path)
	if before == (stamp{}) || before == p.rewritten[path][1] {
		return nil
	}
	e, err := auth.OpenEditor(path)
	if err != nil || !e.HasFolded() {
		return err
	}
	if err := e.Save(); err != nil {
		return err
	}
	p.rewritten[path] = [2]stamp{before, stampOf(path)}
	p.followRewrite(path)
	return nil
}

// followRewrite keeps a rewritten file from counting as stale. It is called with mu held.
func (p *passwordFiles) followRewrite(path string) {
	stamps, ok := p.rewritten[path]
	if f := p.loaded[path]; ok && f != nil && *f.loaded.Load() == stamps[0] {
		f.use(stamps[1])
	}
}

// close completes all files. They are whole for Unio also if that fails, which the log tells.
func (p *passwordFiles) close() {
	p.mu.Lock()
	rewriters := slices.Collect(maps.Values(p.rewriters))
	p.mu.Unlock()
	for _, r := range rewriters {
		_ = r.Close()
	}
}
