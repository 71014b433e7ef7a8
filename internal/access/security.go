package access

import (
	"errors"
	"slices"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/auth/guard"
	"github.com/uniomq/unio/internal/access/auth/wiring"
	"github.com/uniomq/unio/internal/access/dynsec"
)

// security is the content of all files that a configuration names for authentication and
// authorization: password files, ACL files, rules files, and files of dynamic security.
type security struct {
	auth     auth.Options
	users    map[string]*auth.Passwords  // by the path of the password file
	acl      acl.Options                 // without the rules of dynamic security
	files    ruleFiles                   // which acl consists of
	dynsec   map[string]*dynsec.Security // by name of the listener
	rereads  []*dynsec.Reread            // to be applied by use
	bans     guard.Options
	warnings []config.Warning
}

// loadSecurity reads these files. It reads each file once, even if several listeners name it. It
// uses build to create the chains of the listeners. If build is nil, the chains can only foresee
// decisions. The error is a config.Errors with all mistakes of all files. A file that cannot be
// read is an error; it never counts as a file without rules. After a success, the caller must call
// use or discard.
func loadSecurity(cfg *config.Config, build *wiring.Build, open *opener) (*security, error) {
	s := &security{
		dynsec: map[string]*dynsec.Security{},
		auth: auth.Options{
			Listener:  auth.Listener{RefuseAnonymous: true}, // for clients without a known listener
			Listeners: map[string]auth.Listener{},
		},
		acl: acl.Options{Listeners: map[string][]*acl.Rules{}, MountPoints: map[string]string{}},
	}
	s.acl.Tenants, s.auth.TenantAttributes = cfg.HasTenants(), cfg.TenantAttributes()
	passwords, rules := map[string]*auth.Passwords{}, ruleFiles{}
	s.users, s.files = passwords, rules
	var mistakes config.Errors
	var plugins []*acl.Rules
	if cfg.WildcardTemp {
		plugins = append(plugins, acl.WildcardTemp())
	}
	for i, l := range cfg.Listeners {
		if path := l.PasswordFile; path != "" && passwords[path] == nil {
			p, err := open.passwords(path)
			if err == nil {
				s.warnings = append(s.warnings, p.Warnings()...)
			}
			passwords[path] = p
			at := cfg.Origin("password_file", i)
			mistakes = mistakes.Add(err, at.File, at.Line, "password_file")
		}
		for _, f := range filesOf(l) {
			at := cfg.Origin(f.option, i)
			mistakes = mistakes.Add(s.loadRules(open, rules, f), at.File, at.Line, f.option)
		}
		listener := auth.Listener{
			Passwords: passwords[l.PasswordFile], RefuseAnonymous: !l.AllowAnonymous,
			Tenants: l.Tenants,
		}
		if l.Auth != nil {
			listener.GoAuth, listener.DenySpecialChars = l.Auth.IsGoAuth(), l.Auth.DenySpecialChars
		}
		hiddenPrefix := l.MountPoint
		if listener.GoAuth { // The backends of go-auth see topics with the mount point.
			listener.TopicPrefix, hiddenPrefix = l.MountPoint, ""
		}
		at := cfg.Origin(aclOption, i)
		mistakes = mistakes.Add(rules.checkFormat(&l), at.File, at.Line, aclOption)
		if build != nil {
			listener.Chain = build.Chain(i, listener.Passwords)
		} else {
			listener.Chain = chainOf(&l, listener.Passwords)
		}
		if path := l.DynamicSecurity.ConfigFile; path != "" {
			sec, err := s.openDynsec(open, l.DynamicSecurity)
			at := l.DynamicSecurity.Origin(cfg)
			mistakes = mistakes.Add(err, at.File, at.Line, "plugin")
			s.dynsec[l.Name()] = sec
			listener.Chain = slices.Insert(listener.Chain, 0, auth.Backend(&dynsecBackend{sec}))
		}
		s.auth.Listeners[l.Name()] = listener
		s.acl.Listeners[l.Name()] = rules.of(l)
		if l.Protocol != config.HTTPAPI {
			s.acl.MountPoints[l.Name()] = hiddenPrefix
			s.acl.Listeners[l.Name()] = append(rules.of(l), plugins...)
		}
	}
	if build != nil {
		mistakes = append(mistakes, build.Mistakes()...)
		s.warnings = append(s.warnings, build.Warnings()...)
	}
	s.bans = bans(cfg)
	if len(mistakes) > 0 {
		s.discard()
		if build != nil {
			build.Discard()
		}
		return nil, mistakes
	}
	return s, nil
}

// The options that name files with rules.
const (
	aclOption   = "acl_file"
	rulesOption = "rules_file"
)

// ruleFiles holds the rules of the files that were already read.
type ruleFiles map[ruleFile]*acl.Rules

type ruleFile struct{ option, path string }

// rulesText is the text of an ACL file or a rules file.
type rulesText interface {
	Compile() *acl.Rules
	Warnings() []config.Warning
}

func (f ruleFile) parse(text []byte) (rulesText, error) {
	if f.option == aclOption {
		return acl.Parse(f.path, text)
	}
	return acl.ParseRules(f.path, text)
}

// loadRules reads an ACL file or a rules file, unless it was already read.
func (s *security) loadRules(open *opener, rules ruleFiles, file ruleFile) error {
	if rules[file] != nil {
		return nil
	}
	var f rulesText
	var err error
	switch text, shared := open.read(file.path); {
	case shared:
		f, err = file.parse(text)
	case file.option == aclOption:
		f, err = acl.Load(file.path)
	default:
		f, err = acl.LoadRules(file.path)
	}
	if err != nil {
		return err
	}
	rules[file] = f.Compile()
	s.warnings = append(s.warnings, f.Warnings()...)
	return nil
}

// checkFormat returns an error if a file of go-auth would be read as Mosquitto's, which allows
// more. That happens when a program has written the file anew.
func (f ruleFiles) checkFormat(l *config.Listener) error {
	if rules := f[ruleFile{aclOption, l.ACLFile}]; rules != nil && l.Auth.IsGoAuth() &&
		!rules.IsGoAuth() {
		return errors.New("expected the first line 'format go-auth' in " + l.ACLFile +
			", because of auth_compat")
	}
	return nil
}

// of returns the rules of a listener. If the listener has two files, both must allow an action.
func (f ruleFiles) of(l config.Listener) []*acl.Rules {
	var rules []*acl.Rules
	for _, file := range filesOf(l) {
		rules = append(rules, f[file])
	}
	return rules
}

// filesOf returns the ACL file and the rules file of a listener, as far as it has them.
func filesOf(l config.Listener) []ruleFile {
	var files []ruleFile
	for _, f := range []ruleFile{{aclOption, l.ACLFile}, {rulesOption, l.RulesFile}} {
		if f.path != "" {
			files = append(files, f)
		}
	}
	return files
}

// shared returns equivalent options. If all listeners have the same rules, or none has rules, the
// result needs no look-up of the listener for each message.
func shared(o acl.Options) acl.Options {
	var first []*acl.Rules
	for _, rules := range o.Listeners {
		first = rules
		break
	}
	for _, rules := range o.Listeners {
		if !slices.Equal(rules, first) {
			return o
		}
	}
	return acl.Options{Rules: first, MountPoints: o.MountPoints, Tenants: o.Tenants}
}
