package homeassistant

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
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
	// mosquitto-go-auth has Mosquitto's fields after another prefix
	return auth.ParseHash(strings.Replace(l.Password, "PBKDF2$sha512$", "$7$", 1))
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

// writeUsers updates the password file and the state.
func (a *app) writeUsers(logins []login) (*state, error) {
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
	for name, password := range s.Passwords {
		logins = append(logins, login{Username: name, Password: password})
	}
	for _, l := range logins {
		h, err := l.hash()
		if slices.Contains(s.Logins, l.Username) {
			err = errors.New("the name is reserved, or is there twice")
		}
		if err == nil {
			_, err = users.Set(l.Username, h)
		}
		if err != nil {
			return nil, fmt.Errorf("the option logins: user %q: %w", l.Username, err)
		}
		s.Logins = append(s.Logins, l.Username)
	}
	text, err := stateVersion.Marshal(s)
	if err = cmp.Or(err, users.Save()); err != nil {
		return nil, err
	}
	return s, files.Replace(a.data("app.json"), text)
}
