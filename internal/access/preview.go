package access

import (
	"errors"
	"slices"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/files"
)

// ReadRules reads the ACL and rules files of a configuration from the disk, without putting them in
// force.
func ReadRules(cfg *config.Config) (acl.Options, error) {
	s, read := new(security), ruleFiles{}
	fromDisk := &opener{dry: true}
	fromDisk.options.Shared = files.Alone{}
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
	add(auth.ParsePasswords(ConsoleFile, []byte(c.Users())))
	open := c.review.access.dynamic.opener()
	for _, l := range cfg.Listeners {
		if l.PasswordFile != "" {
			add(open.passwords(l.PasswordFile))
		}
	}
	slices.Sort(names)
	return slices.Compact(names), failures
}
