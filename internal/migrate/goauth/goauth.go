// Package goauth converts the options of the plugin mosquitto-go-auth, and its files, to those of
// Unio. It converts all or nothing: a part of the options could give more rights than the whole.
//
// go-auth asks its backends three questions, called checks: whether a user may log in, whether it
// is a superuser, and whether it may use a topic. One backend that says yes is enough. The option
// auth_compat makes Unio decide in the same way.
package goauth

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/uniomq/unio/config/mistake"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// An Option is a line of Mosquitto's configuration.
type Option struct {
	Name, Value string
	File        string
	Line        int
}

// A Setup is one plugin in Mosquitto's configuration.
type Setup struct {
	Plugin  Option   // the line that names the plugin's file
	Options []Option // its options, without the prefix auth_opt_
	Others  []Option // the other lines that hold for the same listeners
	// ReadFile reads a file that an option names.
	ReadFile func(path string) ([]byte, error)
}

// A Line is an option of Unio.
type Line struct {
	Option, Value string
	// Text is not nil if the option names a new file with this text. Value is then the name that
	// the file should get, and From is the file that it is made from.
	Text []byte
	From string
}

// A Result is what replaces a plugin.
type Result struct {
	Lines    []Line
	Obsolete []Option          // those of Setup.Others that Lines replace
	Notes    []mistake.Warning // what had no effect, and what will differ
}

// checks are the questions that a backend answers.
type checks struct{ user, superuser, acl bool }

// A backend is the result of converting one backend of go-auth.
type backend struct {
	link      string // its name in auth_chain
	lines     []Line // the options that it always needs
	login     []Line // those for logins; empty if it checks none
	rights    []Line // those for superusers and ACLs; empty if it has none
	allowsAll string // the missing option because of which it allows every topic to every user
}

// backendKinds has the backends that Unio has a counterpart for, with the prefix of their options.
var backendKinds = map[string]struct {
	prefix  string
	convert func(*converter, checks) backend
}{
	"files":    {"files", (*converter).files},
	"postgres": {"pg", (*converter).postgres},
	"mysql":    {"mysql", (*converter).mysql},
	"sqlite":   {"sqlite", (*converter).sqlite},
	"redis":    {"redis", (*converter).redis},
	"http":     {"http", (*converter).http},
	"ldap":     {"ldap", (*converter).ldap},
	"jwt":      {"jwt", (*converter).jwt},
}

// Convert returns what replaces the plugin, or else all reasons why nothing can.
func Convert(s Setup) (Result, mistake.Errors) {
	c := newConverter(s)
	c.names = commaList(c.need("backends"))
	var backends []backend
	for _, name := range c.names {
		kind, known := backendKinds[name]
		if !known {
			c.fail("backends", "Unio has no backend %s; an HTTP service can take its place", name)
			continue
		}
		backends = append(backends, kind.convert(c, c.checksOf(kind.prefix)))
	}
	c.checkNames()
	c.checkNeighbors()
	c.convertCache()
	if len(c.mistakes) == 0 {
		c.combine(backends)
	}
	if len(c.mistakes) > 0 {
		return Result{}, c.mistakes
	}
	c.noteLeftovers()
	return c.result, nil
}

// commaList splits a list as go-auth does.
func commaList(text string) []string {
	isComma := func(r rune) bool { return r == ',' }
	return strings.FieldsFunc(strings.ReplaceAll(text, " ", ""), isComma)
}

// checksOf returns the checks that a backend is registered for.
func (c *converter) checksOf(prefix string) checks {
	option := prefix + "_register"
	names := commaList(cmp.Or(c.take(option), "user,superuser,acl"))
	for _, name := range names {
		if name != "user" && name != "superuser" && name != "acl" {
			c.fail(option, "expected user, superuser or acl, not %q", name)
		}
	}
	disabled := c.isTrue("disable_superuser")
	return checks{
		user:      slices.Contains(names, "user"),
		superuser: slices.Contains(names, "superuser") && !disabled,
		acl:       slices.Contains(names, "acl"),
	}
}

// checkNames refuses the options that change a user's name, or choose a backend by it.
func (c *converter) checkNames() {
	if c.isTrue("use_clientid_as_username") {
		c.fail("use_clientid_as_username", "Unio does not take the client id as the user name")
	}
	// go-auth ignores the prefixes unless each backend has one.
	if !c.isTrue("check_prefix") || len(commaList(c.take("prefixes"))) != len(c.names) {
		return
	}
	if len(c.names) > 1 || c.isTrue("strip_prefix") || slices.Contains(c.names, "jwt") {
		c.fail("check_prefix", "Unio neither chooses a backend by a prefix of the user name, nor "+
			"removes one")
	}
}

// unrelatedPlugin matches the files of Mosquitto's plugins that decide nothing about logins.
var unrelatedPlugin = lazyregexp.New(
	`mosquitto_(persist_sqlite|sparkplug_aware|connection_state|message_timestamp|wildcard_temp)`)

// checkNeighbors refuses what Mosquitto asks instead of go-auth. Unio would ask both, and so allow
// more.
func (c *converter) checkNeighbors() {
	for _, o := range c.setup.Others {
		switch o.Name {
		case "acl_file":
			c.failAt(o, "with this file Mosquitto 2.0 never asks go-auth about topics; delete "+
				"this line, and move its rules into go-auth's ACLs")
		case "auth_plugin", "plugin", "global_plugin", "plugin_load":
			if !unrelatedPlugin.MatchString(o.Value) {
				c.failAt(o, "expected no other plugin for the listeners of go-auth, because Unio "+
					"cannot tell which of them decides")
			}
		}
	}
}

// defaultCacheSeconds is how long go-auth caches an answer.
const defaultCacheSeconds = 30

// convertCache keeps answers as long as go-auth does. Without a cache, go-auth asks about each
// message, which Unio never does.
func (c *converter) convertCache() {
	if slices.Equal(c.names, []string{"files"}) {
		return
	}
	const day = 86400
	logins, rights := 0, defaultCacheSeconds
	if c.isTrue("cache") {
		logins = c.seconds("auth_cache_seconds", defaultCacheSeconds, 0, day)
		rights = c.seconds("acl_cache_seconds", defaultCacheSeconds, 1, day)
	} else {
		c.add(Line{Option: "auth_cache_time_failed", Value: "0"})
	}
	c.add(Line{Option: "auth_cache_time", Value: strconv.Itoa(logins)},
		Line{Option: "auth_acl_refresh", Value: strconv.Itoa(rights)})
	c.note("backends", "a changed right reaches connected clients within %d seconds "+
		"(auth_acl_refresh), and nobody logs in while a backend fails", rights)
}

// combine adds the lines of all backends, and those that connect them.
func (c *converter) combine(backends []backend) {
	allowsAll := slices.IndexFunc(backends, func(b backend) bool { return b.allowsAll != "" })
	if allowsAll >= 0 {
		c.note("backends", "every user may use every topic, as with go-auth, because there is no "+
			"auth_opt_%s; the ACLs of other backends are left out", backends[allowsAll].allowsAll)
	} else if !slices.ContainsFunc(backends, func(b backend) bool { return b.rights != nil }) {
		c.fail("backends", "no backend has ACLs, so go-auth allows no topic to anybody")
	}
	chain := append([]string{"transport"}, c.ownPasswordFile(backends)...)
	for _, b := range backends {
		if allowsAll >= 0 {
			b.rights = nil
		}
		if b.login == nil && b.rights == nil {
			continue
		}
		if b.login != nil || b.link != passwordFile {
			if slices.Contains(chain, b.link) {
				c.fail("backends", "a listener can have only one backend of the kind %s", b.link)
			}
			chain = append(chain, b.link)
		}
		c.add(slices.Concat(b.lines, b.login, b.rights)...)
	}
	c.add(Line{Option: "auth_chain", Value: strings.Join(chain, " ")})
	c.addCommonLines()
}

// ownPasswordFile returns the link for Mosquitto's own password_file, if there is one.
func (c *converter) ownPasswordFile(backends []backend) []string {
	own, found := c.other(passwordFile)
	if !found {
		return nil
	}
	if slices.ContainsFunc(backends, func(b backend) bool { return b.login != nil }) {
		c.failAt(own, "with this file, it depends on Mosquitto's release whether go-auth's users "+
			"can log in; delete this line, or register go-auth's backends for acl only")
		return nil
	}
	return []string{passwordFile}
}

// addCommonLines adds what holds with all backends.
func (c *converter) addCommonLines() {
	c.add(Line{Option: "auth_compat", Value: "go-auth"})
	if special, _ := c.other("auth_plugin_deny_special_chars"); special.Value != "false" {
		c.add(Line{Option: "auth_deny_special_chars", Value: "true"})
	}
	c.add(Line{Option: "allow_anonymous", Value: "false"})
	for _, o := range c.setup.Others {
		switch o.Name {
		case "allow_anonymous", "listener_allow_anonymous":
			if o.Value != "false" {
				c.noteAt(o, "is now false, because go-auth refuses clients without a user name")
			}
			c.result.Obsolete = append(c.result.Obsolete, o)
		case "auth_plugin_deny_special_chars":
			c.result.Obsolete = append(c.result.Obsolete, o)
		}
	}
	c.noteAt(c.setup.Plugin, "go-auth is converted. A user name or client id with / + or # never "+
		"fills %%u or %%c; docs/permissions.md lists all differences")
}

func (c *converter) add(lines ...Line) {
	for _, l := range lines {
		if l.Value != "" {
			c.result.Lines = append(c.result.Lines, l)
		}
	}
}

// secret returns the line of an option that names a file with a secret. Without a secret, the line
// has no value.
func (c *converter) secret(option, text string) Line {
	if text == "" {
		return Line{Option: option}
	}
	return Line{
		Option: option, Value: strings.TrimSuffix(option, "_file"),
		Text: fmt.Appendln(nil, text), From: c.setup.Plugin.File,
	}
}
