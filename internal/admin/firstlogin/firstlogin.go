// Package firstlogin creates the first users and the first operator of a broker from secrets in its
// environment, so that a container starts closed. It never changes logins that exist, and uses
// each secret only once, so that a login that was removed does not come back.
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

// offerUsers creates the users if there never were any, and otherwise warns of those that differ.
func (p *Part) offerUsers(s secret) error {
	known, err := p.console.AllUsers()
	if err != nil {
		return err
	}
	hasUsers := slices.ContainsFunc(known, func(u *auth.Passwords) bool { return u.Len() > 0 })
	if !hasUsers && !p.console.IsSpent(access.FirstUsers) {
		if err := p.createUsers(s); !errors.Is(err, access.ErrSecretSpent) {
			return err
		}
		return nil // Another node has created them meanwhile.
	}
	p.spend(access.FirstUsers, s)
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
			strings.Join(differing, ", ") + ". It is used only for a broker that has never had " +
			"a user: change users in the console, or with 'unio user'.")
	}
	return nil
}

// spend only warns of a failure, because a node must be able to start without a quorum.
func (p *Part) spend(kind access.Secret, s secret) {
	if err := p.console.Spend(kind); err != nil {
		p.log.Warn(fmt.Sprintf("The broker could not record that %s must not be used again, "+
			"which the next start tries again: %v", s.variable, err))
	}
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
	err := p.console.AddFirstUsers(func(e *auth.Editor) error {
		if err := s.checkQuotes(); err != nil {
			return err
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
		p.warnOfJoinedLogins(s, "unio user")
	}
	return err
}

// warnOfJoinedLogins names the lines that seem to have several logins, and a command to mend it.
func (p *Part) warnOfJoinedLogins(s secret, command string) {
	for _, l := range s.logins {
		if furtherLogin.MatchString(l.password) {
			p.log.Warn(fmt.Sprintf("%s, line %d: the password looks like further logins, but all "+
				"after the first colon has become one password. Each login needs a line of its "+
				"own. The secret is not used again, so correct the logins with '%s'.",
				s.variable, l.line, command))
		}
	}
}

// offerOperator creates the operator if there never was one, and otherwise warns if it differs.
func (p *Part) offerOperator(s secret) error {
	l := s.logins[0]
	if len(p.operators.Users()) == 0 && !p.console.IsSpent(access.FirstOperator) {
		return p.createOperator(s)
	}
	p.spend(access.FirstOperator, s)
	operator, _ := p.operators.User(l.name) // An unknown operator has no hash.
	hash, err := auth.ParseHash(operator.Hash)
	if err != nil || !hash.Matches([]byte(l.password)) {
		p.log.Warn(s.variable + " differs from the broker's operators. It is used only for a " +
			"broker that has never had an operator: change operators in the console, or with " +
			"'unio admin user'.")
	}
	return nil
}

func (p *Part) createOperator(s secret) error {
	if err := s.checkQuotes(); err != nil {
		return err
	}
	l := s.logins[0]
	hash, err := l.hash()
	if err != nil {
		return err
	}
	isAdded, err := p.operators.AddFirst(l.name, hash)
	if err != nil {
		return err
	}
	p.spend(access.FirstOperator, s)
	if isAdded {
		p.log.Info("The first operator was created from " + s.variable + ".")
		p.warnOfJoinedLogins(s, "unio admin user")
	}
	return nil
}

func (l login) hash() (*auth.Hash, error) {
	return auth.NewHash(auth.Argon2id, 0, []byte(l.password))
}
