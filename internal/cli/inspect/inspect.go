// Package inspect checks a configuration before a broker uses it, with every file and folder that
// the broker will need. If root checks, it looks at the files as the user that the broker will be.
package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/uniomq/unio"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cli/account"
	"github.com/uniomq/unio/internal/lib/files"
)

// Files checks the files and folders of a configuration, which was read from path. It changes none.
// The error is a config.Errors with all mistakes.
func Files(cfg *config.Config, path string) ([]config.Warning, error) {
	return (&checker{cfg: cfg, path: path}).files()
}

// Service is like [Files], for a broker that systemd starts as the broker's user. So this user must
// be able to read the keys of TLS as well.
func Service(cfg *config.Config, path string) ([]config.Warning, error) {
	return (&checker{cfg: cfg, path: path, service: true}).files()
}

// Certificates checks only the files of TLS, for a broker that systemd starts as the broker's user.
func Certificates(cfg *config.Config, path string) error {
	c := &checker{cfg: cfg, path: path, service: true}
	user, err := account.Of(cfg)
	if user != nil {
		err = user.Owner().As(func() { c.checkTLS(user) })
	}
	if err != nil || len(c.mistakes) == 0 {
		return err
	}
	return c.mistakes
}

type checker struct {
	cfg      *config.Config
	path     string
	service  bool
	mistakes config.Errors
	warnings []config.Warning
}

func (c *checker) files() ([]config.Warning, error) {
	cfg, path := c.cfg, c.path
	warnings, err := unio.CheckFiles(cfg)
	c.mistakes = c.mistakes.Add(err, "", 0, "")
	user, err := account.Of(cfg)
	c.mistakes = c.mistakes.Add(err, "", 0, "")
	c.checkMissing()
	c.checkPlaces(user)
	if user != nil {
		if err := user.Owner().As(func() { c.checkReading(user) }); err != nil {
			c.mistakes = c.mistakes.Add(err, path, 0, "user")
		}
	}
	warnings = append(warnings, c.warnings...)
	for _, m := range c.mistakes {
		m.File = cmp.Or(m.File, path) // about an option that no line sets
	}
	if len(c.mistakes) > 0 {
		return warnings, c.mistakes
	}
	return warnings, nil
}

// origin returns the line that sets an option, or the whole file if no line does.
func (c *checker) origin(option string, listener int) config.Origin {
	at := c.cfg.Origin(option, listener)
	if at.File == "" {
		at.File = c.path
	}
	return at
}

func (c *checker) fail(at config.Origin, option, text string) {
	err := config.Errors{{File: at.File, Line: at.Line, Option: option, Msg: text}}
	c.mistakes = c.mistakes.Add(err, "", 0, "")
}

// checkReading checks whether the process, which has the rights of user, may read all files that a
// reload reads again.
func (c *checker) checkReading(user *account.Account) {
	c.read(config.Origin{File: c.path}, "", c.path, user)
	if path := c.cfg.OTLP.HeaderFile; path != "" {
		c.read(c.origin("otlp_header_file", 0), "otlp_header_file", path, user)
	}
	for i, l := range c.cfg.Listeners {
		for option, path := range map[string]string{
			"password_file": l.PasswordFile, "acl_file": l.ACLFile, "rules_file": l.RulesFile,
			"psk_file": l.TLS.PSKFile,
		} {
			c.read(c.origin(option, i), option, path, user)
		}
		if path := l.DynamicSecurity.ConfigFile; path != "" {
			c.read(l.DynamicSecurity.Origin(c.cfg), "plugin", path, user)
		}
		for _, path := range l.Auth.Files() {
			c.read(config.Origin{File: c.path}, "", path, user)
		}
	}
	c.checkTLS(user)
}

// checkTLS checks whether the process, which has the rights of user, may read certificates and
// keys.
func (c *checker) checkTLS(user *account.Account) {
	for _, f := range c.tlsFiles() {
		if c.service || f.later {
			c.read(f.at, f.option, f.path, user)
		} else if hint := unreadable(f.path, user); hint != "" {
			c.warnings = append(c.warnings, config.Warning{
				File: f.at.File, Line: f.at.Line, Option: f.option,
				Msg: hint + "; without that, a reload does not see a new file",
			})
		}
	}
}

// tlsFile is a file of certificates or keys, and the line that names it.
type tlsFile struct {
	path, option string
	at           config.Origin
	later        bool // the broker reads it only after it has become its user
}

// tlsFiles returns the files of certificates and keys of all listeners and bridges.
func (c *checker) tlsFiles() (all []tlsFile) {
	for i, l := range c.cfg.Listeners {
		for option, path := range map[string]string{
			"certfile": l.TLS.CertFile, "keyfile": l.TLS.KeyFile, "cafile": l.TLS.CAFile,
			"crlfile": l.TLS.CRLFile,
		} {
			all = append(all, tlsFile{path, option, c.origin(option, i), false})
		}
	}
	for i, b := range c.cfg.Bridges {
		for option, path := range map[string]string{
			"bridge_certfile": b.TLS.CertFile, "bridge_keyfile": b.TLS.KeyFile,
			"bridge_cafile": b.TLS.CAFile,
		} {
			all = append(all, tlsFile{path, option, c.cfg.BridgeOrigin(option, i), true})
		}
	}
	return all
}

// checkMissing finds all files of TLS that do not exist. A listener reports only the first one.
func (c *checker) checkMissing() {
	for _, f := range c.tlsFiles() {
		_, err := os.Stat(f.path)
		if cause, ok := errors.AsType[*os.PathError](err); ok && f.path != "" {
			c.fail(f.at, f.option, f.path+": "+cause.Err.Error())
		}
	}
}

func (c *checker) read(at config.Origin, option, path string, user *account.Account) {
	if hint := unreadable(path, user); hint != "" {
		c.fail(at, option, hint)
	}
}

// unreadable returns what to do if the process may not read a file; otherwise it returns "". It
// says nothing about a file that does not exist.
func unreadable(path string, user *account.Account) string {
	if path == "" {
		return ""
	}
	err := files.Check(path, files.MaxUsers)
	if !errors.Is(err, fs.ErrPermission) {
		return ""
	}
	remedy := user.Owner().Admission(path)
	for dir := filepath.Dir(path); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(dir + "/."); errors.Is(err, fs.ErrPermission) {
			// the last one is the highest folder that the user may not enter
			remedy = "chmod o+x " + dir
		}
	}
	return fmt.Sprintf("the broker's user %s may not read %s: %s", user.Name, path, remedy)
}

// checkPlaces checks whether the process may create the files that the broker creates at its start.
func (c *checker) checkPlaces(user *account.Account) {
	c.place("log_dest", -1, c.cfg.Log.File, user)
	c.place("audit_log", -1, c.cfg.AuditLog, user)
	c.place("pid_file", -1, c.cfg.PIDFile, user)
	for i, l := range c.cfg.Listeners {
		c.place("listener", i, l.Path, user)
	}
	if !c.cfg.Persistence {
		return
	}
	if c.cfg.UsesDefaultFolder() {
		defer c.excuse(len(c.mistakes))
	}
	store := c.cfg.StorePath() // the broker creates it, and the folders above it
	for {
		above := filepath.Dir(store)
		if _, err := os.Stat(above); !errors.Is(err, fs.ErrNotExist) || above == store {
			break
		}
		store = above
	}
	// Only the file system counts for a store that exists: the caller may be another user.
	if inside := filepath.Join(store, "new"); errors.Is(files.MayCreate(inside), syscall.EROFS) {
		store = inside
	}
	c.place("persistence_location", -1, store, user)
}

// excuse makes warnings of the mistakes from an index on, which are about the default folder.
func (c *checker) excuse(first int) {
	for _, m := range c.mistakes[first:] {
		c.warnings = append(c.warnings, config.Warning{
			File: c.path, Option: m.Option, Msg: "the broker cannot store its data: " + m.Msg,
		})
	}
	c.mistakes = c.mistakes[:first]
}

// place checks the path of a file or folder that the broker creates.
func (c *checker) place(option string, listener int, path string, user *account.Account) {
	if path == "" {
		return
	}
	err := files.MayCreate(path)
	if err == nil {
		return
	}
	text := files.Explain(err).Error()
	if errors.Is(err, fs.ErrNotExist) && user != nil {
		text += " && chown " + user.Name + " " + filepath.Dir(path)
	}
	c.fail(c.origin(option, listener), option, text)
}
