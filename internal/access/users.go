package access

import (
	"errors"

	"github.com/uniomq/unio/internal/access/auth"
)

// ErrNoPasswordFile is the error for a file that no listener uses for passwords.
var ErrNoPasswordFile = errors.New("the configuration names no such password_file")

// ChangeUsers changes a password file as unio passwd does, and uses it at once. Nothing else is
// read again, so the rules that somebody is writing at the moment do not come into force. If the
// file would have a mistake, it stays as it is, and the error is a mistake.Errors. An error of
// change is returned as it is.
//
// The caller must then call Review.Users, and must not use another configuration meanwhile.
func (a *Access) ChangeUsers(path string, change func(*auth.Editor) error) error {
	old := a.users[path]
	if old == nil {
		return ErrNoPasswordFile
	}
	e, err := auth.OpenEditor(path)
	if err != nil {
		return err
	}
	if err := change(e); err != nil {
		return err
	}
	next, err := e.Passwords()
	if err != nil {
		return err
	}
	if err := e.Save(); err != nil {
		return err
	}
	a.Authenticator.ReplacePasswords(old, next)
	a.users[path] = next
	a.loaded.Load().byPath[path].use(stampOf(path))
	return nil
}
