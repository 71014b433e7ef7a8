// Package firstlogin creates the first users and the first operator of a broker from secrets in its
// environment, so that a container starts closed. It never changes logins that exist.
//
// The users become those of the console, which the store keeps and a cluster shares. So no file
// must be writable.
package firstlogin

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/part"
)

// Part is the part of a server that creates the first logins. It starts after the Console.
type Part struct {
	log       *slog.Logger
	console   *access.Console
	operators *accounts.Accounts

	isRead          bool
	users, operator secret // Start forgets them.
}

// New returns the Part of a server. A caller that only calls Prepare may pass nil for everything.
func New(log *slog.Logger, console *access.Console, operators *accounts.Accounts) *Part {
	return &Part{log: log, console: console, operators: operators}
}

// Prepare implements part.Part. It reads the secrets only for the start, while the process may
// still be root.
func (p *Part) Prepare(*config.Config) (part.Prepared, error) {
	if p.isRead {
		return part.Prepared{}, nil
	}
	var mistakes config.Errors
	read := func(from source) secret {
		s, err := from.read()
		if err != nil {
			mistakes = append(mistakes, &config.Error{Option: s.variable, Msg: err.Error()})
		}
		return s
	}
	users, operator := read(userSource), read(operatorSource)
	if len(mistakes) > 0 {
		return part.Prepared{}, mistakes
	}
	return part.Prepared{Use: func() { p.isRead, p.users, p.operator = true, users, operator }}, nil
}

// Start implements part.Part.
func (p *Part) Start() error {
	users, operator := p.users, p.operator
	p.users, p.operator = secret{}, secret{}
	if len(users.logins) > 0 {
		if err := p.offerUsers(users); err != nil {
			return fmt.Errorf("%s: %w", users.variable, err)
		}
	}
	if len(operator.logins) > 0 {
		if err := p.offerOperator(operator); err != nil {
			return fmt.Errorf("%s: %w", operator.variable, err)
		}
	}
	return nil
}

// Close implements part.Part.
func (*Part) Close(context.Context) error { return nil }

// errHasUsers ends a change of the users, if another node has created them meanwhile.
var errHasUsers = errors.New("there are users")

// offerUsers creates the users if there are none, and otherwise warns about those that differ.
func (p *Part) offerUsers(s secret) error {
	known, err := p.console.AllUsers()
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(known, func(users *auth.Passwords) bool { return users.Len() > 0 }) {
		if err := p.createUsers(s); !errors.Is(err, errHasUsers) {
			return err
		}
		return nil
	}
	var differing []string
	for _, l := range s.logins {
		accepts := func(users *auth.Passwords) bool {
			return users.Has(l.name) && users.Verify(l.name, []byte(l.password))
		}
		if !slices.ContainsFunc(known, accepts) {
			differing = append(differing, fmt.Sprintf("line %d", l.line))
		}
	}
	if len(differing) > 0 {
		p.log.Warn(s.variable + " differs from the broker's users in " +
			strings.Join(differing, ", ") + ". It is used only while there is no user: change " +
			"users in the console, or with 'unio user'.")
	}
	return nil
}

func (p *Part) createUsers(s secret) error {
	if !p.console.TakesUsers() {
		return fmt.Errorf("%w. Give the listeners one password_file, which may be empty",
			access.ErrNoListener)
	}
	hashes := make([]*auth.Hash, len(s.logins))
	for i, l := range s.logins {
		hash, err := l.hash()
		if err != nil {
			return err
		}
		hashes[i] = hash
	}
	err := p.console.ChangeUsers(func(e *auth.Editor) error {
		users, err := e.Passwords()
		if err != nil {
			return err
		}
		if users.Len() > 0 {
			return errHasUsers
		}
		for i, l := range s.logins {
			if _, err := e.Set(l.name, hashes[i]); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		p.log.Info(fmt.Sprintf("Users created from %s: %d.", s.variable, len(s.logins)))
	}
	return err
}

// offerOperator creates the operator if there is none, and otherwise warns if it differs.
func (p *Part) offerOperator(s secret) error {
	l := s.logins[0]
	if len(p.operators.Users()) == 0 {
		hash, err := l.hash()
		if err != nil {
			return err
		}
		isAdded, err := p.operators.AddFirst(l.name, hash)
		if isAdded {
			p.log.Info("The first operator was created from " + s.variable + ".")
		}
		return err
	}
	operator, _ := p.operators.User(l.name) // An unknown operator has no hash.
	hash, err := auth.ParseHash(operator.Hash)
	if err != nil || !hash.Matches([]byte(l.password)) {
		p.log.Warn(s.variable + " differs from the broker's operators. It is used only while " +
			"there is no operator: change operators in the console, or with 'unio admin user'.")
	}
	return nil
}

func (l login) hash() (*auth.Hash, error) {
	return auth.NewHash(auth.Argon2id, 0, []byte(l.password))
}
