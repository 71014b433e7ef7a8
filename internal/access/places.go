package access

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/auth"
)

// DynamicSecurityName is the backend of the clients of dynamic security.
const DynamicSecurityName = "dynamic_security"

// A UserPlace is where a username has a login.
type UserPlace struct {
	Backend string `json:"backend" doc:"password_file, dynamic_security, or another name of auth_chain"`
	File    string `json:"file,omitempty" doc:"the file of the first two, or (console)"`
}

// String returns the place as a part of a sentence.
func (p UserPlace) String() string {
	switch {
	case p.File == ConsoleFile:
		return "the console"
	case p.Backend == DynamicSecurityName:
		return "dynamic security"
	case p.File != "":
		return p.File
	}
	return "the backend " + p.Backend
}

// UserPlaces is what the broker can find out about a username.
type UserPlaces struct {
	Places  []UserPlace `json:"places" nullable:"false"`
	Device  bool        `json:"device" doc:"the console's rules have the lines of an added device with this name"`
	Unasked []string    `json:"unasked" nullable:"false" doc:"the backends that tell nothing about a name without its password"`
	Failed  []string    `json:"failed" nullable:"false" doc:"the backends that have not answered, each with its error"`
}

// String names the places in a sentence.
func (p *UserPlaces) String() string {
	names := make([]string, len(p.Places))
	for i, place := range p.Places {
		names[i] = place.String()
	}
	return strings.Join(names, " and ")
}

// FindUser asks everything that has logins, apart from tenants, about a username. It reads the
// password files as they are on the disk, and may wait for servers.
func (c *Console) FindUser(ctx context.Context, cfg *config.Config, name string) *UserPlaces {
	found := &UserPlaces{
		Places: []UserPlace{}, Device: c.IsDevice(name), Unasked: []string{}, Failed: []string{},
	}
	a := c.review.access
	if c.HasUser(name) {
		found.note(UserPlace{auth.PasswordFileName, ConsoleFile}, true, nil)
	}
	inForce := a.passwords.all()
	for _, path := range slices.Sorted(maps.Keys(inForce)) {
		users, err := a.CurrentUsers(path)
		found.note(UserPlace{auth.PasswordFileName, path}, err == nil && users.Has(name), err)
	}
	dynamic := a.Dynamic()
	for _, listener := range slices.Sorted(maps.Keys(dynamic)) {
		if s := dynamic[listener]; s != nil {
			found.note(UserPlace{DynamicSecurityName, s.Path()}, s.HasClient(name), nil)
		}
	}
	others := a.Authenticator.FindUser(ctx, name, auth.PasswordFileName, DynamicSecurityName)
	for _, f := range others {
		found.note(UserPlace{Backend: f.Backend}, f.Exists, f.Err)
	}
	takesNames := func(l config.Listener) bool {
		return l.IdentityAsUsername || l.SubjectAsUsername
	}
	if slices.ContainsFunc(cfg.Listeners, takesNames) {
		found.note(UserPlace{Backend: auth.TransportName}, false, auth.ErrNoDirectory)
	}
	return found
}

// WithoutLogin returns those of some usernames that FindUser finds nowhere, once this node has the
// changes that its cluster has made so far.
func (c *Console) WithoutLogin(
	ctx context.Context, cfg *config.Config, names []string,
) ([]string, error) {
	if err := c.document.CatchUp(); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Clone(names),
		func(name string) bool { return len(c.FindUser(ctx, cfg, name).Places) > 0 }), nil
}

// note adds what a place has said, unless another listener's copy of it has said the same.
func (p *UserPlaces) note(place UserPlace, exists bool, err error) {
	switch {
	case errors.Is(err, auth.ErrNoDirectory):
		p.Unasked = appendNew(p.Unasked, place.Backend)
	case err != nil:
		p.Failed = appendNew(p.Failed, fmt.Sprintf("%s: %.300s", place, err))
	case exists:
		p.Places = appendNew(p.Places, place)
	}
}

func appendNew[T comparable](all []T, next T) []T {
	if slices.Contains(all, next) {
		return all
	}
	return append(all, next)
}

// CurrentUsers returns the users of a password file as the cluster or the disk has them.
func (a *Access) CurrentUsers(path string) (*auth.Passwords, error) {
	if text, isShared := a.shared.Read(path); isShared {
		return auth.ParsePasswords(path, text)
	}
	return a.Users(path)
}
