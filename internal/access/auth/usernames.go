package auth

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/uniomq/unio/config"
)

// A UsernameDropper is a Backend that may answer with Answer.DropsUsername.
type UsernameDropper interface {
	// UnprovedUsername describes the last such login and the remedy. It is empty if there was none
	// lately.
	UnprovedUsername() string
}

// UsernameProblems describes the user names that do not work as an operator may expect: those that
// a login has not proved, and those of users who cannot log in. Each text is empty if there is no
// such name.
func (a *Authenticator) UsernameProblems() (unproved, unreachable string) {
	g := a.use()
	defer g.users.Done()
	var lists []*Passwords
	for _, name := range slices.Sorted(maps.Keys(g.Listeners)) {
		l := g.Listeners[name]
		for _, b := range l.Chain {
			if d, ok := b.(UsernameDropper); ok && unproved == "" {
				unproved = d.UnprovedUsername()
			}
		}
		if l.Tenants.Kind == config.TenantByUser {
			lists = append(lists, l.Passwords, g.Extra)
		}
	}
	for _, users := range lists {
		if err := g.firstUnreachable(users); err != nil {
			return unproved, err.Error()
		}
	}
	return unproved, ""
}

// firstUnreachable returns the error about the first of some users who cannot log in. users may be
// nil.
func (g *generation) firstUnreachable(users *Passwords) error {
	if users == nil {
		return nil
	}
	file := users
	if users == g.Extra {
		file = nil
	}
	separators := g.separatorsOf(file)
	for _, name := range users.Names() {
		if err := checkSeparators(separators, name); err != nil {
			return err
		}
	}
	return nil
}

// CheckReachable returns an error if each listener with the users of a password file takes the end
// of a name for a tenant. With nil for file, it checks one of the extra users.
func (a *Authenticator) CheckReachable(file *Passwords, name string) error {
	g := a.use()
	defer g.users.Done()
	return checkSeparators(g.separatorsOf(file), name)
}

// separatorsOf returns what separates users from tenants at the listeners that have a password
// file, or the extra users for nil. It returns nil if one of them leaves user names whole.
func (g *generation) separatorsOf(file *Passwords) (separators []string) {
	for _, l := range g.Listeners {
		switch {
		case file == nil && !l.TakesExtra, file != nil && l.Passwords != file:
		case l.Tenants.Kind != config.TenantByUser:
			return nil
		default:
			separators = append(separators, l.Tenants.Value)
		}
	}
	slices.Sort(separators)
	return separators
}

// checkSeparators returns an error if there are separators, and each finds a tenant in a name.
func checkSeparators(separators []string, name string) error {
	for _, separator := range separators {
		if _, tenant, _ := strings.CutLast(name, separator); tenant == "" {
			return nil
		}
	}
	if len(separators) == 0 {
		return nil
	}
	_, tenant, _ := strings.CutLast(name, separators[0])
	return fmt.Errorf("the user %.100q cannot log in, because 'tenant_from user:%s' takes %.100q "+
		"for its tenant: choose a name without %[2]s, or add the user to a tenant with "+
		"'unio tenant user set'", name, separators[0], tenant)
}
