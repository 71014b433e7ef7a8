package goauth

import (
	"cmp"
	"fmt"
	"net"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/uniomq/unio/config/mistake"
	"github.com/uniomq/unio/internal/lib/hasher"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// authPlugOption matches options that only mosquitto-auth-plug has. That older plugin has the
// option backends, too, but other rules.
var authPlugOption = lazyregexp.New(`^(host|port|dbname|dbpath|user|pass|userquery|superquery|` +
	`aclquery|sqliteuserquery|password_file|acl_file|superusers|anonusername|http_ip|` +
	`http_hostname|redis_userquery|redis_aclquery|ldap_uri|binddn|cdbname|\w*cacheseconds)$`)

// IsGoAuth reports whether the plugin is mosquitto-go-auth, by its file's name or by its options.
func (s Setup) IsGoAuth() bool {
	name := strings.ToLower(path.Base(strings.ReplaceAll(s.Plugin.Value, `\`, "/")))
	if strings.Contains(name, "go-auth") {
		return true
	}
	if strings.HasPrefix(strings.ReplaceAll(name, "_", "-"), "auth-plug.") {
		return false
	}
	namesBackends := func(o Option) bool { return o.Name == "backends" }
	isOfAuthPlug := func(o Option) bool { return authPlugOption.MatchString(o.Name) }
	return slices.ContainsFunc(s.Options, namesBackends) &&
		!slices.ContainsFunc(s.Options, isOfAuthPlug)
}

// A converter reads the options of one Setup, and collects the result.
type converter struct {
	setup    Setup
	options  map[string]Option // As in go-auth, the last line with a name counts.
	used     map[string]bool
	names    []string // of the backends
	result   Result
	noted    map[mistake.Warning]bool
	mistakes mistake.Errors
}

func newConverter(s Setup) *converter {
	c := &converter{
		setup: s, options: map[string]Option{}, used: map[string]bool{},
		noted: map[mistake.Warning]bool{},
	}
	for _, o := range s.Options {
		name := o.Name
		o.Name = "auth_opt_" + name
		c.options[name] = o
	}
	return c
}

// take returns the value of an option, and marks it as used.
func (c *converter) take(name string) string {
	c.used[name] = true
	return c.options[name].Value
}

func (c *converter) has(name string) bool { return c.options[name].Value != "" }

// isTrue reads an option as go-auth does, for which every other value is false.
func (c *converter) isTrue(name string) bool { return c.take(name) == "true" }

// need is take for an option without which go-auth does not start.
func (c *converter) need(name string) string {
	if !c.has(name) {
		c.failAt(c.setup.Plugin, "expected auth_opt_%s below it", name)
	}
	return c.take(name)
}

// seconds returns a number from least to most. go-auth uses the default for what is no number.
func (c *converter) seconds(name string, byDefault, least, most int) int {
	given, err := strconv.Atoi(c.take(name))
	if err != nil {
		return byDefault
	}
	n := min(max(given, least), most)
	if n != given {
		c.note(name, "is now %d seconds, the nearest value that Unio takes", n)
	}
	return n
}

func (c *converter) address(prefix, port string) string {
	return net.JoinHostPort(cmp.Or(c.take(prefix+"_host"), "localhost"),
		cmp.Or(c.take(prefix+"_port"), port))
}

// hasher returns the hasher of a backend. One with an own hasher has its own salt encoding, too.
func (c *converter) hasher(prefix string) hasher.Hasher {
	option := "hasher"
	if c.has(prefix + "_hasher") {
		option = prefix + "_hasher"
	}
	switch c.take(option) {
	case "bcrypt":
		return hasher.Bcrypt
	case "argon2id":
		c.checkKeyLength(option, hasher.MinArgon2Key)
		return hasher.Argon2id
	}
	c.checkKeyLength(option, hasher.MinPBKDF2Key)
	c.checkIterations(option)
	if c.take(option+"_salt_encoding") == "utf-8" {
		return hasher.PBKDF2UTF8
	}
	return hasher.PBKDF2
}

// number returns the value of an option without marking it as used. As in go-auth, a value that is
// no number means the default.
func (c *converter) number(name string, byDefault int) int {
	n, err := strconv.Atoi(c.options[name].Value)
	if err != nil {
		return byDefault
	}
	return n
}

// These are the defaults of go-auth's hashers.
const defaultKeyLength, defaultIterations = 32, 100_000

// checkKeyLength refuses a hasher whose keys Unio does not verify.
func (c *converter) checkKeyLength(hasherOption string, least int) {
	option := hasherOption + "_keylen"
	if length := c.number(option, defaultKeyLength); length < least || length > hasher.MaxKey {
		c.fail(option, "expected %d to %d bytes, because Unio verifies no other hashes; give the "+
			"users such hashes, and change this line", least, hasher.MaxKey)
	}
}

// checkIterations refuses a PBKDF2 hasher whose hashes are too much work for Unio.
func (c *converter) checkIterations(hasherOption string) {
	length := min(c.number(hasherOption+"_keylen", defaultKeyLength), hasher.MaxKey)
	most := hasher.MaxIterations(length)
	if c.number(hasherOption+"_iterations", defaultIterations) <= most {
		return
	}
	option := hasherOption + "_iterations"
	if most < hasher.MaxIterations(defaultKeyLength) { // The long key has lowered the limit.
		option = hasherOption + "_keylen"
	}
	c.fail(option, "expected at most %d iterations for a key of %d bytes, because Unio verifies "+
		"no slower hashes; give the users such hashes, and change this line", most, length)
}

// other returns the last line of Mosquitto's own option with this name.
func (c *converter) other(name string) (Option, bool) {
	for _, o := range slices.Backward(c.setup.Others) {
		if o.Name == name {
			return o, true
		}
	}
	return Option{}, false
}

// lineOf returns the line of an option, or that of the plugin if the option is not given.
func (c *converter) lineOf(name string) Option { return cmp.Or(c.options[name], c.setup.Plugin) }

// fail records why the plugin cannot be converted.
func (c *converter) fail(name, format string, args ...any) {
	c.failAt(c.lineOf(name), format, args...)
}

func (c *converter) failAt(o Option, format string, args ...any) {
	c.mistakes = append(c.mistakes, &mistake.Error{
		File: o.File, Line: o.Line, Option: o.Name, Msg: fmt.Sprintf(format, args...),
	})
}

// note records what had no effect, or what will differ.
func (c *converter) note(name, format string, args ...any) {
	c.noteAt(c.lineOf(name), format, args...)
}

func (c *converter) noteAt(o Option, format string, args ...any) {
	note := mistake.Warning{
		File: o.File, Line: o.Line, Option: o.Name, Msg: fmt.Sprintf(format, args...),
	}
	if !c.noted[note] { // Two backends may read the same option.
		c.noted[note] = true
		c.result.Notes = append(c.result.Notes, note)
	}
}

// tuningOption matches the options of go-auth that do not change who may do what.
var tuningOption = lazyregexp.New(`^(log_|cache|retry_count$|exhaust_backend_first$)|` +
	`hasher_(cost|salt_size|iterations|keylen|algorithm|memory|parallelism)$|` +
	`_(cache_seconds|jitter_seconds|connect_tries|max_life_time|allow_native_passwords)$`)

// noteLeftovers names the options that no backend has read. go-auth ignores them, too.
func (c *converter) noteLeftovers() {
	for _, o := range c.setup.Options {
		switch last := c.options[o.Name]; {
		case last.File != o.File || last.Line != o.Line:
		case tuningOption.MatchString(o.Name) && !c.used[o.Name]:
			c.note(o.Name, "is left out, because it does not change who may do what")
		case !c.used[o.Name]:
			c.note(o.Name, "is left out, because it has no effect in go-auth with these backends")
		}
	}
}
