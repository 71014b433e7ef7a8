package homeassistant

import (
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
)

// The users for Home Assistant itself, and for other apps.
const (
	coreUser = "homeassistant"
	appsUser = "addons"
)

type login struct {
	Username  string `json:"username"`
	Password  string `json:"password"`
	PreHashed bool   `json:"password_pre_hashed"`
}

func (l *login) hash() (*auth.Hash, error) {
	if l.Password == "" {
		return nil, errors.New("expected a password")
	}
	if !l.PreHashed {
		return auth.NewHash(auth.Argon2id, 0, []byte(l.Password))
	}
	hash, err := auth.ParseHash(strings.TrimSpace(l.Password))
	if err != nil {
		// The parser's advice is about password files.
		return nil, errors.New("with password_pre_hashed, expected a hash such as " +
			"PBKDF2$sha512$ITERATIONS$SALT$HASH")
	}
	return hash, nil
}

const stateVersion format.Version = 1

// state is what the app remembers.
type state struct {
	Passwords map[string]string `json:"passwords"` // of coreUser and appsUser
	Logins    []string          `json:"logins"`    // other users are from the console
}

func readState(path string) (*state, error) {
	s := &state{Passwords: map[string]string{coreUser: rand.Text(), appsUser: rand.Text()}}
	text, err := files.Read(path, files.MaxText)
	if err == nil {
		err = stateVersion.Unmarshal(text, s)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return s, nil
}

// writeUsers updates the password file and the state. It returns the passwords of coreUser and
// appsUser, as far as they are known.
func (a *app) writeUsers(logins []login) (passwords map[string]string, err error) {
	s, err := readState(a.data("app.json"))
	if err != nil {
		return nil, err
	}
	users, err := auth.OpenOrNewEditor(a.data("passwd"))
	if err != nil {
		return nil, err
	}
	for _, name := range s.Logins {
		users.Delete(name)
	}
	s.Logins = nil
	add := func(l login) error {
		hash, err := l.hash()
		if err != nil {
			return err
		}
		if _, err := users.Set(l.Username, hash); err != nil {
			return err
		}
		s.Logins = append(s.Logins, l.Username)
		return nil
	}
	passwords = maps.Clone(s.Passwords)
	for _, l := range a.lastOfEachName(logins) {
		if err := add(l); err != nil {
			a.warn("the option logins: user %q is left out: %v", l.Username, err)
		} else if _, reserved := passwords[l.Username]; reserved {
			passwords[l.Username] = a.passwordToAnnounce(l)
		}
	}
	for name, password := range s.Passwords {
		if slices.Contains(s.Logins, name) {
			continue
		}
		if err := add(login{Username: name, Password: password}); err != nil {
			return nil, err
		}
	}
	text, err := stateVersion.Marshal(s)
	if err != nil {
		return nil, err
	}
	if err := users.Save(); err != nil {
		return nil, err
	}
	return passwords, files.Replace(a.data("app.json"), text)
}

// lastOfEachName returns the logins that count. As in Mosquitto's app, a later one replaces an
// earlier one with the same name.
func (a *app) lastOfEachName(logins []login) (unique []login) {
	positions := make(map[string]int)
	for _, l := range logins {
		if i, seen := positions[l.Username]; seen {
			a.warn("the option logins has user %q twice: the later password counts", l.Username)
			unique[i] = l
			continue
		}
		positions[l.Username] = len(unique)
		unique = append(unique, l)
	}
	return unique
}

// passwordToAnnounce returns the password of a login that has the name of coreUser or appsUser.
// Such a login replaces that user, because devices and ACL files depend on its name.
func (a *app) passwordToAnnounce(l login) string {
	if l.PreHashed {
		a.warn("the option logins: user %q cannot be announced to Home Assistant or its apps, "+
			"since its password is hashed: rename it, or enter its login there", l.Username)
		return ""
	}
	fmt.Fprintf(a.log, "Warning: the app itself needs the user %q, so it announces the password "+
		"from the option logins to Home Assistant or its apps.\n", l.Username)
	return l.Password
}
