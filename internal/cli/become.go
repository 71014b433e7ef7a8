package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/uniomq/unio/internal/cli/account"
	"github.com/uniomq/unio/internal/lib/files"
)

// become changes the user of the process, if user is not nil. Before that it gives the user the
// files that root created. If that has changed the owner of a folder, the change of the user is
// final only after keepUser.
func (p *process) become(user *account.Account) error {
	if user != nil {
		if err := p.giveTo(user); err != nil {
			return err
		}
		change := user.Become
		if len(p.lentFolders) > 0 {
			change = user.Try
		}
		if err := change(); err != nil {
			return fmt.Errorf("user: change to %s: %w", user.Name, err)
		}
		p.log.Info("Info: running unio as user: " + user.Name + ".")
		if p.cfg.User == account.UsualUser && user.Name == account.FallbackUser {
			p.log.Warn("There is no user " + account.UsualUser + "; running as " +
				account.FallbackUser + " instead.")
		}
		p.warnUnreadable()
	}
	if os.Geteuid() == 0 {
		if user == nil && p.cfg.User == account.UsualUser {
			p.log.Warn("The default user is not mapped in this user namespace; staying root.")
		}
		p.log.Warn("Unio should not be run as root.")
	}
	return nil
}

// keepUser gives up root for good, after the start has succeeded.
func (p *process) keepUser(user *account.Account) error {
	if user == nil {
		return nil
	}
	if len(p.lentFolders) > 0 {
		if err := user.Keep(); err != nil {
			return fmt.Errorf("user: change to %s: %w", user.Name, err)
		}
	}
	p.warnFixed()
	return nil
}

// takeFoldersBack restores the owners of the folders after a start has failed, and the server has
// closed all its files.
func (p *process) takeFoldersBack(user *account.Account) {
	if len(p.lentFolders) == 0 {
		return
	}
	err := user.Revert()
	for _, takeBack := range p.lentFolders {
		err = errors.Join(err, takeBack())
	}
	if err != nil {
		p.log.Error("The data may still belong to " + user.Name + ": " + err.Error())
		return
	}
	p.log.Warn("Root has started the broker as " + user.Name + ", who does not own its " +
		"data. No owner was changed. Instead of chown, name the owner in the option user.")
}

// giveTo changes the owner of the files and Unix sockets that root created: they now belong to the
// user that the broker will run as. The folders that the broker writes in also become the user's,
// unless the user may write there already.
func (p *process) giveTo(user *account.Account) error {
	for _, path := range p.server.MadeFiles() {
		if err := files.Give(path, user.Owner()); err != nil {
			return fmt.Errorf("change the owner of a dynamic security file to %s: "+
				"%w", user.Name, err)
		}
	}
	for _, l := range slices.Concat(p.cfg.Listeners, p.cfg.Admin.Listeners) {
		if l.Path == "" {
			continue
		}
		err := files.Give(l.Path, user.Owner())
		if err != nil && !l.Optional {
			return fmt.Errorf("change the owner of the socket to %s: %w", user.Name, err)
		}
	}
	for _, dir := range p.server.Folders() {
		takeBack, err := files.LendFolder(dir, user.Owner())
		if takeBack != nil {
			p.lentFolders = append(p.lentFolders, takeBack)
		}
		if err != nil {
			// the user may still be able to write there
			p.log.Warn("Cannot change the owner of the " +
				"directory " + dir + " to " + user.Name + ": " + err.Error())
		}
	}
	return nil
}

// giveLogs changes the owner of the log and of the audit log. It must run as soon as they are open:
// if the start fails, no log that belongs to root may be left. The audit log exists only once the
// server exists.
func (p *process) giveLogs(user *account.Account) error {
	if user == nil {
		return nil
	}
	if err := p.log.GiveTo(user.UID, user.GID); err != nil {
		return fmt.Errorf("change the owner of the log to %s: %w", user.Name, err)
	}
	if p.server == nil {
		return nil
	}
	if err := p.server.GiveAuditTo(user.UID, user.GID); err != nil {
		return fmt.Errorf("change the owner of the audit log to %s: %w", user.Name, err)
	}
	return nil
}

// warnUnreadable logs which files root could read at the start, but the new user cannot read in a
// reload.
func (p *process) warnUnreadable() {
	provider := p.cfg.Admin.OIDC
	paths := map[string]bool{
		p.flags.configFile: true, provider.SecretFile: true, provider.CAFile: true,
	}
	for _, l := range p.cfg.Listeners {
		paths[l.PasswordFile], paths[l.ACLFile], paths[l.RulesFile] = true, true, true
		paths[l.DynamicSecurity.ConfigFile] = true
		for _, path := range l.Auth.Files() {
			paths[path] = true
		}
	}
	keys := map[string]bool{}
	for _, l := range slices.Concat(p.cfg.Listeners, p.cfg.Admin.Listeners) {
		paths[l.TLS.PSKFile] = true
		for _, path := range []string{l.TLS.CertFile, l.TLS.KeyFile, l.TLS.CAFile, l.TLS.CRLFile} {
			keys[path] = true
		}
	}
	passwords := map[string]bool{}
	for _, b := range p.cfg.Bridges {
		passwords[b.RemotePasswordFile], passwords[b.ProxyPasswordFile] = true, true
	}
	p.warnOf(passwords, "; a reload will keep the password that was read at startup")
	p.warnOf(paths, "; a reload will fail")
	p.warnOf(keys, "; a reload will keep the TLS files that were read at startup")
}

// warnOf logs which of the files cannot be read, each with the consequence.
func (p *process) warnOf(paths map[string]bool, consequence string) {
	for path := range paths {
		if path == "" {
			continue
		}
		if err := files.Check(path, files.MaxUsers); err != nil {
			p.log.Warn(err.Error() + consequence)
		}
	}
}

// warnFixed logs which log files root could open, but the new user could not create again after a
// rotation.
func (p *process) warnFixed() {
	for _, path := range []string{p.cfg.Log.File, p.cfg.AuditLog} {
		if err := files.Renewable(path); err != nil {
			p.log.Warn(err.Error() + "; when " + path + " is rotated the broker keeps writing to " +
				"the old file, unless the new one is created for the broker's user (in logrotate " +
				"create 0640 USER GROUP, or copytruncate) " +
				"or " + filepath.Dir(path) + " is owned by that user")
		}
	}
}
