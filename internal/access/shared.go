package access

import (
	"errors"
	"slices"

	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/dynsec"
	"github.com/uniomq/unio/internal/part"
)

// The functions in this file are about files that all machines of a cluster share. They change
// while the configuration stays.

// passwordOption is the option that names a password file. Those of other files are in security.go.
const passwordOption = "password_file"

// CheckFile returns what is wrong with the text of a file that an option names.
func CheckFile(option, path string, text []byte) (err error) {
	switch option {
	case passwordOption:
		_, err = auth.ParsePasswords(path, text)
	case aclOption, rulesOption:
		_, err = ruleFile{option, path}.parse(text)
	default:
		err = dynsec.Check(path, text)
	}
	return err
}

// UseFile replaces the text of a password_file, an acl_file or a rules_file, and changes nothing
// else. The caller must then call Review.Users or Review.Rules, and must not use another
// configuration meanwhile.
func (a *Access) UseFile(option, path string, text []byte) error {
	if option == passwordOption {
		next, err := auth.ParsePasswords(path, text)
		if err != nil {
			return err
		}
		if old := a.passwords.replace(path, next); old != nil {
			a.Authenticator.ReplacePasswords(old, next)
		}
		return nil
	}
	file := ruleFile{option, path}
	f, err := file.parse(text)
	if err == nil {
		a.dynamic.replace(file, f.Compile())
	}
	return err
}

// replace replaces the rules of a file.
func (d *dynamicSecurity) replace(file ruleFile, next *acl.Rules) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.current == nil || d.current.files[file] == nil {
		return
	}
	old := d.current.files[file]
	d.current.files[file] = next
	for listener, rules := range d.current.acl.Listeners {
		if i := slices.Index(rules, old); i >= 0 {
			rules = slices.Clone(rules) // the old ones may be in use
			rules[i] = next
			d.current.acl.Listeners[listener] = rules
		}
	}
	d.acl.Set(d.current.rules(d.extra))
}

// ShareUsers is ChangeUsers for all machines of a cluster. shared is false if they do not share the
// file.
func (a *Access) ShareUsers(
	path string, change func(*auth.Editor) error,
) (shared bool, err error) {
	return a.shared.Change(path, func(text []byte) ([]byte, error) {
		e := auth.EditText(path, text)
		if err := change(e); err != nil {
			return nil, err
		}
		_, err := e.Passwords()
		return e.Text(), err
	})
}

// Rules disconnects the clients that would no longer be accepted, and ends the subscriptions that
// the rules do not allow any more, after they have changed.
func (r *Review) Rules(explain bool) {
	r.Users(explain)
	r.recheckRules()
}

// LoadBans returns the part that reads the bans. It starts after the broker and the cluster.
func (r *Review) LoadBans() part.Part {
	return part.Starter(func() error {
		r.access.Imposed.AgeOf = r.broker.AgeOf
		return r.access.Imposed.Load(r.broker.Store())
	})
}

// Banned disconnects the clients that an operator has banned on another machine.
func (r *Review) Banned() {
	for _, c := range r.broker.Clients() {
		if b := r.access.Imposed.Find(auth.LoginOf(c)); b != nil {
			r.broker.DisconnectClient(c, errors.New(b.String()))
		}
	}
}
