package access

import (
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/devicelines"
	"github.com/uniomq/unio/internal/lib/clusterlevel"
)

// This file keeps others from using the names that the console has, or has had. That is no job for
// rules: their text has a limit, operators replace it, and an earlier line could allow the login.

// knownNames has the names of one version of the Document, in the form that logins need.
type knownNames struct {
	passwords *auth.Passwords // It is nil before the first Document is in force.
	removed   []string
	keys      map[string]string
}

func (n *knownNames) hasPassword(name string) bool {
	return n.passwords != nil && n.passwords.Has(name)
}

func (n *knownNames) isRemoved(name string) bool {
	_, found := slices.BinarySearch(n.removed, name)
	return found
}

// IsRemoved reports whether a name has had a user, and is refused until it has one again.
func (c *Console) IsRemoved(name string) bool { return c.names.Load().isRemoved(name) }

// HasUser reports whether the console has a password or a certificate for a name.
func (c *Console) HasUser(name string) bool {
	known := c.names.Load()
	return known.hasPassword(name) || known.keys[name] != ""
}

// Names returns the users with a password or a certificate, sorted.
func (c *Console) Names() (names []string) {
	known := c.names.Load()
	if known.passwords != nil {
		names = slices.Clone(known.passwords.Names())
	}
	for name, key := range known.keys {
		if key != "" {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// RefusesName returns why a client may not have its username, or "". backend has accepted the
// client, and is empty if none has. A backend with users of its own decides alone, because the name
// was added there.
func (c *Console) RefusesName(client *broker.Client, backend string) (why string) {
	if client.Tenant != nil || backend != "" && backend != auth.TransportName {
		return ""
	}
	known, name := c.names.Load(), client.Username
	if known.isRemoved(name) {
		return "the user was removed, and its name is refused until it is added again"
	}
	switch {
	case backend != "":
		return ""
	case known.keys[name] != "":
		return "the user logs in with a certificate"
	case known.hasPassword(name) && c.review.access.Authenticator.TakesExtra(client.Listener):
		return "the user was added during the login"
	}
	return ""
}

// RefusesCertificate returns why a client may not log in with its certificate, or "". The name of a
// user with a certificate belongs to one key, which a renewal of the certificate keeps.
func (c *Console) RefusesCertificate(client *broker.Client) (why string) {
	t := client.Transport
	if client.Tenant != nil || t == nil {
		return ""
	}
	key, isOfUser := c.names.Load().keys[t.CommonName]
	switch {
	case !isOfUser:
		return ""
	case key == "":
		return "the certificate's user was removed, or has got a password"
	case t.Certificate == nil:
		return "a proxy has ended TLS, so the key of the user's certificate cannot be checked"
	case t.Certificate.Key != key:
		return "the certificate has another key than the one that its user was added with"
	case t.Username != t.CommonName:
		return "the certificate of an added device needs a listener with use_identity_as_username"
	}
	return ""
}

// hasOldNodes reports whether the broker is in a cluster with nodes that know only the passwords
// and the rules of the Document, and drop its other fields when they change it.
func (c *Console) hasOldNodes() bool {
	level := c.Level()
	return level != 0 && level < clusterlevel.ConsoleNames
}

// settleNames ends a change of the Document. A name that has a user is not removed, and a password
// replaces a certificate. The names that lines of release 0.6.0 refuse are added to Removed.
func (c *Console) settleNames(m *managed, hasOldNodes bool) error {
	passwords, err := auth.ParsePasswords(ConsoleFile, []byte(m.Users))
	if err != nil {
		return err
	}
	needsLines := hasOldNodes && c.mayStopChecking()
	m.Rules = devicelines.WithoutKeepOuts(m.Rules, func(name string) bool {
		m.Removed = append(m.Removed, name)
		return !needsLines || passwords.Has(name)
	})
	for name := range m.Keys {
		if passwords.Has(name) {
			m.Keys[name] = ""
		}
	}
	slices.Sort(m.Removed)
	m.Removed = slices.DeleteFunc(slices.Compact(m.Removed),
		func(name string) bool { return passwords.Has(name) || m.Keys[name] != "" })
	return nil
}

// mayStopChecking reports whether the broker accepts any username while the console has no user.
func (c *Console) mayStopChecking() bool {
	return len(c.review.access.passwords.all()) == 0 && c.TakesUsers()
}

// hasNeedlessLines reports whether the rules refuse names by lines that settleNames would remove.
func (c *Console) hasNeedlessLines(rules string) bool {
	hasLines := devicelines.WithoutKeepOuts(rules, func(string) bool { return true }) != rules
	return hasLines && (!c.hasOldNodes() || !c.mayStopChecking())
}
