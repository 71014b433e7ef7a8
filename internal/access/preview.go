package access

import (
	"errors"
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/files"
)

// diskOpener returns an opener that reads the files of this node, and creates none.
func diskOpener() *opener {
	o := &opener{dry: true}
	o.options.Shared = files.Alone{}
	return o
}

// ReadRules reads the ACL and rules files of a configuration from the disk, without putting them in
// force.
func ReadRules(cfg *config.Config) (acl.Options, error) {
	s, read := new(security), ruleFiles{}
	fromDisk := diskOpener()
	o := acl.Options{Listeners: map[string][]*acl.Rules{}}
	for _, l := range cfg.Listeners {
		for _, f := range filesOf(l) {
			if err := s.loadRules(fromDisk, read, f); err != nil {
				return o, err
			}
		}
		o.Listeners[l.Name()] = read.of(l)
	}
	return o, nil
}

// LocksOut returns a function that says why a configuration would refuse a client that may connect
// now, or returns "". Of the client's password it knows only whether there is none.
func (c *Console) LocksOut(cfg *config.Config) (func(*broker.Client, bool) string, error) {
	a := c.review.access
	s, err := loadSecurity(cfg, nil, diskOpener())
	if err != nil {
		return nil, err
	}
	defer s.discard()
	for _, dynamic := range s.dynsec {
		if dynamic == nil {
			return nil, errors.New("the file of dynamic security does not exist yet")
		}
	}
	if users := c.Users(); users != "" {
		s.auth.Extra, err = auth.ParsePasswords(ConsoleFile, []byte(users))
		if err != nil {
			return nil, err
		}
	}
	s.auth.Gate, s.auth.Screen = a.Gate, c
	s.offerExtra()
	next := auth.New(s.auth)
	return func(client *broker.Client, sendsNoPassword bool) string {
		now, decidesNow := a.Authenticator.Foresee(client)
		// A client that has logged in although no password decides has used a certificate or a key.
		if now != nil && (now.Code != 0 || client.LoggedIn) {
			return ""
		}
		then, decidesThen := next.Foresee(client)
		if sendsNoPassword && needsPassword(decidesThen) && !needsPassword(decidesNow) {
			return "the client sends no password"
		}
		if then == nil || then.Code == 0 {
			return ""
		}
		return then.Said[len(then.Said)-1].Answer.Reason
	}, nil
}

// needsPassword reports whether a backend is known to accept nobody without a password.
func needsPassword(backend string) bool {
	return backend == auth.PasswordFileName || backend == DynamicSecurityName
}

// UserNames returns the users of the console and of the password files of a configuration, sorted.
// If it cannot read a file, it returns the users of the others and an error.
func (c *Console) UserNames(cfg *config.Config) (names []string, failures error) {
	add := func(users *auth.Passwords, err error) {
		if err != nil {
			failures = errors.Join(failures, err)
			return
		}
		names = append(names, users.Names()...)
	}
	names = c.Names()
	open := c.review.access.dynamic.opener()
	for _, l := range cfg.Listeners {
		if l.PasswordFile != "" {
			add(open.passwords(l.PasswordFile))
		}
	}
	slices.Sort(names)
	return slices.Compact(names), failures
}
